package leader

import (
	"context"
	"errors"
	"maps"
	"time"

	"meshnode/node/portable/api"
	"meshnode/node/portable/evidence"
	"meshnode/node/workers/reconcile"
	"meshnode/store"
	"meshnode/store/fsm"
	"meshnode/store/spec"
)

// minObservedTime is how long a worker runs before it is judged. It matters only if the deployment has not waited longer.
const minObservedTime = time.Second

// triedReleases has the release of each observed app whose front page was requested.
type triedReleases map[string]uint64

// watchFirstWorkers gives each new app one worker, and decides from what that worker does how many more it gets.
func (l *Leader) watchFirstWorkers(ctx context.Context, s *store.Store) {
	var observed spec.Selection
	tried := make(triedReleases)
	for changes := s.Watch(ctx); ctx.Err() == nil; {
		var poll <-chan time.Time
		maps.DeleteFunc(tried, func(name string, _ uint64) bool { return !s.State().Apps.Get(name).IsObserved() })
		for _, name := range observed.Filter(s.State(), needsObservation) {
			poll = time.After(placementInterval)
			c := s.State()
			if l.cluster.Members() == nil || l.cluster.Draining.Load() || !needsObservation(c, c.Apps.Get(name)) {
				continue
			}
			command := l.planObservation(ctx, c, c.Apps.Get(name), tried)
			if command == nil {
				continue
			}
			_, err := s.Apply(ctx, *command)
			if err != nil && ctx.Err() == nil && !errors.Is(err, fsm.ErrConflict) {
				l.log.Warn("cannot scale a new app, trying again", "app", name, "err", err)
			}
		}
		select {
		case <-changes:
		case <-poll:
		}
	}
}

func needsObservation(_ *spec.Cluster, app spec.App) bool {
	return !app.Stopped && (app.IsObserved() || evidence.ListensLate(app))
}

// planObservation returns nil while there is nothing to do.
func (l *Leader) planObservation(ctx context.Context, c *spec.Cluster, app spec.App, tried triedReleases) *fsm.Command {
	server, withData := l.findLiveServer(c, app), api.Scope{Limited: true, Apps: []string{app.Name}, Brief: true, Data: true}
	if server == "" && app.StartsAlone() {
		var reports []*api.LocalStatus
		for _, report := range l.opts.GatherStatus(ctx, withData) {
			reports = append(reports, &report)
		}
		server = evidence.ChooseServer(app, c, reports)
		if server != "" {
			return &fsm.Command{Place: &fsm.Place{App: app.Name, PrevModified: app.Modified, Placed: map[string]int{server: 1}}}
		}
	}
	_, isDeploying := c.DeployingProject(app.ProjectName())
	if isDeploying ||
		app.Rollout.Open() ||
		(server == "" && !app.IsObserved()) {
		return nil
	}
	next := app.WithObserving(false) // without a worker to look at, the packages have decided
	if server != "" {
		report := l.opts.GatherStatus(ctx, api.Brief(app.Name))[server]
		if !hasSettled(app, report) {
			return nil
		}
		if app.IsObserved() && tried[app.Name] != app.Release {
			tried[app.Name] = app.Release
			l.requestFrontPage(ctx, app, report)
		}
		reports := l.opts.GatherStatus(ctx, withData)
		if !hasSettled(app, reports[server]) || reports[server].Observed[app.Name].IsEarly {
			return nil
		}
		data := api.CurrentData(c.Data, reports, l.cluster.PermanentNames()).ListFound(app.Bundle.Project)
		for _, path := range reports[server].OwnData[app.Bundle.Project] {
			if app.Bundle.Overlaps(path) { // a declared path is data too
				data = append(data, path)
			}
		}
		next = evidence.Conclude(app, reports[server].Observed[app.Name], data, c.AppsOf(app.ProjectName()))
	}
	return &fsm.Command{Put: &fsm.Put{App: next, PrevModified: app.Modified, Time: time.Now().Unix()}}
}

// requestFrontPage lets a site create the files that it opens only for a request, before those are counted.
func (l *Leader) requestFrontPage(ctx context.Context, app spec.App, report api.LocalStatus) {
	if !app.Web.IsHTTP() ||
		app.UsesGRPC() ||
		app.IsFileServer() ||
		app.SkipsTrial() {
		return
	}
	for _, w := range report.Workers {
		if w.App != app.Name || w.Status != api.WorkerReady {
			continue
		}
		request := api.WorkerTrial{Node: w.Node, Worker: w.Worker, Release: w.Release, Mount: app.Web.Mount()}
		_, err := l.opts.TryWorker(ctx, app.Name, request)
		if err != nil {
			l.log.Debug("a new app is judged without a request", "app", app.Name, "err", err)
		}
		return
	}
}

// findLiveServer returns the server of the app's worker, or "" if it has none that can run it.
func (l *Leader) findLiveServer(c *spec.Cluster, app spec.App) string {
	for node := range app.Placed {
		m, known := l.cluster.Members()[node]
		if known &&
			m.Status.Up() &&
			!c.IsDrained(node) &&
			app.Placement.Allows(node, m.Zone, m.Tags) {
			return node
		}
	}
	return ""
}

// hasSettled does not mind crashes: it asks only whether the present worker has run long enough to be looked at.
func hasSettled(app spec.App, report api.LocalStatus) bool {
	isDone := report.Member.AppliedIndex >= app.Modified && report.Progress[app.Name].State == api.StateDone
	rule := reconcile.UptimeRule{App: app.Name, MinUptime: minObservedTime, Counted: reconcile.AllProcesses}
	return isDone && reconcile.JudgeUptime(rule, report.Workers, nil).Remaining == 0
}
