package dataplane

import (
	"net"
	"slices"
	"strconv"

	"meshnode/balancer/proxy"
	"meshnode/store/spec"
)

// shouldSkipPort reports whether a site worker's listen call should succeed without opening the port, typically because another app owns
// it. A site does not need the port: its clients arrive on the shared HTTP and HTTPS ports.
func (r *routes) shouldSkipPort(c *spec.Cluster, name string, port int) bool {
	app := c.Apps.Get(name)
	switch isSite := app.Web.IsSite() && (app.Web.IsHTTP() || app.Web.TLS == spec.TLSPassthrough); {
	case !isSite || hasTCPPort(app.Listen, port):
		return false
	case app.IsStaged(): // a staging copy must never get production's clients, even while production is stopped
		return true
	}
	listeners := r.listenersOnPort(port)
	if slices.ContainsFunc(listeners, func(l proxy.Listener) bool { return l.App == name }) {
		return false
	}
	if len(listeners) > 0 {
		return slices.ContainsFunc(listeners, func(l proxy.Listener) bool {
			return l.App != "" && (hasTCPPort(c.Apps.Get(l.App).Listen, port) || !r.isVacant(listenKey{l.App, l.Key}))
		})
	}
	// After a restart, the port returns to the app that has it configured or last opened it (Learned), whichever worker listens first.
	for other := range c.Apps.Pointers() {
		if !other.Stopped && !hasTCPPort(app.Learned, port) && (hasTCPPort(other.Learned, port) || hasTCPPort(other.Listen, port)) {
			return true
		}
	}
	return false
}

func hasTCPPort(addrs []string, port int) bool {
	return slices.ContainsFunc(addrs, func(addr string) bool {
		_, portText, _ := net.SplitHostPort(addr)
		return portText == strconv.Itoa(port)
	})
}
