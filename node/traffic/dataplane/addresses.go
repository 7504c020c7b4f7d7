package dataplane

import (
	"net"
	"net/netip"
	"slices"
	"strconv"

	"meshnode/node/workers/supervisor"
	"meshnode/store/spec"
)

// parseListenAddr splits addr and derives its listener key as Node.js workers send it: host:port:family, with "null" for any host.
func parseListenAddr(addr string) (key, host string, port int, ok bool) {
	host, portText, err := net.SplitHostPort(addr)
	port, perr := strconv.Atoi(portText)
	if err != nil || perr != nil {
		return "", "", 0, false
	}
	name, family := host, "4"
	if host == "" {
		name = "null"
	} else if ip := net.ParseIP(host); ip != nil && ip.To4() == nil {
		family = "6"
	}
	return name + ":" + portText + ":" + family, host, port, true
}

func isLoopbackHost(host string) bool {
	a, err := netip.ParseAddr(host)
	return (err == nil && a.IsLoopback()) || host == "localhost"
}

func (p *Plane) tcpAddrs(app string) []string {
	a := p.cluster.State().Apps.Get(app)
	return spec.Streams(slices.Concat(a.Listen, a.Learned))
}

// stableAddrs returns the addresses of the stable release, which other nodes still serve and a rollout may revert to.
func stableAddrs(c *spec.Cluster, app spec.App) []string {
	stable, _ := c.Past(app.Name, app.Rollout.Stable)
	if len(stable.App.Listen) == 0 || ModeOf(stable.App) == supervisor.ModeCluster {
		return stable.App.Listen
	}
	// Omit ports that move to another host: a port cannot be bound to both the wildcard and a specific address.
	return slices.DeleteFunc(slices.Clone(stable.App.Listen), func(old string) bool {
		_, _, port, ok := parseListenAddr(old)
		return ok && slices.ContainsFunc(app.Listen, func(addr string) bool {
			_, _, newPort, _ := parseListenAddr(addr)
			return newPort == port
		})
	})
}

func configuredPort(app spec.App) int {
	if port, err := strconv.Atoi(app.Env["PORT"]); err == nil {
		return port
	}
	for _, addr := range spec.Streams(app.Listen) {
		if _, portText, err := net.SplitHostPort(addr); err == nil {
			port, _ := strconv.Atoi(portText)
			return port
		}
	}
	return 0
}

// servesOnSitePort reports whether port is the HTTP or HTTPS port that serves the app's hosts.
func servesOnSitePort(c *spec.Cluster, app string, port int) bool {
	w := c.Apps.Get(app).Web
	if len(w.Hosts)+len(w.Paths) == 0 {
		return false
	}
	matches := func(setting string) bool { return c.Setting(setting) == strconv.Itoa(port) }
	if w.TLS == spec.TLSPassthrough {
		return matches(spec.SettingHTTPSPort)
	}
	return w.IsHTTP() && matches(spec.SettingHTTPPort)
}
