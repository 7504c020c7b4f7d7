package rollout

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"meshnode/node/api"
	"meshnode/node/reconcile"
	"meshnode/store/spec"
)

// FindHosts returns the servers that are up and may run an app.
func FindHosts(servers []api.MemberStatus, app spec.App) []reconcile.Host {
	var out []reconcile.Host
	for _, m := range servers {
		if (m.Status == "alive" || m.Status == "suspect") && !m.NoWorkers && m.MayRun(app) {
			out = append(out, reconcile.Host{Name: m.Node})
		}
	}
	return out
}

// describeServers says which servers would run an app that does not run on all of them.
func describeServers(servers []api.MemberStatus, old, app spec.App) string {
	if app.Placement.IsZero() || app.Stopped {
		return ""
	}
	placed, hosts := map[string]int{}, FindHosts(servers, app)
	if app.Placement.Total > 0 {
		placed = reconcile.Spread(app.Placement.Total, old.Placed, hosts)
	} else {
		for _, h := range hosts {
			placed[h.Name] = 0
		}
	}
	var out []string
	for _, node := range slices.Sorted(maps.Keys(placed)) {
		if k := placed[node]; k > 1 {
			node = fmt.Sprintf("%s (%d workers)", node, k)
		}
		out = append(out, node)
	}
	if len(out) == 0 {
		return "no server that is up"
	}
	return strings.Join(out, ", ")
}
