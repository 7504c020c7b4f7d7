package dataplane

import (
	"net/netip"
	"slices"

	"meshnode/balancer/proxy"
	"meshnode/node/api"
	"meshnode/store/spec"
)

// limit makes sure that an app's limits are there before its first listener, which may be opened by a worker.
func (r *routes) limit(name string) {
	if app, ok := r.cluster.State().Apps.Lookup(name); ok {
		r.Proxy.InitGate(name, r.limitsOf(app))
	}
}

// limitsOf are the data path's for what an app says of its clients.
func (b base) limitsOf(app spec.App) proxy.Gate {
	c := app.Clients
	g := proxy.Gate{Connections: c.Connections, PerClient: c.PerClient, Named: HeaderOf(app.Process) != 0}
	nets, err := c.Networks()
	if err != nil { // it was validated when it was proposed
		b.log.Warn("no proxy is trusted", "app", app.Name, "err", err)
		nets = []netip.Prefix{{}} // which holds no address
	}
	g.Trusted = nets
	if len(c.ProxyProtocol) > 0 {
		g.Proxied = make(map[string]bool, len(c.ProxyProtocol))
	}
	for _, addr := range c.ProxyProtocol {
		key := proxy.AllListeners
		if addr != spec.AllAddresses {
			key, _, _, _ = keyOf(addr)
		}
		g.Proxied[key] = true
	}
	return g
}

// sharedGate is that of the ports which all apps with hosts share. Proxies that some of them expect a header from send one for all: it comes before the host is known.
func (b base) sharedGate(c *spec.Cluster) proxy.Gate {
	var g proxy.Gate
	all := false
	for _, app := range c.Apps.All() {
		if len(app.Web.Hosts)+len(app.Web.Paths) == 0 || !slices.Contains(app.Clients.ProxyProtocol, spec.AllAddresses) {
			continue
		}
		nets, _ := app.Clients.Networks() // which were checked
		all = all || len(nets) == 0
		g.Trusted, g.Proxied, g.Direct = append(g.Trusted, nets...), map[string]bool{proxy.AllListeners: true}, true
	}
	if all {
		g.Trusted, g.Direct = nil, false
	}
	return g
}

// Clients counts what came in here of an app.
func (p *Plane) Clients(app string) api.ClientCounts {
	st := p.Proxy.GateStats(app)
	return api.ClientCounts{Open: st.Open, Clients: st.Clients, OverLimit: st.OverLimit, OverClientLimit: st.OverPerClient,
		BadHeader: st.BadHeader, Untrusted: st.Untrusted}
}

// HeaderOf is the version of the PROXY protocol header that an app's workers want.
func HeaderOf(p spec.Process) proxy.HeaderVersion {
	switch p.SendProxy {
	case spec.SendProxyV1:
		return 1
	case spec.SendProxyV2:
		return 2
	}
	return 0
}
