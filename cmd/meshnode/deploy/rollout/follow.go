package rollout

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"meshnode/cmd/meshnode/deploy/planning"
	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

// followDeployment watches d until it ends or pauses as a canary (held), then records each app's outcome, in the order of names.
func (r *Runner) followDeployment(ctx context.Context, d api.Deployment, names []string) {
	for _, note := range d.Notes {
		r.notef("warning: %s", note)
	}
	w := &watcher{Runner: r}
	var watchErr error
	if d.ID != 0 {
		ctx, stop := w.startTimer(ctx)
		watchErr = WatchUntil(ctx, api.Watch(ctx, r.Client, api.OpDeployment, api.None{}, fmt.Sprint(d.ID)), func(cur api.Deployment) bool {
			if d = cur; !r.Detach {
				w.reportDeployment(d)
			}
			for _, item := range d.Apps {
				if item.Live != nil { // in progress; without a requested goal (started, stopped, deleted), expect the first one seen
					r.setGoal(item.App, cmp.Or(r.goals[item.App], item.Live.Goal))
				}
			}
			begun := slices.ContainsFunc(d.Apps, func(a api.DeploymentItem) bool { return a.Index != 0 })
			return d.State != string(spec.Running) || (r.Detach && begun)
		})
		stop()
	}
	for _, item := range d.Apps {
		if !slices.Contains(names, item.App) {
			names = append(names, item.App)
		}
	}
	for _, name := range names {
		r.recordOutcome(r.resolveOutcome(ctx, d, name, watchErr))
	}
}

// reportDeployment passes d to the Observer, and restarts the timeout whenever an app reaches a new state.
func (w *watcher) reportDeployment(d api.Deployment) {
	for _, item := range d.Apps {
		if item.Live != nil {
			w.reportFiles(*item.Live)
		}
		if run := item.WaitsFor; run != nil && w.shown["run of "+item.App] == "" {
			w.shown["run of "+item.App] = run.Node
			w.notef("%s waits: %s", item.App, run.Describe(item.App))
		}
		if key := item.App + "\n" + item.State; w.shown[key] == "" {
			w.shown[key] = item.State
			w.resetTimer()
		}
	}
	w.Observer.Deployment(d)
}

// resolveOutcome returns one app's outcome in d. A step is a run-once app. watchErr is set if the watch ended before the deployment.
func (r *Runner) resolveOutcome(ctx context.Context, d api.Deployment, name string, watchErr error) (Outcome, error) {
	i := slices.IndexFunc(d.Apps, func(a api.DeploymentItem) bool { return a.App == name })
	if i < 0 && watchErr == nil {
		return r.awaitChange(ctx, name, api.Change{Release: r.before[name].Release}, planning.ErrUnchanged)
	} else if i < 0 {
		return Outcome{App: name, Outcome: Unchanged, Release: r.before[name].Release}, nil
	}
	item := d.Apps[i]
	o := Outcome{App: name, Index: cmp.Or(item.Index, d.ID), Release: item.Release, Outcome: Failed}
	reason := strings.TrimPrefix(item.Node+": "+item.Why, ": ")
	switch state := spec.Outcome(item.State); {
	case watchErr != nil && item.Step && state == spec.Done:
		o.Outcome, o.stepDone = Done, true
		return o, nil
	case watchErr != nil && item.WaitsFor != nil:
		return o, fmt.Errorf("%s: %w, and it has not begun: %s", name, watchErr, item.WaitsFor.Describe(name))
	case watchErr != nil && item.Step && state == spec.Running:
		return o, fmt.Errorf("%w; to end its run: meshnode stop %s; if it should keep running, remove autorestart: false",
			wrapWaitError(name, watchErr), api.ShellQuote(name))
	case watchErr != nil:
		return o, wrapWaitError(name, watchErr)
	case !state.IsFinal() && d.State == api.DeploymentHeld:
		if o.Outcome = Held; item.Live != nil {
			o.Nodes = item.Live.Nodes
		}
		return o, nil
	case !state.IsFinal():
		o.Outcome = Pending
		return o, nil
	case state == spec.Done:
		return r.confirmDone(ctx, o)
	case state == spec.RolledBack:
		return r.confirmRollback(ctx, o, item, reason)
	case r.operation.IsRollback &&
		api.IsCancelled(item.Why) &&
		(state == spec.Skipped || item.Step):
		o.Outcome = Unchanged
		return o, nil
	case r.operation.IsRollback && api.IsCancelled(item.Why):
		return o, fmt.Errorf("%s: keeps release %d, because it did not run before this deploy; see: meshnode releases %s", name,
			item.Release, api.ShellQuote(name))
	case state == spec.Skipped:
		o.Outcome = Refused
		if api.IsCancelled(reason) {
			reason = "the deploy was " + reason
		}
		return o, fmt.Errorf("%s: left as it is, because %s", name, reason)
	}
	if p, err := api.Ask(ctx, r.Client, api.OpProgress, api.ProgressQuery{Release: item.Release}, name); err == nil {
		o.Nodes = p.Nodes
	}
	r.reportLogTail(o.App, &api.Refusal{Node: item.Node, Tail: item.Tail})
	return o, fmt.Errorf("%s: does not run (%s); look with: meshnode logs %s", name, reason, api.ShellQuote(name))
}

func (r *Runner) confirmDone(ctx context.Context, o Outcome) (Outcome, error) {
	o, err := (&watcher{Runner: r, quiet: true}).awaitOutcome(ctx, o)
	if err == nil {
		err = r.checkReachable(ctx, &o, true)
	}
	return o, err
}

// confirmRollback waits until the servers run the app's previous version again.
func (r *Runner) confirmRollback(ctx context.Context, o Outcome, item api.DeploymentItem, reason string) (Outcome, error) {
	delete(r.goals, o.App) // rolling back a new app deletes it
	o, err := (&watcher{Runner: r, quiet: true}).awaitNodes(ctx, o)
	if err != nil {
		return o, err
	}
	if item.Step && item.Node == "" && !r.IsPreview {
		r.notef("warning: what %s has done is not undone, and a run in progress continues; to end it: meshnode stop %s",
			o.App, api.ShellQuote(o.App))
	}
	o, err = outcomeFromNodes(o)
	switch undone := r.operation.IsRollback && api.IsCancelled(item.Why); {
	case undone && o.Refused != nil:
		o.Release, o.Refused = o.Refused.Kept, nil
		return outcomeFromNodes(o)
	case undone:
		o.Outcome = Unchanged
		return o, err
	case o.Refused == nil:
		r.reportLogTail(o.App, &api.Refusal{Node: item.Node, Tail: item.Tail})
		o.Outcome, err = RolledBack, errors.New(o.App+": is as before the deployment ("+reason+")")
	}
	return o, err
}
