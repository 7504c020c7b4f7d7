package dataplane

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"meshnode/node/portable/api/findings"

	"meshnode/balancer"
	"meshnode/node/portable/api"
	"meshnode/node/workers/supervisor"
	"meshnode/store/spec"
)

// balanceOf are the balancer's settings of this node for what an app asks for.
func balanceOf(app spec.App, node string) balancer.Settings {
	b := app.Balance
	s := balancer.DefaultSettings()
	if b.Policy != "" {
		s.Policy = string(b.Policy)
	}
	if app.Web.Sticky == spec.StickyAddress {
		s.Policy = balancer.PolicyHash
	}
	s.Homes = app.Web.Sticky == spec.StickyCookie
	s.Concurrency, s.MaxConnections, s.SoftLimit = b.Concurrency, b.MaxConnections, cmp.Or(b.SoftLimit, b.Concurrency)
	s.Queue = orNothing(b.Queue, s.Queue)
	s.QueueTimeout = orNothing(spec.Seconds(b.QueueTimeout), s.QueueTimeout)
	s.BurstTimeout = orNothing(spec.Seconds(b.QueueTimeout), s.BurstTimeout)
	s.NoRetry, s.Rolling, s.Held = b.NoRetry, app.Rollout.Open(), app.Rollout.Held()
	s.NoConfine, s.Release = b.NoConfine, cmp.Or(app.Rollout.Stable, app.Release)
	s.MovesStreams, s.IsAlone = app.MovesStreams(), app.Placement.IsSingle()
	if s.Rolling && !app.Rollout.HasCanary() && app.Web.IsHTTP() {
		s.Newest = app.Release
	}
	s.SlowStart = spec.Seconds(b.SlowStart)
	s.Draws = orNothing(b.Draws, s.Draws)
	s.Margin = orNothing(b.Margin, s.Margin)
	s.ZoneMargin = orNothing(b.ZoneMargin, s.ZoneMargin)
	if r := app.Rollout; r.HasCanary() {
		s.Canary = balancer.Canary{Share: r.Share, Here: slices.Contains(r.Nodes, node), Nodes: " " + strings.Join(r.Nodes, " ") + " "}
	}
	return s
}

// orNothing is v; zero stands for the default, and what is negative for nothing.
func orNothing[T int | float64 | time.Duration](v, def T) T {
	if v == 0 {
		return def
	}
	return max(v, 0)
}

// the names of the policies are the same on both sides
var _ = map[bool]struct{}{false: {}, balancer.PolicyLeastLoad == spec.PolicyLeastLoad && balancer.PolicyRoundRobin == spec.PolicyRoundRobin &&
	balancer.PolicyLeastConnections == spec.PolicyLeastConnections && balancer.PolicyRandom == spec.PolicyRandom &&
	balancer.PolicyHash == spec.PolicyHash: {}}

// noteLoop tells the balancer what a worker's event loop has done.
func (p *Plane) noteLoop(w supervisor.Worker, active, idle time.Duration) {
	if picker := p.Balancer.Lookup(w.App); picker != nil {
		picker.SetLoop(w.ID, balancer.LoopTimes{Active: active, Idle: idle})
		if active+idle > 0 {
			picker.NotePulse(w.ID, time.Now())
		}
	}
}

// ejectionWarnings name the peers that this node sends nothing to because they did not answer.
func (p *Plane) ejectionWarnings(now time.Time) []api.Warning {
	var out []api.Warning
	for _, e := range p.Balancer.Ejected(now) {
		out = append(out, findings.PeerEjected.New(findings.Subject(p.cluster.Node), e.Peer, e.Failures,
			e.Until.Sub(now).Round(100*time.Millisecond)))
	}
	return out
}
