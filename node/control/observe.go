package control

import (
	"context"
	"regexp"
	"time"

	"meshnode/node/api"
	"meshnode/node/evidence"
	"meshnode/node/host/procfs"
	prints "meshnode/node/logs"
	"meshnode/node/supervisor"
	"meshnode/store/spec"
)

func (c *localController) observeWorkers(scope api.Scope, slots []supervisor.Status) map[string]api.Observation {
	if !scope.Data {
		return nil
	}
	seen := make(map[string]api.Observation)
	for _, slot := range slots {
		app := c.cluster.State().Apps.Get(slot.App)
		if app.IsObserved() || evidence.ListensLate(app) {
			seen[slot.App] = c.observeWorker(app, slot)
		}
	}
	return seen
}

// observeWorker reports what an app's only worker holds open, listens on and has warned of.
func (c *localController) observeWorker(app spec.App, worker supervisor.Status) (seen api.Observation) {
	const searchTimeout = 500 * time.Millisecond
	var pids []int
	if worker.PID > 0 {
		pids = procfs.ListGroups([]int{worker.PID})[worker.PID]
	}
	for _, pid := range pids {
		for _, file := range procfs.ListWritableFiles(pid) {
			if evidence.IsDatabase(file.Path, file.IsLocked) {
				seen.Database = file.Path
			}
		}
	}
	ownPorts, err := procfs.Listening(pids)
	seen.HasNoPort = err == nil && len(ownPorts)+len(app.Listen)+len(app.Learned) == 0 && !app.Web.IsSite()
	for _, l := range c.plane.Listeners() { // a port is learned only after a while
		seen.HasNoPort = seen.HasNoPort && l.App != app.Name
	}
	ctx, cancel := context.WithTimeout(context.Background(), searchTimeout)
	defer cancel()
	query := prints.Query{Apps: []string{app.Name}, Lines: 1, Since: worker.StartedAt,
		Grep: regexp.MustCompile(regexp.QuoteMeta(evidence.SessionWarning))}
	_ = c.sup.Logs().Read(ctx, query, func(line prints.Line) error { // without the log, the other clues decide
		seen.WarnsOfSessions = seen.WarnsOfSessions || query.Grep.MatchString(line.Text)
		return nil
	})
	seen.DataFolder = c.opts.Workers.Data.FindEmptyDataFolder(app)
	return seen
}

// awaitsConclusion reports whether the leader is about to decide how many workers an app gets.
func awaitsConclusion(app spec.App, state *spec.Cluster, reports map[string]api.LocalStatus) bool {
	_, isDeploying := state.DeployingProject(app.ProjectName())
	for _, report := range reports {
		if report.Progress[app.Name].State == api.StateFailed {
			return false
		}
	}
	return app.IsObserved() && !app.Stopped && !isDeploying
}
