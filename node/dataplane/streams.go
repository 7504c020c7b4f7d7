package dataplane

import (
	"context"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"meshnode/balancer"
	"meshnode/mesh"
	"meshnode/node/supervisor"
	"meshnode/store/spec"
)

const (
	// aloneSpread is the time for the streams of an app's only worker, because all its visitors wait meanwhile.
	aloneSpread = 500 * time.Millisecond
	// lateSpread is the longest time for streams that have stayed until their app's own drain_timeout.
	lateSpread = 15 * time.Second
	// maxStopHold is how long streams stay on a node that stops. The rest of its time is for ending them.
	maxStopHold = supervisor.DrainLimit - lateSpread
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

// StartEndingStreams implements supervisor.Drainer.
func (r *routes) StartEndingStreams(w supervisor.Worker, deadline time.Time) {
	app, start := r.cluster.State().Apps.Get(w.App), time.Now()
	switch {
	case app.KeepsStreams() && r.cluster.Draining.Load() && deadline.Sub(start) > maxStopHold:
		start, deadline = start.Add(maxStopHold), start.Add(supervisor.DrainLimit)
	case app.KeepsStreams():
		return
	case app.Alone():
		deadline = start.Add(aloneSpread)
	}
	r.Balancer.Picker(w.App).DrainStreams(w.ID, start, deadline)
}

// EndLateStreams implements supervisor.Drainer.
func (r *routes) EndLateStreams(w supervisor.Worker) time.Duration {
	app, now := r.cluster.State().Apps.Get(w.App), time.Now()
	spread := min(spec.Seconds(app.Timeouts.Drain)/2, lateSpread)
	if app.Alone() {
		spread = min(spread, aloneSpread)
	}
	if !app.KeepsStreams() || !r.Balancer.Picker(w.App).DrainStreams(w.ID, now, now.Add(spread)) {
		return 0
	}
	return spread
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
		limit := min(spec.Seconds(app.WithDefaults().Timeouts.Drain), supervisor.DrainLimit)
		start, deadline := now, stopStart.Add(limit)
		lateStart := deadline.Add(-min(limit/4, lateSpread))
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
