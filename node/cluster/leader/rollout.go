package leader

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"meshnode/balancer/stats"
	"meshnode/mesh"
	"meshnode/node/portable/api"
	"meshnode/node/workers/reconcile"
	"meshnode/store"
	"meshnode/store/fsm"
	"meshnode/store/spec"
)

const (
	// rolloutEvery is how often the leader looks at the nodes while a release is being rolled out.
	rolloutEvery = 100 * time.Millisecond
	// rolloutSlack is what a node may take beyond the time limits of its workers.
	rolloutSlack = 10 * time.Second
)

// roller leads releases over the nodes while this node leads the cluster. All it goes by is in the configuration and in what the nodes
// say of themselves, so that the next leader goes on where this one ended. One goroutine owns it.
type roller struct {
	l     *Leader
	store *store.Store
	since map[string]time.Time // since when a node has been seen at work, by app, release and node
	open  *spec.Selection
}

// keepRollouts is the leader's task: it gives the nodes their turns.
func (l *Leader) keepRollouts(ctx context.Context, s *store.Store) {
	r := roller{l: l, store: s, since: make(map[string]time.Time), open: new(spec.Selection)}
	changes := s.Watch(ctx)
	for {
		var again <-chan time.Time
		if r.round(ctx) {
			again = time.After(r.findInterval())
		}
		select {
		case <-changes:
		case <-again:
		}
		if ctx.Err() != nil {
			return
		}
	}
}

// findInterval is longer in a large cluster while only canaries stand, which may last for days: each round asks every server.
func (r roller) findInterval() time.Duration {
	c := r.store.State()
	for _, name := range r.open.Filter(c, func(_ *spec.Cluster, app spec.App) bool { return app.Rollout.Open() }) {
		if !c.Apps.Get(name).Rollout.Held() {
			return rolloutEvery
		}
	}
	return max(rolloutEvery, time.Duration(len(r.l.cluster.Members()))*20*time.Millisecond)
}

// round takes every open rollout one step on, and reports whether there are any.
func (r roller) round(ctx context.Context) bool {
	c := r.store.State()
	open := r.open.Filter(c, func(_ *spec.Cluster, app spec.App) bool { return app.Rollout.Open() })
	if len(open) == 0 {
		clear(r.since)
		return false
	}
	// Before the mesh is open nobody can be asked, and a node that is stopping leaves it to the next leader.
	if r.l.cluster.Members() == nil || r.l.cluster.Draining.Load() {
		return true
	}
	all := r.l.opts.GatherStatus(ctx, api.Brief(open...))
	for _, name := range open {
		app := c.Apps.Get(name)
		if err := r.step(ctx, app, all); err != nil && ctx.Err() == nil && !errors.Is(err, fsm.ErrConflict) {
			r.l.log.Warn("cannot take the rollout on, trying again", "app", app.Name, "release", app.Release, "err", err)
		}
	}
	return true
}

func (r roller) step(ctx context.Context, app spec.App, all map[string]api.LocalStatus) error {
	workers := 0
	for _, l := range all {
		workers += l.Progress[app.Name].Want
	}
	move, nodes, why := reconcile.Next(reconcile.Rolling{Turns: app.Rollout.Nodes, Peers: r.peers(app, all), Leader: r.l.cluster.Node,
		Hold: app.Rollout.Hold, Wave: app.WaveSize(workers)})
	if move == reconcile.Turn && len(app.Rollout.Nodes)+len(nodes) > spec.MaxTurns {
		move = reconcile.Finish // where so many have it, the rest may take it at once
	}
	now, before, where := r.answers(app, all)
	waited := r.working(fmt.Sprint(app.Name, "/", app.Created, "/", app.Release), move == reconcile.Finish)
	var c fsm.Command
	switch {
	case move == reconcile.Refuse:
		c.Refuse = r.refusal(app, nodes[0], why, all[nodes[0]].Progress[app.Name].Tail)
	case reconcile.IsWorse(now, before):
		c.Refuse = r.refusal(app, "", fmt.Sprintf("%d of %d requests%s failed, and %d of %d of release %d",
			now.Failed, now.Requests, where, before.Failed, before.Requests, app.Rollout.Stable), nil)
	case move == reconcile.Turn:
		c.Advance = &fsm.Advance{App: app.Name, Release: app.Release, Nodes: nodes}
	case move == reconcile.Finish && !reconcile.NeedsResponses(now, before, waited):
		c.Advance = &fsm.Advance{App: app.Name, Release: app.Release, Done: true}
	default:
		return nil
	}
	_, err := r.store.Apply(ctx, c)
	return err
}

