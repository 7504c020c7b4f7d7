package control

import (
	"cmp"
	"context"
	"maps"
	"regexp"
	"slices"
	"time"

	"meshnode/node/host/processes/procfs"
	"meshnode/node/portable/api"
	"meshnode/node/portable/api/findings"
	"meshnode/node/portable/evidence"
	"meshnode/node/workers/admission"
	"meshnode/node/workers/appdata"
	prints "meshnode/node/workers/logs"
	"meshnode/node/workers/supervisor"
	"meshnode/store/spec"
)

// observeWorkers reports on the deployed apps. The costly part is only for those whose first worker the leader wants to see.
func (c *localController) observeWorkers(scope api.Scope, slots []supervisor.Status) map[string]api.Observation {
	if scope.Brief && !scope.Data {
		return nil
	}
	state, all := c.cluster.State(), make(map[string]api.Observation)
	for _, slot := range slots {
		app := state.Apps.Get(slot.App)
		switch {
		case scope.Data && (app.IsObserved() || evidence.ListensLate(app)):
			all[slot.App] = c.inspectWorker(app, slot)
		case !scope.Brief && evidence.Applies(app) && slot.State == supervisor.StateReady:
			all[slot.App] = all[slot.App].Add(c.readReport(app, slot))
		}
	}
	for name, seen := range all {
		app := state.Apps.Get(name)
		paths := c.workers.Data.OwnData()[app.Bundle.Project]
		if seen.DataFolder != "" {
			paths = append(slices.Clone(paths), seen.DataFolder)
		}
		seen.Files = c.workers.Data.ClassifyData(app, paths)
		all[name] = seen
	}
	return all
}

// readReport returns what a worker has said of itself, and whether it has had streams.
func (c *localController) readReport(app spec.App, worker supervisor.Status) (seen api.Observation) {
	const connectTime, longestWait = 1500 * time.Millisecond, time.Minute
	picker := c.plane.Balancer.Lookup(app.Name)
	seen.HasStreams = picker != nil && picker.HasSubscribers(worker.Worker, time.Now())
	facts, mayReport := c.sup.ReadFacts(app.Name, worker.Slot)
	seen.LacksPreload = !mayReport && worker.State == supervisor.StateReady
	seen.HasTimer = facts.HasTimer
	if facts.At.Sub(worker.StartedAt) < connectTime { // it may not have reached its broker yet
		seen.IsEarly = mayReport && time.Since(worker.StartedAt) < longestWait && evidence.AwaitsReport(app.Scaling.Clues)
		return seen
	}
	return admission.AddFacts(seen, facts)
}

// inspectWorker adds to the report of an app's only worker what it holds open, listens on and has warned of.
func (c *localController) inspectWorker(app spec.App, worker supervisor.Status) api.Observation {
	const searchTimeout = 500 * time.Millisecond
	seen, pids := c.readReport(app, worker), listProcesses(worker)
	seen.Database, seen.SharesDatabase = admission.FindOpenDatabase(pids)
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
	seen.DataFolder, seen.NamedData = c.workers.Data.FindEmptyDataFolder(app), appdata.FindNamedData(app)
	return seen
}

func listProcesses(worker supervisor.Status) []int {
	if worker.PID <= 0 {
		return nil
	}
	return procfs.ListGroups([]int{worker.PID})[worker.PID]
}

// hasDataElsewhere reports whether an app keeps data outside the folders that this server scans. The kernel counts a process's writes, but
// does not say where they went.
func (c *appController) hasDataElsewhere(app spec.App) bool {
	return appdata.FindNamedData(app) != "" || slices.ContainsFunc(c.sup.StatusOf(app.Name), func(worker supervisor.Status) bool {
		if worker.PID <= 0 {
			return false
		}
		pids := procfs.ListTree(worker.PID)
		name, _ := admission.FindOpenDatabase(pids)
		return name != "" || c.hasWritten(app, worker, pids)
	})
}

// reviewScaling reports the apps whose workers contradict how they are scaled.
func reviewScaling(state *spec.Cluster, reports map[string]api.LocalStatus) (out []api.Warning) {
	running, projects := make(map[string]evidence.Running), make(map[string][]spec.App)
	for _, report := range reports {
		for name, seen := range report.Observed {
			now := running[name]
			now.Seen, now.Workers, now.Servers = now.Seen.Add(seen), now.Workers+report.Progress[name].Want, now.Servers+1
			running[name] = now
		}
	}
	for _, app := range state.Apps.All() {
		projects[app.ProjectName()] = append(projects[app.ProjectName()], app)
	}
	for _, name := range slices.Sorted(maps.Keys(running)) {
		app, now := state.Apps.Get(name), running[name]
		now.Data, now.Project = slices.Sorted(maps.Keys(now.Seen.Files)), projects[app.ProjectName()]
		m, isCertain := evidence.Review(app, now)
		m = cmp.Or(m, evidence.DescribeHold(app, len(now.Project) > 1))
		switch {
		case m.What == "", app.Rollout.Open():
		case isCertain:
			out = append(out, findings.SplitState.New(findings.App(name), m.What, m.JoinAdvice()))
		default:
			out = append(out, findings.KeepsState.New(findings.App(name), m.What, m.JoinAdvice()))
		}
	}
	return out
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
