package deployment

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"meshnode/node/portable/api"
	"meshnode/node/portable/evidence"
	"meshnode/node/workers/reconcile"
	"meshnode/store/fsm"
	"meshnode/store/spec"
)

// readyTimeout is how long an app outside a rollout may be neither ready nor failed.
const readyTimeout = 10 * time.Minute

// phase is the progress of an app that has neither finished nor failed.
type phase int

const (
	phaseWorking phase = iota
	phaseReady         // the workers are ready, but must stay up for a while
	phaseHeld          // the canary rollout is waiting for promotion
)

// verdict is the state of a running item (one app of a deployment), with the action to commit, if any.
type verdict struct {
	phase   phase
	action  fsm.Action
	nodes   []string
	failure spec.Failure
}

func failVerdict(node, reason string, tail []string) verdict {
	reason = cmp.Or(spec.Clip(reason, spec.MaxWhyBytes), "it does not run")
	return verdict{action: fsm.Fail, failure: spec.Failure{Node: node, Why: reason, Tail: spec.Tail(tail)}}
}

// needsSettling reports whether an ordinary app (no Role) replaces no serving workers, and so must stay up for d.Settle seconds.
func needsSettling(d spec.Deployment, item spec.Item) bool {
	return d.Settle > 0 && item.Role == "" && item.Condition != spec.Serving
}

func evaluateItem(d spec.Deployment, item spec.Item, v View, t *Tracker) verdict {
	app := v.Config.Apps.Get(item.App)
	switch {
	// A step is a run-once app, like a migration. An idle step gets a release but does not run.
	case item.Role == spec.RoleIdleStep:
		return verdict{action: fsm.Finish}
	case item.Role.RunsStep():
		return evaluateStep(item, app, v, t)
	case app.Rollout.Held():
		return verdict{phase: phaseHeld}
	case app.Rollout.Open():
		return verdict{}
	}
	reports, complete := currentReports(app, v)
	for _, r := range reports {
		p := r.Progress[app.Name]
		if p.State == api.StateFailed {
			return failVerdict(r.Member.Node, p.Error, p.Tail)
		}
		complete = complete && p.State == api.StateDone
	}
	complete = complete && isPlaced(app, v, reports)
	uptime := t.judgeUptime(d, app, reports, complete)
	if uptime.Crash != nil && needsSettling(d, item) {
		return failVerdict(uptime.Crash.Node, "its workers fail after they were ready: "+uptime.Crash.Reason, nil)
	}
	limit := readyTimeout
	if app.IsJobWithoutClients() { // it moves or stops only after its run
		limit += spec.JobWait
	}
	switch {
	case t.trueFor("app "+app.Name, !complete, v.Now) > limit:
		return failVerdict("", fmt.Sprintf("its workers are not ready after %s", limit), nil)
	case !complete:
		return verdict{}
	case needsSettling(d, item) && uptime.Remaining > 0:
		return verdict{phase: phaseReady}
	}
	return verdict{action: fsm.Finish}
}

// currentReports returns the reports that reflect the app's last change, sorted by server, and whether every server sent one. A server that
// has been down for longer than the grace period reconcile.Absence is not awaited.
func currentReports(app spec.App, v View) (reports []*api.LocalStatus, complete bool) {
	complete = true
	for _, s := range v.Servers {
		switch {
		case s.Report != nil && s.Report.Member.AppliedIndex >= app.Modified:
			reports = append(reports, s.Report)
		case s.Down <= reconcile.Absence:
			complete = false
		}
	}
	slices.SortFunc(reports, func(a, b *api.LocalStatus) int { return cmp.Compare(a.Member.Node, b.Member.Node) })
	return reports, complete
}

// isPlaced reports whether all Placement.Total workers have an allowed server. That server may be down only if the app is pinned to it.
func isPlaced(app spec.App, v View, reports []*api.LocalStatus) bool {
	placed := 0
	for node, workers := range app.Placed {
		i := slices.IndexFunc(v.Servers, func(s Server) bool { return s.Name == node })
		down := i < 0 || v.Servers[i].Down > 0
		if (down && app.Placement.Pinned) ||
			(!down && app.Placement.Allows(node, v.Servers[i].Zone, v.Servers[i].Tags)) {
			placed += workers
		}
	}
	if app.StartsAlone() && !app.Stopped {
		return placed == 1 || evidence.ChooseServer(app, v.Config, reports) == ""
	}
	return app.Stopped || placed == app.Placement.Total
}

// judgeUptime counts no crash from before the app was first ready, because the supervisor judges failed starts.
func (t *Tracker) judgeUptime(d spec.Deployment, app spec.App, reports []*api.LocalStatus, isReady bool) reconcile.UptimeVerdict {
	var workers []api.WorkerStatus
	var exits []api.Exit
	for _, r := range reports {
		workers = append(workers, r.Workers...)
		exits = append(exits, r.Exits...)
	}
	exits = slices.DeleteFunc(exits, func(exit api.Exit) bool { return exit.App != app.Name }) // keeps the baselines small
	baseline, wasReady := t.exits[app.Name]
	if !wasReady {
		baseline = exits
	}
	if isReady {
		if t.exits == nil {
			t.exits = make(map[string][]api.Exit)
		}
		t.exits[app.Name] = baseline
	}
	rule := reconcile.UptimeRule{App: app.Name, MinUptime: time.Duration(d.Settle * float64(time.Second)),
		Counted: reconcile.ReadyWorkers, Release: app.Release, Baseline: baseline}
	return reconcile.JudgeUptime(rule, workers, exits)
}
