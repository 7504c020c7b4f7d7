package cli

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"meshnode/cmd/meshnode/rollout"
	"meshnode/cmd/meshnode/servers"
	"meshnode/node/api"
	"meshnode/node/host/dns"
	"meshnode/store/spec"
)

// adviseDNS prints missing DNS records, only for hosts that are new or lack a certificate, to avoid repeats for sites behind a CDN.
func (t *target) adviseDNS(ctx context.Context, c *console, client *api.Client, plan rollout.Plan) {
	if !slices.ContainsFunc(plan.Changes, func(change rollout.Change) bool {
		return slices.ContainsFunc(change.Want.Web.Hosts, dns.IsDomain)
	}) {
		return
	}
	status, err := api.Ask(ctx, client, api.OpStatus, api.None{})
	if err != nil {
		return // the deploy still succeeded
	}
	ordersCertificate := map[string]bool{} // keyed by the hosts to check
	for _, change := range plan.Changes {
		for _, host := range change.Want.Web.Hosts {
			lacksCertificate := func(w api.Warning) bool { return w.Code == "certificate_missing" && w.Subject == host }
			if dns.IsDomain(host) && (!slices.Contains(change.Before.Web.Hosts, host) ||
				slices.ContainsFunc(status.Warnings, lacksCertificate)) {
				ordersCertificate[host] = cmp.Or(change.Want.Web.TLS, spec.TLSAuto) == spec.TLSAuto
			}
		}
	}
	records := dns.FindAll(ctx, slices.Collect(maps.Keys(ordersCertificate)))
	if len(records) == 0 {
		return
	}
	var contextAddrs []string
	if namedCtx, _ := t.resolveContext(c); namedCtx != nil { // the deploy already resolved this context
		contextAddrs = namedCtx.Addresses
	}
	entryPoints, certPending := servers.FindIngressAddrs(ctx, status, contextAddrs, c.environ), false
	for _, host := range slices.Sorted(maps.Keys(records)) {
		if advice := entryPoints.AdviseRecords(host, records[host]); advice != "" {
			c.say("%s", advice)
			certPending = certPending || ordersCertificate[host]
		}
	}
	if certPending {
		c.say("HTTPS starts automatically once the DNS records are correct; see: meshnode cert list")
	}
}
