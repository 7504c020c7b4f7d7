package deployment

import (
	"fmt"
	"slices"
	"time"

	"meshnode/node/portable/api"
	"meshnode/store/fsm"
	"meshnode/store/spec"
)

const (
	// serverDownTimeout is how long the server of a running step may be down. Its node may only be restarting.
	serverDownTimeout = 10 * time.Second
	// untriedStepTimeout is how long an untried (never finished) step without `total: 1` may run before it counts as an ordinary app.
	untriedStepTimeout = time.Minute
)

const unknownOutcome = "it is unknown whether it has finished, so it is not started again"

// evaluateStep decides whether a step (an app that runs once during a deploy, like a migration) has finished or failed.
func evaluateStep(item spec.Item, app spec.App, v View, t *Tracker) verdict {
	run, running := app.Step.OpenRun()
	idleFor := t.trueFor("idle "+app.Name, !running, v.Now)
	switch {
	case app.Stopped:
		return failVerdict("", "it was stopped", nil)
	case running:
		return evaluateRun(item, app, run.Node, v, t)
	}
	reports, complete := currentReports(app, v)
	for _, r := range reports {
		p := r.Progress[app.Name]
		if p.Want == 0 || !app.IsStepDue(r.Member.Node) {
			continue
		}
		if complete = false; p.State == api.StateFailed && r.Deliveries[app.Name].Error != "" {
			return failVerdict(r.Member.Node, p.Error, nil)
		}
	}
	switch {
	case len(app.Step.Runs) > 0 && (complete || app.Placement.Total == 1):
		return verdict{action: fsm.Finish}
	case idleFor > readyTimeout:
		for _, r := range reports {
			if run := FindPreviousRun(app, *r); run != nil {
				return failVerdict(run.Node, run.Describe(app.Name), nil)
			}
		}
		return failVerdict("", fmt.Sprintf("no server has started it within %s", readyTimeout), nil)
	}
	return verdict{}
}

// FindPreviousRun returns the process of another release that keeps a step from starting on a server, or nil.
func FindPreviousRun(step spec.App, report api.LocalStatus) *api.Run {
	for _, w := range report.Workers {
		if w.App == step.Name && w.PID > 0 && w.Release != step.Release {
			return &api.Run{Node: report.Member.Node, Release: w.Release}
		}
	}
	return nil
}

// evaluateRun checks the step's progress on the server that runs it. An untried step that opens a port (Learned) or keeps running is
// demoted to an ordinary app. p.Want, p.Ended and p.Waits count the workers that are assigned, not running any more, and never started.
func evaluateRun(item spec.Item, app spec.App, node string, v View, t *Tracker) verdict {
	i := slices.IndexFunc(v.Servers, func(s Server) bool { return s.Name == node })
	if t.trueFor("lost "+app.Name, i < 0 || v.Servers[i].Down > 0, v.Now) > serverDownTimeout {
		return failVerdict(node, "its server was lost; "+unknownOutcome, nil)
	}
	if i < 0 || v.Servers[i].Report == nil || v.Servers[i].Report.Member.AppliedIndex < app.Modified {
		return verdict{}
	}
	report := v.Servers[i].Report
	p := report.Progress[app.Name]
	alive := slices.ContainsFunc(report.Workers, func(w api.WorkerStatus) bool { return w.App == app.Name && w.PID > 0 })
	elapsed := t.trueFor("run "+app.Name, alive, v.Now)
	switch {
	case alive &&
		item.Role == spec.RoleUntriedStep &&
		(len(app.Learned) > 0 || (!app.IsCertainStep() && elapsed > untriedStepTimeout)):
		return verdict{action: fsm.Demote}
	case alive:
		return verdict{}
	case p.Waits > 0 || p.Want == 0:
		return failVerdict(node, "it was interrupted; "+unknownOutcome, nil)
	case p.State == api.StateFailed:
		return failVerdict(node, p.Error, p.Tail)
	case p.State == api.StateDone && p.Ended >= p.Want:
		return verdict{action: fsm.EndRun, nodes: []string{node}}
	}
	return verdict{}
}
