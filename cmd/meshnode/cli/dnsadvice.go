package cli

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"meshnode/cmd/meshnode/deploy/planning"
	"meshnode/cmd/meshnode/servers"
	"meshnode/node/host/dns"
	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

// adviseDNS prints missing DNS records, only for hosts that are new or lack a certificate, to avoid repeats for sites behind a CDN.
func (t *target) adviseDNS(ctx context.Context, c *console, client *api.Client, plan planning.Plan) {
	if !slices.ContainsFunc(plan.Changes, func(change planning.Change) bool {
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
	hosts := slices.Sorted(maps.Keys(records))
	delegation := servers.PlanDelegation(status, hosts[0])
	entryPoints.Alias = delegation.Name
	if slices.ContainsFunc(hosts, func(host string) bool { return !entryPoints.LeadsHere(records[host]) }) {
		adviseDelegation(ctx, c, delegation) // first, because an alias of a missing name takes a live site down
	}
	for _, host := range hosts {
		advice := entryPoints.AdviseRecords(host, records[host])
		if advice != "" {
			c.say("%s", advice)
			certPending = certPending || ordersCertificate[host]
		}
	}
	if certPending {
		c.say("HTTPS starts automatically once the DNS records are correct; see: meshnode cert list")
	}
}

func adviseDelegation(ctx context.Context, c *console, delegation servers.Delegation) {
	advice := delegation.AdviseOnce(ctx)
	if advice != "" {
		c.say("%s", advice)
	}
}

// warnOfLostName says so if new settings end the cluster's DNS name.
func warnOfLostName(ctx context.Context, c *console, client *api.Client, values map[string]string) {
	value, isChanged := values[spec.SettingDNS]
	if !isChanged {
		return
	}
	status, _ := api.Ask(ctx, client, api.OpStatus, api.None{}) // the change itself reports an error
	name, _ := spec.NormalSetting(spec.SettingDNS, value)       // it was checked
	old := status.Settings[spec.SettingDNS]
	if old != "" && old != name {
		c.say("warning: %s loses its addresses, and so does each site that leads to it; to undo that: meshnode set dns=%[1]s", old)
	}
}
