package leader

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"meshnode/mesh"
	"meshnode/node/cluster"
	"meshnode/node/portable/api"
	"meshnode/node/workers/reconcile"
	"meshnode/store"
	"meshnode/store/fsm"
	"meshnode/store/spec"
)

// placementInterval is how often the leader checks that the servers with placed workers are still up.
const placementInterval = 250 * time.Millisecond

// gatherInterval rate-limits status requests while a worker has no server, which may last indefinitely.
const gatherInterval = 500 * time.Millisecond

// placer assigns servers to the workers of apps that have a cluster-wide total. One goroutine on the leader owns it. A singleton (total: 1)
// must stop before it starts elsewhere, and a pinned app stays on its server even when that server is down.
type placer struct {
	leader     *Leader
	store      *store.Store
	gatheredAt time.Time
	filesIndex uint64                     // configuration index at gatheredAt; 0 if the reports omit shared files
	reports    map[string]api.LocalStatus // by server name

	apps spec.Selection // caches the apps that need placement
}

func (l *Leader) runPlacement(ctx context.Context, s *store.Store) {
	l.leases.setLeader(true)
	defer l.leases.setLeader(false)
	p := placer{leader: l, store: s}
	changes := s.Watch(ctx)
	for {
		var poll <-chan time.Time
		if p.placeApps(ctx) {
			poll = time.After(placementInterval)
		}
		select {
		case <-changes:
		case <-poll:
		}
		if ctx.Err() != nil {
			return
		}
	}
}

// placeApps updates each app's Placed (workers per server), and reports whether any app needs placement at all.
func (p *placer) placeApps(ctx context.Context) bool {
	c := p.store.State()
	load := make(map[string]int)
	var apps []spec.App
	for _, name := range p.apps.Filter(c, needsPlacement) {
		app := c.Apps.Get(name)
		apps = append(apps, app)
		for node, n := range app.Placed {
			load[node] += n
		}
	}
	if len(apps) == 0 || p.leader.cluster.Members() == nil || p.leader.cluster.Draining.Load() {
		return len(apps) > 0
	}
	for _, app := range apps {
		placed, ok := p.planPlacement(ctx, app, load)
		if !ok || maps.Equal(placed, app.Placed) {
			p.leader.leases.finishMove(nil)
			continue
		}
		_, err := p.store.Apply(ctx, fsm.Command{Place: &fsm.Place{App: app.Name, PrevModified: app.Modified, Placed: placed}})
		p.leader.leases.finishMove(placed)
		if err != nil && ctx.Err() == nil && !errors.Is(err, fsm.ErrConflict) {
			p.leader.log.Warn("cannot place an app, trying again", "app", app.Name, "err", err)
		} else if err == nil {
			for node, count := range app.Placed {
				load[node] -= count
			}
			for node, count := range placed {
				load[node] += count
			}
			p.leader.log.Info("app placed", "app", app.Name, "what", formatPlacement(placed))
		}
	}
	return true
}

func needsPlacement(_ *spec.Cluster, app spec.App) bool {
	return app.Placement.Total > 0 || (len(app.Placed) > 0 && !app.StartsAlone())
}

// planPlacement returns the app's number of workers per server. ok is false while the decision has to wait.
func (p *placer) planPlacement(ctx context.Context, app spec.App, load map[string]int) (placed map[string]int, ok bool) {
	rule := app.Placement
	switch {
	case rule.Total == 0:
		return nil, true
	case app.Stopped:
		return app.Placed, true
	}
	hosts := p.candidateHosts(app, load, nil)
	placed = reconcile.Spread(rule.Total, app.Placed, hosts)
	if maps.Equal(placed, app.Placed) {
		return placed, true
	}
	hasFiles := !app.Bundle.IsZero()
	if time.Since(p.gatheredAt) >= gatherInterval || (hasFiles && p.filesIndex < app.Modified) { // only reports show -no-workers
		if p.filesIndex = 0; hasFiles {
			p.filesIndex = p.store.State().Index
		}
		p.reports, p.gatheredAt = p.leader.opts.GatherStatus(ctx, api.Scope{Brief: true, Data: hasFiles}), time.Now()
	}
	reports := p.reports
	placed = reconcile.Spread(rule.Total, app.Placed, p.hostsNearFiles(app, load, reports))
	if !rule.IsSingle() || maps.Equal(placed, app.Placed) {
		return placed, true
	}
	for node := range app.Placed { // unassign the singleton first, so that its live server stops it
		if m, known := p.leader.cluster.Members()[node]; known && m.Status.Up() && !p.canMoveFrom(app, node) {
			return nil, true
		}
	}
	return placed, p.isStoppedEverywhere(app, reports)
}

