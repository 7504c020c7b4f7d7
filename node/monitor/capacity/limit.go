package capacity

import (
	"slices"

	"meshnode/node/api"
)

// entryShare is the share of a full server's cores from which its node, and not its workers, is the limit.
const entryShare = 0.5

// findOtherLimit returns what holds the cluster back although it has enough cores, and the app or server concerned.
func findOtherLimit(servers []Server, steps int) (limit, subject string) {
	found := make(map[string]string)
	for _, s := range slices.Backward(servers) { // the first by name is named
		if s.Usage == nil || len(s.Usage.Steps) == 0 {
			continue
		}
		use, now := meanOf(s.Usage.Steps, steps), s.Usage.Steps[0]
		full := use.Spread+use.Doubtful+use.Fixed+use.Node+use.Others >= fullLoad*s.Usage.Cores
		lasts := !slices.ContainsFunc(s.Usage.Steps, func(step api.UsageStep) bool { return step.BusyApp != now.BusyApp })
		if now.WaitingApp != "" {
			found[api.LimitWaiting] = now.WaitingApp
		}
		if full && use.Node >= entryShare*s.Usage.Cores {
			found[api.LimitEntry] = s.Name
		}
		if now.BusyApp != "" && lasts && !full {
			found[api.LimitWorkers] = now.BusyApp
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
