package planning

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"meshnode/node/portable/api"
	"meshnode/node/workers/reconcile"
	"meshnode/store/spec"
)

// FindHosts returns the servers that are up and may run an app.
func FindHosts(servers []api.MemberStatus, app spec.App) []reconcile.Host {
	var out []reconcile.Host
	for _, m := range servers {
		isUp := m.Status == "alive" || m.Status == "suspect"
		if isUp && !m.NoWorkers && m.MayRun(app) {
			out = append(out, reconcile.Host{Name: m.Node})
		}
	}
	return out
}

func (p Plan) describeServers(app spec.App) string {
	if app.Placement.IsZero() || app.Stopped {
		return ""
	}
	placed, hosts := p.predictServers(app), FindHosts(p.current.Servers, app)
	maps.DeleteFunc(placed, func(node string, _ int) bool { return !slices.Contains(hosts, reconcile.Host{Name: node}) })
	var out []string
	for _, node := range slices.Sorted(maps.Keys(placed)) {
		if workers := placed[node]; workers > 1 {
			node = fmt.Sprintf("%s (%d workers)", node, workers)
		}
		out = append(out, node)
	}
	if len(out) == 0 {
		return "no server that is up"
	}
	return strings.Join(out, ", ")
}
