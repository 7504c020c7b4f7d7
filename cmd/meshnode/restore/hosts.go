package restore

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

// missingHosts returns the snapshot's added hosts that their project lacks now, sorted, by app. Hosts that were added since then stay.
func missingHosts(have, snap *spec.Cluster) map[string][]string {
	byApp := make(map[string][]string)
	for _, host := range slices.Sorted(maps.Keys(snap.AddedHosts)) {
		app := snap.AddedHosts[host].App
		present, isPresent := have.AddedHosts[host]
		if !isPresent || have.Apps.Get(present.App).ProjectName() != snap.Apps.Get(app).ProjectName() {
			byApp[app] = append(byApp[app], host)
		}
	}
	return byApp
}

// dropHostsOfSkippedApps keeps hosts from going to another project's app of the same name.
func (r *Plan) dropHostsOfSkippedApps() {
	planned := make(map[string]bool)
	for _, change := range r.apps {
		planned[change.App] = true
	}
	maps.DeleteFunc(r.hosts, func(app string, _ []string) bool { return !planned[app] })
}

func formatHosts(byApp map[string][]string) string {
	var text strings.Builder
	for _, app := range slices.Sorted(maps.Keys(byApp)) {
		fmt.Fprintf(&text, "%s: its added hosts come back (%d)\n", app, len(byApp[app]))
	}
	return text.String()
}

// restoreHosts adds the missing hosts, once their apps exist.
func (r *Plan) restoreHosts(ctx context.Context, client *api.Client) {
	for _, app := range slices.Sorted(maps.Keys(r.hosts)) {
		for batch := range slices.Chunk(r.hosts[app], spec.MaxHostsPerChange) {
			r.missing = append(r.missing, addHosts(ctx, client, app, batch)...)
		}
	}
}

// addHosts returns a message for each failure. One host that another site has by now refuses its whole batch, which is then halved.
func addHosts(ctx context.Context, client *api.Client, app string, hosts []string) (missing []string) {
	_, err := api.Ask(ctx, client, api.OpAddHosts, api.HostsRequest{Hosts: hosts}, app)
	if err == nil {
		return nil
	}
	if api.CodeOf(err) != api.CodeConflict || len(hosts) == 1 {
		return []string{fmt.Sprintf("added hosts of %s (%d): %v", app, len(hosts), err)}
	}
	half := len(hosts) / 2
	return append(addHosts(ctx, client, app, hosts[:half]), addHosts(ctx, client, app, hosts[half:])...)
}

// batchHostSecrets groups the certificates of added hosts, which are small and many, into requests.
func batchHostSecrets(secrets map[string]spec.Secret) (batches []map[string]spec.Secret) {
	const batchSize = 100
	for name, secret := range secrets {
		if !strings.HasPrefix(name, spec.HostSecretPrefix) {
			continue
		}
		if len(batches) == 0 || len(batches[len(batches)-1]) == batchSize {
			batches = append(batches, make(map[string]spec.Secret))
		}
		batches[len(batches)-1][name] = secret
	}
	return batches
}