// hostsNearFiles is like candidateHosts, but favours the servers that hold the app's shared files (data that outlasts releases).
func (p *placer) hostsNearFiles(app spec.App, load map[string]int, reports map[string]api.LocalStatus) []reconcile.Host {
	c, members := p.store.State(), p.leader.cluster.Members()
	data := api.CurrentData(c.Data, reports, p.leader.cluster.PermanentNames())
	fileServers := data.ServersOf(app.Bundle)
	if len(fileServers) == 0 {
		fileServers = data.ServersOf(app.WithFoundData(data).Bundle)
	}
	fileServers = slices.DeleteFunc(fileServers, func(name string) bool { // ignore servers that the operator has excluded
		m := reports[name].Member
		return !app.Placement.Allows(name, members[name].Zone, members[name].Tags) || (m.NoWorkers && !m.Drained)
	})
	return reconcile.ApplyFileAffinity(p.candidateHosts(app, load, reports), app, fileServers, c.Apps.All())
}

// isStoppedEverywhere reports whether no server can still be running the singleton. It revokes the expired leases of silent servers.
func (p *placer) isStoppedEverywhere(app spec.App, reports map[string]api.LocalStatus) bool {
	for name, m := range p.leader.cluster.Members() {
		report, responded := reports[name]
		switch {
		case responded && report.Member.AppliedIndex < app.Modified: // a stale server may still start the app
			return false
		case responded && slices.ContainsFunc(report.Workers, func(w api.WorkerStatus) bool { return w.App == app.Name && w.PID > 0 }):
			return false
		case !responded && m.Status != mesh.Left && !p.leader.leases.revokeIfExpired(name):
			return false
		}
	}
	for _, s := range p.leader.cluster.PermanentServers() { // a server that gossip has not seen yet may appear at any moment
		if name := cluster.ServerName(s.ID); p.leader.cluster.Members()[name].ID == "" && !p.leader.leases.revokeIfExpired(name) {
			return false
		}
	}
	return true
}

// canMoveFrom reports whether the app's workers on node may be reassigned: for a singleton, once the node's lease (its time-limited
// permission to run singletons) has expired, which revokes it; otherwise once the node has been down for cluster.StallTimeout.
func (p *placer) canMoveFrom(app spec.App, node string) bool {
	m, known := p.leader.cluster.Members()[node]
	switch {
	case app.Placement.Pinned:
		return false
	case known && m.Status == mesh.Left:
		return true
	case app.Placement.IsMovableSingle():
		return p.leader.leases.revokeIfExpired(node)
	}
	return !known || (!m.Status.Up() && time.Since(m.Since) > cluster.StallTimeout)
}

// candidateHosts returns the servers that can take workers of the app, plus unavailable servers whose workers cannot move yet.
func (p *placer) candidateHosts(app spec.App, load map[string]int, reports map[string]api.LocalStatus) []reconcile.Host {
	var out []reconcile.Host
	members := p.leader.cluster.Members()
	for name, m := range members {
		assigned, drained := app.Placed[name], p.store.State().IsDrained(name)
		up := m.Status.Up() &&
			p.store.IsServer(m.ID) &&
			!reports[name].Member.NoWorkers &&
			!drained &&
			!m.IsTemporary()
		switch {
		case !app.Placement.Allows(name, m.Zone, m.Tags):
		// Omit a live server that is drained or temporary (short-lived), so that its workers move away.
		case (drained || m.IsTemporary()) &&
			!app.Placement.Pinned &&
			m.Status.Up():
		case assigned == 0 && up, assigned > 0 && !p.canMoveFrom(app, name):
			out = append(out, reconcile.Host{Name: name, OtherWorkers: load[name] - assigned, Unavailable: !up})
		}
	}
	for name := range app.Placed {
		allowed := len(app.Placement.Nodes) == 0 || slices.Contains(app.Placement.Nodes, name)
		if _, known := members[name]; !known && allowed && !p.canMoveFrom(app, name) {
			out = append(out, reconcile.Host{Name: name, Unavailable: true})
		}
	}
	return out
}

func formatPlacement(placed map[string]int) string {
	var out []string
	for _, node := range slices.Sorted(maps.Keys(placed)) {
		out = append(out, fmt.Sprintf("%s: %d", node, placed[node]))
	}
	return cmp.Or(strings.Join(out, ", "), "on no server")
}
