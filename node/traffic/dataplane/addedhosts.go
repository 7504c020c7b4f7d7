package dataplane

import (
	"maps"

	"meshnode/balancer/web"
	"meshnode/store/spec"
)

// listedRoutes is what the apps' own hosts lead to. Added hosts are laid over it, so that a new one rebuilds no site.
type listedRoutes struct {
	table       *web.Table
	passthrough map[string]string // app by host
	published   *spec.Cluster     // the configuration whose added hosts are served
}

// publishRoutes serves the listed routes with the added hosts of c. The caller holds h.mu.
func (h *httpProxy) publishRoutes(c *spec.Cluster) {
	listed := &h.sites.listed
	passthrough := maps.Clone(listed.passthrough)
	var aliases []web.Aliases
	for app, hosts := range c.AddedHostsByApp() {
		site := c.SiteOf(app)
		aliases = append(aliases, web.Aliases{Of: site.Host, Apps: site.Apps, Hosts: hosts})
		if site.App.Web.TLS != spec.TLSPassthrough {
			continue
		}
		for _, host := range hosts {
			if passthrough[host] == "" {
				passthrough[host] = site.App.Name
			}
		}
	}
	h.engine.SetTable(listed.table.WithAliases(aliases))
	h.sites.passthrough.Store(&passthrough)
	listed.published = c
}

// followAddedHosts publishes the routes again if the added hosts have changed. The caller holds h.mu.
func (h *httpProxy) followAddedHosts(c *spec.Cluster) {
	if !c.HasSameAddedHosts(h.sites.listed.published) {
		h.publishRoutes(c)
	}
	h.sites.listed.published = c // or the old configuration would stay in memory
}

// awaitsCertificateIfAdded extends listed, which may be nil, to added hosts: they too get no plain HTTP before their certificate.
func (h *httpProxy) awaitsCertificateIfAdded(app spec.App, listed func(host string) bool) func(host string) bool {
	isManual := app.Web.TLS == spec.TLSManual
	return func(host string) bool {
		c := h.cluster.State()
		if _, isAdded := c.AddedHosts[host]; isAdded {
			return isManual || h.tls.CanCertify(c, host)
		}
		return listed != nil && listed(host)
	}
}
