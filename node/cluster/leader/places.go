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
	"meshnode/node/api"
	"meshnode/node/cluster"
	"meshnode/node/reconcile"
	"meshnode/store"
	"meshnode/store/fsm"
	"meshnode/store/spec"
)

// placeEvery is how often the leader looks whether the servers are there that have workers of apps with a number in the whole cluster.
const placeEvery = 250 * time.Millisecond

// askAllEvery is how often it asks all servers while a worker has none: perhaps none will ever do.
const askAllEvery = 500 * time.Millisecond

// placer gives such workers to servers while this node leads the cluster. One goroutine owns it.
type placer struct {
	l      *Leader
	store  *store.Store
	asked  time.Time                  // when all servers were asked last
	dataAt uint64                     // the index of the configuration then, if they were asked for their files
	all    map[string]api.LocalStatus // what they said

	counted spec.Selection
}

// keepPlaces is the leader's task: every worker has a server.
func (l *Leader) keepPlaces(ctx context.Context, s *store.Store) {
	l.grants.lead(true)
	defer l.grants.lead(false)
	p := placer{l: l, store: s}
	changes := s.Watch(ctx)
	for {
		var again <-chan time.Time
		if p.round(ctx) {
			again = time.After(placeEvery)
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

// round places what has to be placed, and reports whether there are any such apps.
func (p *placer) round(ctx context.Context) bool {
	c := p.store.State()
	busy := make(map[string]int)
	var apps []spec.App
	for _, name := range p.counted.In(c, isCounted) {
		app := c.Apps.Named(name)
		apps = append(apps, app)
		for node, k := range app.Placed {
			busy[node] += k
		}
	}
	if len(apps) == 0 || p.l.cluster.Members() == nil || p.l.cluster.Draining.Load() {
		return len(apps) > 0
	}
	for _, app := range apps {
		placed, ok := p.places(ctx, app, busy)
		if !ok || maps.Equal(placed, app.Placed) {
			p.l.grants.given(nil)
			continue
		}
		_, err := p.store.Apply(ctx, fsm.Command{Place: &fsm.Place{App: app.Name, PrevModified: app.Modified, Placed: placed}})
		p.l.grants.given(placed)
		if err != nil && ctx.Err() == nil && !errors.Is(err, fsm.ErrConflict) {
			p.l.log.Warn("cannot place an app, trying again", "app", app.Name, "err", err)
		} else if err == nil {
			p.l.log.Info("app placed", "app", app.Name, "what", placedText(placed))
		}
	}
	return true
}

// isCounted reports whether an app has a number of workers in the whole cluster, or still has the places of one.
func isCounted(_ *spec.Cluster, app spec.App) bool {
	return app.Placement.Total > 0 || len(app.Placed) > 0
}

// places decides which servers are to have the workers of an app; ok is false while that cannot be told.
func (p *placer) places(ctx context.Context, app spec.App, busy map[string]int) (placed map[string]int, ok bool) {
	rule := app.Placement
	switch {
	case rule.Total == 0:
		return nil, true
	case app.Stopped:
		return app.Placed, true
	}
	hosts := p.hosts(app, busy, nil)
	placed = reconcile.Spread(rule.Total, app.Placed, hosts)
	if maps.Equal(placed, app.Placed) {
		return placed, true
	}
	hasFiles := len(app.Bundle.SharedPaths) > 0
	if time.Since(p.asked) >= askAllEvery || hasFiles && p.dataAt < app.Modified { // gossip omits -no-workers
		if p.dataAt = 0; hasFiles {
			p.dataAt = p.store.State().Index
		}
		p.all, p.asked = p.l.o.All(ctx, api.Scope{Brief: true, Data: hasFiles}), time.Now()
	}
	all := p.all
	placed = reconcile.Spread(rule.Total, app.Placed, p.hostsNearFiles(app, busy, all))
	if !rule.Single() || maps.Equal(placed, app.Placed) {
		return placed, true
	}
	for node := range app.Placed { // a server that lives and is to have it no more ends it first
		if m, known := p.l.cluster.Members()[node]; known && m.Status.Up() && !p.over(app, node) {
			return nil, true
		}
	}
	return placed, p.endedEverywhere(app, all)
}

// hostsNearFiles are the hosts of an app, with regard to the servers that hold its files.
func (p *placer) hostsNearFiles(app spec.App, busy map[string]int, all map[string]api.LocalStatus) []reconcile.Host {
	c, members := p.store.State(), p.l.cluster.Members()
	homes := api.CurrentData(c.Data, all, p.l.cluster.PermanentNames()).ServersOf(app.Bundle)
	homes = slices.DeleteFunc(homes, func(name string) bool { // the operator has ruled these out, and was told of the files
		m := all[name].Member
		return !app.Placement.Allows(name, members[name].Zone, members[name].Tags) || m.NoWorkers && !m.Drained
	})
	return reconcile.NearFiles(p.hosts(app, busy, all), app, homes, c.Apps.All())
}

// endedEverywhere reports whether no server has a worker of the app that is to run once.
func (p *placer) endedEverywhere(app spec.App, all map[string]api.LocalStatus) bool {
	for name, m := range p.l.cluster.Members() {
		l, answers := all[name]
		switch {
		case answers && l.Member.AppliedIndex < app.Modified: // it may yet start what it ran before
			return false
		case answers && slices.ContainsFunc(l.Workers, func(w api.WorkerStatus) bool { return w.App == app.Name && w.PID > 0 }):
			return false
		case !answers && m.Status != mesh.Left && !p.l.grants.take(name):
			return false
		}
	}
	for _, s := range p.l.cluster.PermanentServers() { // one that gossip has not heard of since the cluster was started may come any moment
		if name := cluster.ServerName(s.ID); p.l.cluster.Members()[name].ID == "" && !p.l.grants.take(name) {
			return false
		}
	}
	return true
}

// over reports whether what a server had of the app has ended, or may be given to another one.
func (p *placer) over(app spec.App, node string) bool {
	m, known := p.l.cluster.Members()[node]
	switch {
	case app.Placement.Pinned:
		return false
	case known && m.Status == mesh.Left:
		return true
	case app.Placement.Once():
		return p.l.grants.take(node)
	}
	return !known || !m.Status.Up() && time.Since(m.Since) > reconcile.Absence
}

// hosts are the servers that may have workers of the app, and those that have them until they are gone.
func (p *placer) hosts(app spec.App, busy map[string]int, all map[string]api.LocalStatus) []reconcile.Host {
	var out []reconcile.Host
	members := p.l.cluster.Members()
	for name, m := range members {
		has, drained := app.Placed[name], p.store.State().IsDrained(name)
		up := m.Status.Up() && p.store.IsServer(m.ID) && !all[name].Member.NoWorkers && !drained && !m.IsTemporary()
		switch {
		case !app.Placement.Allows(name, m.Zone, m.Tags):
		case (drained || m.IsTemporary()) && !app.Placement.Pinned && m.Status.Up():
		case has == 0 && up, has > 0 && !p.over(app, name):
			out = append(out, reconcile.Host{Name: name, Busy: busy[name] - has, Away: !up})
		}
	}
	for name := range app.Placed {
		named := len(app.Placement.Nodes) == 0 || slices.Contains(app.Placement.Nodes, name)
		if _, known := members[name]; !known && named && !p.over(app, name) {
			out = append(out, reconcile.Host{Name: name, Away: true})
		}
	}
	return out
}

// placedText names the servers and how many workers each has.
func placedText(placed map[string]int) string {
	var out []string
	for _, node := range slices.Sorted(maps.Keys(placed)) {
		out = append(out, fmt.Sprintf("%s: %d", node, placed[node]))
	}
	return cmp.Or(strings.Join(out, ", "), "on no server")
}
