package dataplane

import (
	"net"
	"slices"
	"strconv"

	"meshnode/balancer/proxy"
	"meshnode/store/spec"
)

// A site's clients come by the ports of all sites, so its workers need not have the port that they listen on. Where that port is another
// app's, they are told that they have it, and nothing is opened.

// leavesPort reports whether a site does without a port that its workers listen on.
func (r *routes) leavesPort(c *spec.Cluster, name string, port int) bool {
	app := c.Apps.Named(name)
	switch isSite := app.Web.IsSite() && (app.Web.HTTP() || app.Web.TLS == spec.TLSPassthrough); {
	case !isSite || hasPort(app.Listen, port):
		return false
	case app.IsStaged(): // production's clients must never reach it, also while production is stopped
		return true
	}
	listeners := r.at(port)
	if slices.ContainsFunc(listeners, func(l proxy.Listener) bool { return l.App == name }) {
		return false
	}
	if len(listeners) > 0 {
		return slices.ContainsFunc(listeners, func(l proxy.Listener) bool {
			return l.App != "" && (hasPort(c.Apps.Named(l.App).Listen, port) || !r.vacant(listenKey{l.App, l.Key}))
		})
	}
	// After a restart, the port goes to the app that had it, whichever worker asks first.
	for other := range c.Apps.Shared() {
		if !other.Stopped && !hasPort(app.Learned, port) && (hasPort(other.Learned, port) || hasPort(other.Listen, port)) {
			return true
		}
	}
	return false
}

// hasPort reports whether one of the addresses is a TCP address with that port.
func hasPort(addrs []string, port int) bool {
	return slices.ContainsFunc(addrs, func(addr string) bool {
		_, text, _ := net.SplitHostPort(addr)
		return text == strconv.Itoa(port)
	})
}
