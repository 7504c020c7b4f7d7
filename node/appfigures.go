package node

import (
	"meshnode/node/supervisor"
	"meshnode/node/telemetry"
)

// readAppFigures returns what /metrics says of each app.
func (n *Node) readAppFigures() map[string]telemetry.AppFigures {
	all := map[string]telemetry.AppFigures{"": {Requests: new(n.plane.Counters.Unrouted.Totals())}}
	for name, counter := range n.plane.Counters.List(n.cluster.State()) {
		all[name] = telemetry.AppFigures{Requests: new(counter.Totals())}
	}
	for _, s := range n.plane.Supervisor.Status() {
		f := all[s.App]
		if f.Memory += n.sampler.Process(s.PID).Memory; s.State == supervisor.StateReady {
			f.Workers++
		}
		all[s.App] = f
	}
	return all
}
