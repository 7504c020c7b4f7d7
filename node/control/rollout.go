package control

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

// describeRollout returns the progress of a server-by-server rollout, or nil if none is open. A held rollout is awaiting promotion.
func describeRollout(app spec.App, reports map[string]api.LocalStatus) *api.Rollout {
	if !app.Rollout.Open() {
		return nil
	}
	out := &api.Rollout{Stable: app.Rollout.Stable, Nodes: len(reports), Held: app.Rollout.Held()}
	for i, name := range app.Rollout.Nodes {
		report, ok := reports[name]
		switch done := ok && report.Member.AppliedIndex >= app.Modified && report.Progress[app.Name].State == api.StateDone; {
		case done:
			out.Done++
		case i == len(app.Rollout.Nodes)-1:
			out.Node = name
		}
	}
	return out
}

// describeRefusal returns why a past release was refused (failed or canceled), or nil. kept is the release that serves instead.
func describeRefusal(p spec.Past, kept uint64) *api.Refusal {
	if p.Refused == "" {
		return nil
	}
	return &api.Refusal{Release: p.App.Release, Kept: kept, Node: p.Node, Reason: p.Refused, Tail: slices.Concat([]string{}, p.Tail),
		IsJob: p.App.IsJobWithoutClients() && p.Node != ""}
}

func rolloutInProgressError(app spec.App) error {
	arg := api.ShellQuote(app.Name)
	if app.Rollout.Held() {
		return api.Errorf(api.CodeConflict,
			fmt.Sprintf("finish it: meshnode promote %s; or cancel it: meshnode rollback %s", arg, arg),
			"release %d of %s runs on %s, and waits to be promoted", app.Release, app.Name, strings.Join(app.Rollout.Nodes, ", "))
	}
	position := "no node has it yet"
	if k := len(app.Rollout.Nodes); k > 0 {
		position = app.Rollout.Nodes[k-1] + " is updating"
	}
	return api.Errorf(api.CodeConflict, "wait for it to finish, or cancel it: meshnode rollback "+arg,
		"release %d of %s is still being rolled out, %s", app.Release, app.Name, position)
}

// isServing reports whether the app is working on any reachable node, so that a failing new release has a fallback.
func (c *appController) isServing(ctx context.Context, app string) bool {
	scope := api.Brief(app)
	return isServingOn(c.view.self.buildStatus(scope), app) ||
		slices.ContainsFunc(slices.Collect(maps.Values(c.view.gather(ctx, scope))), func(report api.LocalStatus) bool {
			return isServingOn(report, app)
		})
}

// isServingOn reports whether the app has a ready or standby worker on a node, or a finished run, as a scheduled job has between runs.
func isServingOn(report api.LocalStatus, app string) bool {
	return report.Progress[app].Ended > 0 || slices.ContainsFunc(report.Workers, func(w api.WorkerStatus) bool {
		return w.App == app && (w.Status == api.WorkerReady || w.Status == api.WorkerStandby)
	})
}