func (r roller) refusal(app spec.App, node, why string, tail []string) *fsm.Refuse {
	r.l.log.Error("release refused, all nodes go back", "app", app.Name, "release", app.Release, "node", node, "reason", why)
	// Cut to size here too: what does not fit is never taken, and a peer of another version may say more.
	return &fsm.Refuse{App: app.Name, Release: app.Release, Node: node, Tail: spec.Tail(tail),
		Why: cmp.Or(spec.Clip(why, spec.MaxWhyBytes), "it does not run")}
}

// answers sums up how the new and the former release have answered requests. They do not count where the operator has decided already:
// by a rollback, or by switching the watch time off.
func (r roller) answers(app spec.App, all map[string]api.LocalStatus) (now, before reconcile.ResponseCounts, where string) {
	if d, _ := r.store.State().Deploying(app.Name); app.Rollout.Hold == 0 && (app.Timeouts.Watch < 0 || d.Rollback) {
		return now, before, ""
	}
	sum := func(release uint64) (out reconcile.ResponseCounts) {
		for _, l := range all {
			a := l.Answers[app.Name][release]
			out.Requests, out.Failed = out.Requests+a.Requests, out.Failed+a.Failed
		}
		return out
	}
	routes := make(map[string]stats.Comparison)
	for _, l := range all {
		for name, c := range l.Answers[app.Name][app.Release].Routes {
			routes[name] = routes[name].Plus(c)
		}
	}
	return chooseComparison(sum(app.Release), sum(app.Rollout.Stable), routes)
}

// peers is the picture of the nodes. A member counts once it is a server of the configuration: until then it cannot know the release.
func (r roller) peers(app spec.App, all map[string]api.LocalStatus) []reconcile.Peer {
	var out []reconcile.Peer
	for name, m := range r.l.cluster.Members() {
		if !r.store.IsServer(m.ID) {
			continue
		}
		p := reconcile.Peer{Name: name, Left: m.Status == mesh.Left, Temporary: m.IsTemporary(), Why: "it does not answer"}
		if !m.Status.Up() {
			p.Down = max(time.Since(m.Since), 1)
		}
		want := max(app.Workers, 1)
		if now, known := all[name].Progress[app.Name]; !known || now.Want > 0 {
			p.Wave = app.WaveSize(cmp.Or(now.Want, want))
		}
		if l, ok := all[name]; ok && l.Member.AppliedIndex >= app.Modified {
			now := l.Progress[app.Name]
			p.Proven = now.Ready+now.Ended > 0
			p.Done, p.Failed, p.Why = now.State == api.StateDone, now.State == api.StateFailed, now.Error
			if want = max(now.Want, 1); !p.Failed {
				p.Why = fmt.Sprintf("%d of %d workers ready", now.Ready, now.Want)
			}
			if files := l.Deliveries[app.Name]; files.Bundle != "" && files.Bundle == app.Bundle.Name {
				p.Fetching, p.Unfit = !files.Ready, files.Error
			}
		}
		p.Limit = turnLimit(app.Timeouts, want)
		p.Working = r.working(fmt.Sprint(app.Name, "/", app.Created, "/", app.Release, "/", name),
			!p.Done && !p.Fetching && slices.Contains(app.Rollout.Nodes, name))
		out = append(out, p)
	}
	return out
}

// working is for how long a node has been seen at work.
func (r roller) working(key string, now bool) time.Duration {
	if !now {
		delete(r.since, key)
		return 0
	}
	if _, ok := r.since[key]; !ok {
		r.since[key] = time.Now()
	}
	return time.Since(r.since[key])
}

// turnLimit is how long a node may take for its workers, one after the other. It refuses a worker by itself that does not come up, and knows better for how
// long to wait than a short time in a file that was written for PM2.
func turnLimit(t spec.Timeouts, workers int) time.Duration {
	return spec.Seconds(max(t.Listen, spec.DefaultListenSeconds)+max(t.Watch, 0)+t.Drain+t.Kill)*time.Duration(workers) + rolloutSlack
}
