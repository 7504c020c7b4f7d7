package dataplane

import (
	"context"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"meshnode/balancer"
	"meshnode/mesh"
	"meshnode/node/traffic/dataplane/drain"
	"meshnode/node/workers/supervisor"
	"meshnode/store/spec"
)

// TendStreams measures and ends streams until ctx is done, which must be after the node has drained.
func (p *Plane) TendStreams(ctx context.Context) {
	for {
		var due <-chan time.Time
		next := p.Balancer.TendStreams(time.Now(), rand.Uint64())
		if next > 0 {
			due = time.After(next)
		}
		select {
		case <-ctx.Done():
			return
		case <-due:
		case <-p.Balancer.StreamsChanged():
		}
	}
}

// EndForwardedStreams begins to end the streams of the matching apps that this node has passed to peers, because it has been
// stopping since stopStart.
func (p *Plane) EndForwardedStreams(match func(app string) bool, stopStart time.Time) {
	now := time.Now()
	for name, app := range p.cluster.State().Apps.All() {
		picker := p.Balancer.Lookup(name)
		if picker == nil || !match(name) {
			continue
		}
		limit := min(spec.Seconds(app.DrainSeconds()), supervisor.DrainLimit)
		start, deadline := now, stopStart.Add(limit)
		lateStart := deadline.Add(-min(limit/4, drain.LateSpread))
		if app.KeepsStreams() && lateStart.After(now) {
			start = lateStart
		}
		picker.DrainStreams("", start, deadline)
	}
}

// streamsSuffix names a further entry of the load record, for an app's streams.
const streamsSuffix = "/ws"

// utilizationUnit is the Service of such an entry at full utilization.
const utilizationUnit = time.Second

func encodeStreams(app string, r balancer.StreamReport) mesh.AppLoad {
	// Ready is never 0, because Hung could not be set then.
	return mesh.AppLoad{App: app + streamsSuffix, Ready: uint16(r.Workers + 1), Hung: r.IsBusy, Outstanding: uint32(r.Weight),
		Long: uint32(r.Open), Service: time.Duration(r.Utilization * float64(utilizationUnit))}
}

// findStreams looks for an app's entry among those that follow its own.
func findStreams(app string, entries []mesh.AppLoad) balancer.StreamReport {
	for _, e := range entries {
		rest, isRelated := strings.CutPrefix(e.App, app)
		if !isRelated {
			break
		}
		if rest == streamsSuffix {
			return balancer.StreamReport{IsKnown: true, IsBusy: e.Hung, Open: int(e.Long), Workers: max(int(e.Ready)-1, 0),
				Weight: int(e.Outstanding), Utilization: float64(e.Service) / float64(utilizationUnit)}
		}
	}
	return balancer.StreamReport{}
}

// addStreamEntries leaves out those for which the record has no room. Peers then count these streams as long connections.
func addStreamEntries(apps, streams []mesh.AppLoad) []mesh.AppLoad {
	if len(streams) == 0 {
		return apps
	}
	apps = append(apps, streams[:min(len(streams), max(mesh.MaxApps-len(apps), 0))]...)
	slices.SortFunc(apps, func(a, b mesh.AppLoad) int { return strings.Compare(a.App, b.App) })
	return apps
}
