package node

import (
	"meshnode/node/telemetry"
	"meshnode/node/workers/supervisor"
)

// collectAppMetrics returns the per-app values for /metrics. The key "" holds the requests that matched no app.
func (n *Node) collectAppMetrics() map[string]telemetry.AppStats {
	all := map[string]telemetry.AppStats{"": {Requests: new(n.plane.Counters.Unrouted.Totals())}}
	for name, counter := range n.plane.Counters.List(n.cluster.State()) {
		all[name] = telemetry.AppStats{Requests: new(counter.Totals())}
	}
	for _, s := range n.plane.Supervisor.Status() {
		appStats := all[s.App]
		if !n.cluster.State().Apps.Get(s.App).HasPlaceholder() {
			appStats.Memory += n.sampler.Process(s.ServingPID).Memory
		}
		for _, old := range s.Finishing {
			appStats.Memory += n.sampler.Process(old.PID).Memory
		}
		if s.State == supervisor.StateReady {
			appStats.Workers++
		}
		all[s.App] = appStats
	}
	return all
}
