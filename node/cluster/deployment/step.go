package deployment

import (
	"fmt"
	"slices"
	"time"

	"meshnode/node/api"
	"meshnode/store/fsm"
	"meshnode/store/spec"
)

const (
	// lostAfter is how long the server of a running step may be down. Its node may only be restarting.
	lostAfter = 10 * time.Second
	// untriedFor is how long later apps wait for an untried step that runs on every server.
	untriedFor = time.Minute
)

const unknownEnd = "it is unknown whether it has finished, so it is not started again"

func judgeStep(item spec.Item, app spec.App, v View, m *Memory) verdict {
	run, running := app.Step.OpenRun()
	idle := m.held("idle "+app.Name, !running, v.Now)
	switch {
	case app.Stopped:
		return fail("", "it was stopped", nil)
	case running:
		return judgeRun(item, app, run.Node, v, m)
	}
	reports, complete := reportsOf(app, v)
	for _, r := range reports {
		p := r.Progress[app.Name]
		if p.Want == 0 || !app.StepIsDue(r.Member.Node) {
			continue
		}
		if complete = false; p.State == api.StateFailed && r.Deliveries[app.Name].Error != "" {
			return fail(r.Member.Node, p.Error, nil)
		}
	}
	switch {
	case len(app.Step.Runs) > 0 && (complete || app.Placement.Total == 1):
		return verdict{action: fsm.Finish}
	case idle > patience:
		for _, r := range reports {
			if run := FindFormerRun(app, *r); run != nil {
				return fail(run.Node, run.Describe(app.Name), nil)
			}
		}
		return fail("", fmt.Sprintf("no server has started it within %s", patience), nil)
	}
	return verdict{}
}

// FindFormerRun returns the process of another release that keeps a step from starting on a server, or nil.
func FindFormerRun(step spec.App, report api.LocalStatus) *api.Run {
	for _, w := range report.Workers {
		if w.App == step.Name && w.PID > 0 && w.Release != step.Release {
			return &api.Run{Node: report.Member.Node, Release: w.Release}
		}
	}
	return nil
}

// judgeRun looks at the server that has claimed the step.
func judgeRun(item spec.Item, app spec.App, node string, v View, m *Memory) verdict {
	i := slices.IndexFunc(v.Servers, func(s Server) bool { return s.Name == node })
	if m.held("lost "+app.Name, i < 0 || v.Servers[i].Down > 0, v.Now) > lostAfter {
		return fail(node, "its server was lost; "+unknownEnd, nil)
	}
	if i < 0 || v.Servers[i].Report == nil || v.Servers[i].Report.Member.AppliedIndex < app.Modified {
		return verdict{}
	}
	report := v.Servers[i].Report
	p := report.Progress[app.Name]
	alive := slices.ContainsFunc(report.Workers, func(w api.WorkerStatus) bool { return w.App == app.Name && w.PID > 0 })
	lasted := m.held("run "+app.Name, alive, v.Now)
	switch {
	case alive && item.Role == spec.RoleUntriedStep && (len(app.Learned) > 0 || app.Placement.Total != 1 && lasted > untriedFor):
		return verdict{action: fsm.Demote}
	case alive:
		return verdict{}
	case p.Waits > 0 || p.Want == 0:
		return fail(node, "it was interrupted; "+unknownEnd, nil)
	case p.State == api.StateFailed:
		return fail(node, p.Error, p.Tail)
	case p.State == api.StateDone && p.Ended >= p.Want:
		return verdict{action: fsm.EndRun, nodes: []string{node}}
	}
	return verdict{}
}
