package capacity

import (
	"slices"

	"meshnode/node/portable/api"
)

// nodeBottleneckShare is the share of a full server's cores at which the meshnode process (usage.Node) is the bottleneck: LimitEntry.
const nodeBottleneckShare = 0.5

// findBottleneck returns what limits a cluster that has enough cores, and the app or server concerned. It averages steps samples.
// The workers' CPU usage, in cores, is the sum of Spread (a new server would share it), Doubtful (it might not) and Fixed (cannot move).
// A WaitingApp is slowed by another service; a BusyApp has all its workers saturated.
func findBottleneck(servers []Server, steps int) (limit, subject string) {
	found := make(map[string]string)
	for _, s := range slices.Backward(servers) { // backward, so that the first server by name wins
		if s.Usage == nil || len(s.Usage.Steps) == 0 {
			continue
		}
		usage, latest := meanUsage(s.Usage.Steps, steps), s.Usage.Steps[0]
		full := usage.Spread+usage.Doubtful+usage.Fixed+usage.Node+usage.Others >= fullUtilization*s.Usage.Cores
		sustained := !slices.ContainsFunc(s.Usage.Steps, func(step api.UsageStep) bool { return step.BusyApp != latest.BusyApp })
		if latest.WaitingApp != "" {
			found[api.LimitWaiting] = latest.WaitingApp
		}
		if full && usage.Node >= nodeBottleneckShare*s.Usage.Cores {
			found[api.LimitEntry] = s.Name
		}
		if latest.BusyApp != "" && sustained && !full {
			found[api.LimitWorkers] = latest.BusyApp
		}
		if s.LowMemory && !s.NoWorkers {
			found[api.LimitMemory] = s.Name
		}
	}
	for _, limit := range []string{api.LimitWaiting, api.LimitEntry, api.LimitWorkers, api.LimitMemory} {
		if found[limit] != "" {
			return limit, found[limit]
		}
	}
	return api.LimitNone, ""
}
