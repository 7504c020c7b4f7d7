package leader

import (
	"context"
	"errors"
	"slices"
	"time"

	"meshnode/node/api"
	"meshnode/node/evidence"
	"meshnode/store"
	"meshnode/store/fsm"
	"meshnode/store/spec"
)

// minObservedSeconds is how long a worker runs before it is judged. It matters only if the deployment has not waited longer.
const minObservedSeconds = 1

// watchFirstWorkers gives each new app one worker, and decides from what that worker does how many more it gets.
func (l *Leader) watchFirstWorkers(ctx context.Context, s *store.Store) {
	var observed spec.Selection
	for changes := s.Watch(ctx); ctx.Err() == nil; {
		var poll <-chan time.Time
		for _, name := range observed.Filter(s.State(), needsObservation) {
			poll = time.After(placementInterval)
			c := s.State()
			if l.cluster.Members() == nil || l.cluster.Draining.Load() || !needsObservation(c, c.Apps.Get(name)) {
				continue
			}
			command := l.planObservation(ctx, c, c.Apps.Get(name))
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
func (l *Leader) planObservation(ctx context.Context, c *spec.Cluster, app spec.App) *fsm.Command {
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
	if isDeploying || app.Rollout.Open() || server == "" && !app.IsObserved() {
		return nil
	}
	next := app.WithObserving(false) // without a worker to look at, the packages have decided
	if server != "" {
		if !hasSettled(app, l.opts.GatherStatus(ctx, api.Brief(app.Name))[server]) {
			return nil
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

// findLiveServer returns the server of the app's worker, or "" if it has none that can run it.
func (l *Leader) findLiveServer(c *spec.Cluster, app spec.App) string {
	for node := range app.Placed {
		m, known := l.cluster.Members()[node]
		if known && m.Status.Up() && !c.IsDrained(node) && app.Placement.Allows(node, m.Zone, m.Tags) {
			return node
		}
	}
	return ""
}

func hasSettled(app spec.App, report api.LocalStatus) bool {
	isYoung := func(w api.WorkerStatus) bool { return w.App == app.Name && w.PID > 0 && w.Uptime < minObservedSeconds }
	return report.Member.AppliedIndex >= app.Modified && report.Progress[app.Name].State == api.StateDone &&
		!slices.ContainsFunc(report.Workers, isYoung)
}
