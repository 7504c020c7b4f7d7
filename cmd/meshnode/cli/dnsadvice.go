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

// adviseDNS prints the records that a deploy's hosts lack. It checks those that are new or have no certificate, so that a site behind a
// CDN hears of it only once.
func (t *target) adviseDNS(ctx context.Context, c *console, client *api.Client, plan rollout.Plan) {
	if !slices.ContainsFunc(plan.Changes, func(change rollout.Change) bool {
		return slices.ContainsFunc(change.Want.Web.Hosts, dns.IsDomain)
	}) {
		return
	}
	status, err := api.Ask(ctx, client, api.OpStatus, api.None{})
	if err != nil {
		return // the deploy has worked all the same
	}
	ordersCertificate := map[string]bool{} // by the hosts to check
	for _, change := range plan.Changes {
		for _, host := range change.Want.Web.Hosts {
			lacksCertificate := func(w api.Warning) bool { return w.Code == "certificate_missing" && w.Subject == host }
			if dns.IsDomain(host) && (!slices.Contains(change.Before.Web.Hosts, host) ||
				slices.ContainsFunc(status.Warnings, lacksCertificate)) {
				ordersCertificate[host] = cmp.Or(change.Want.Web.TLS, spec.TLSAuto) == spec.TLSAuto
			}
		}
	}
	found := dns.FindAll(ctx, slices.Collect(maps.Keys(ordersCertificate)))
	if len(found) == 0 {
		return
	}
	var logins []string
	if r, _ := t.chosen(c); r != nil { // the deploy has just used it
		logins = r.Addresses
	}
	entrances, waits := servers.FindEntrances(ctx, status, logins, c.environ), false
	for _, host := range slices.Sorted(maps.Keys(found)) {
		if advice := entrances.AdviseRecords(host, found[host]); advice != "" {
			c.say("%s", advice)
			waits = waits || ordersCertificate[host]
		}
	}
	if waits {
		c.say("HTTPS begins by itself once the records are right; see: meshnode cert list")
	}
}
