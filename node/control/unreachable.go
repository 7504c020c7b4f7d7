package control

import (
	"maps"
	"slices"

	"meshnode/node/portable/api"
	"meshnode/node/portable/api/findings"
)

// settleSeconds is how long a node and a worker must have run before the one should know of the other.
const settleSeconds = 5

// findUnreachableApps names the servers that reach no worker of an app, although other servers have ready ones.
func findUnreachableApps(all map[string]api.LocalStatus) (out []api.Warning) {
	hosts, cutOff := make(map[string][]string), make(map[string][]string) // by app
	for _, node := range slices.Sorted(maps.Keys(all)) {
		report := all[node]
		if report.Member.Uptime < settleSeconds {
			continue
		}
		for _, app := range report.Unreachable {
			cutOff[app] = append(cutOff[app], node)
		}
		for _, w := range report.Workers {
			isServing := w.Status == api.WorkerReady && w.Uptime >= settleSeconds && !slices.Contains(report.Unreachable, w.App)
			if isServing && !slices.Contains(hosts[w.App], node) {
				hosts[w.App] = append(hosts[w.App], node)
			}
		}
	}
	for _, app := range slices.Sorted(maps.Keys(cutOff)) {
		if len(hosts[app]) > 0 {
			from := api.JoinFirst(cutOff[app], 3, "meshnode status -json")
			on := api.JoinFirst(hosts[app], 3, "meshnode list "+api.ShellQuote(app))
			out = append(out, findings.AppUnreachable.New(findings.App(app, cutOff[app]...), from, on))
		}
	}
	return out
}
