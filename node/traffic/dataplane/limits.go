package dataplane

import (
	"net/netip"
	"slices"

	"github.com/hashicorp/go-hclog"

	"meshnode/balancer/tcp"
	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

// ensureGate installs an app's gate (connection limits and PROXY protocol rules) before a worker can open the first listener.
func (r *routes) ensureGate(name string) {
	if app, ok := r.cluster.State().Apps.Lookup(name); ok {
		r.Proxy.InitGate(name, appGate(app, r.log))
	}
}

// appGate returns the gate of an app's own ports. Named passes each connection's local address on, for the worker's PROXY header.
func appGate(app spec.App, log hclog.Logger) tcp.Gate {
	c := app.Clients
	g := tcp.Gate{Connections: c.Connections, PerClient: c.PerClient, Named: ProxyHeaderVersion(app.Process) != 0}
	nets, err := c.Networks()
	if err != nil { // already validated
		log.Warn("no proxy is trusted", "app", app.Name, "err", err)
		nets = []netip.Prefix{{}} // the zero prefix matches no address
	}
	g.Trusted = nets
	if len(c.ProxyProtocol) > 0 {
		g.Proxied = make(map[string]bool, len(c.ProxyProtocol))
	}
	for _, addr := range c.ProxyProtocol {
		key := tcp.AllListeners
		if addr != spec.AllAddresses {
			key, _, _, _ = parseListenAddr(addr)
		}
		g.Proxied[key] = true
	}
	return g
}

// sharedGate returns the gate of the ports that all sites share. A PROXY protocol header arrives before the host is known, so a proxy
// trusted by one site must send it for all sites. Direct lets clients outside the trusted networks connect without the header.
func sharedGate(c *spec.Cluster) tcp.Gate {
	var g tcp.Gate
	trustAll := false
	for _, app := range c.Apps.All() {
		if len(app.Web.Hosts)+len(app.Web.Paths) == 0 || !slices.Contains(app.Clients.ProxyProtocol, spec.AllAddresses) {
			continue
		}
		nets, _ := app.Clients.Networks() // already validated
		trustAll = trustAll || len(nets) == 0
		g.Trusted, g.Proxied, g.Direct = append(g.Trusted, nets...), map[string]bool{tcp.AllListeners: true}, true
	}
	if trustAll {
		g.Trusted, g.Direct = nil, false
	}
	return g
}

func listProxies(c *spec.Cluster) (networks []netip.Prefix) {
	for _, app := range c.Apps.All() {
		trusted, _ := app.Clients.Networks() // already validated
		networks = append(networks, trusted...)
	}
	slices.SortFunc(networks, netip.Prefix.Compare)
	return slices.Compact(networks)
}

// Clients returns an app's counts of open and refused connections on this server.
func (p *Plane) Clients(app string) api.ClientCounts {
	st := p.Proxy.GateStats(app)
	return api.ClientCounts{Open: st.Open, Clients: st.Clients, OverLimit: st.OverLimit, OverClientLimit: st.OverPerClient,
		BadHeader: st.BadHeader, Untrusted: st.Untrusted}
}

// ProxyHeaderVersion returns the PROXY protocol version that an app's workers expect, or 0 for none.
func ProxyHeaderVersion(p spec.Process) tcp.HeaderVersion {
	switch p.SendProxy {
	case spec.SendProxyV1:
		return 1
	case spec.SendProxyV2:
		return 2
	}
	return 0
}
