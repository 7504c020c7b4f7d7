package rollout

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"meshnode/node/api"
	"meshnode/store/spec"
)

// follow shows a deployment until it is over or held, and reports on its apps. names are the apps of the request, in its order.
func (r *Runner) follow(ctx context.Context, d api.Deployment, names []string) {
	for _, note := range d.Notes {
		r.note("warning: %s", note)
	}
	w := &watcher{Runner: r}
	var lost error
	if d.ID != 0 {
		ctx, end := w.startTimer(ctx)
		lost = WatchUntil(ctx, api.Watch(ctx, r.Client, api.OpDeployment, api.None{}, fmt.Sprint(d.ID)), func(now api.Deployment) bool {
			if d = now; !r.Detach {
				w.noteDeployment(d)
			}
			for _, item := range d.Apps {
				if item.Live != nil { // promote and rollback name no goals: the first that is seen has to last
					r.setGoal(item.App, cmp.Or(r.goals[item.App], item.Live.Goal))
				}
			}
			begun := slices.ContainsFunc(d.Apps, func(a api.DeploymentItem) bool { return a.Index != 0 })
			return d.State != string(spec.Running) || r.Detach && begun
		})
		end()
	}
	for _, item := range d.Apps {
		if !slices.Contains(names, item.App) {
			names = append(names, item.App)
		}
	}
	for _, name := range names {
		r.record(r.outcomeOf(ctx, d, name, lost))
	}
}

// noteDeployment passes a state on, and gives the time limit anew to each app that has moved.
func (w *watcher) noteDeployment(d api.Deployment) {
	for _, item := range d.Apps {
		if item.Live != nil {
			w.noteFiles(*item.Live)
		}
		if run := item.WaitsFor; run != nil && w.shown["run of "+item.App] == "" {
			w.shown["run of "+item.App] = run.Node
			w.note("%s waits: %s", item.App, run.Describe(item.App))
		}
		if key := item.App + "\n" + item.State; w.shown[key] == "" {
			w.shown[key] = item.State
			w.resetTimer()
		}
	}
	w.Observer.Deployment(d)
}

// outcomeOf is what a deployment has made of one app. lost says why the command does not know the deployment's end.
func (r *Runner) outcomeOf(ctx context.Context, d api.Deployment, name string, lost error) (Outcome, error) {
	i := slices.IndexFunc(d.Apps, func(a api.DeploymentItem) bool { return a.App == name })
	if i < 0 && lost == nil {
		return r.awaitChange(ctx, name, api.Change{Release: r.before[name].Release}, ErrUnchanged)
	} else if i < 0 {
		return Outcome{App: name, Outcome: Unchanged, Release: r.before[name].Release}, nil
	}
	item := d.Apps[i]
	o := Outcome{App: name, Index: cmp.Or(item.Index, d.ID), Release: item.Release, Outcome: Failed}
	why := strings.TrimPrefix(item.Node+": "+item.Why, ": ")
	switch state := spec.Outcome(item.State); {
	case lost != nil && item.Step && state == spec.Done:
		o.Outcome, o.stepOver = Done, true
		return o, nil
	case lost != nil && item.WaitsFor != nil:
		return o, fmt.Errorf("%s: %w, and it has not begun: %s", name, lost, item.WaitsFor.Describe(name))
	case lost != nil && item.Step && state == spec.Running:
		return o, fmt.Errorf("%w; to end its run: meshnode stop %s", explainGivingUp(name, lost), api.Word(name))
	case lost != nil:
		return o, explainGivingUp(name, lost)
	case !state.Final() && d.State == api.DeploymentHeld:
		if o.Outcome = Held; item.Live != nil {
			o.Nodes = item.Live.Nodes
		}
		return o, nil
	case !state.Final():
		o.Outcome = Open
		return o, nil
	case state == spec.Done:
		return r.confirmDone(ctx, o)
	case state == spec.RolledBack:
		return r.confirmBack(ctx, o, item, why)
	case r.operation.Undoes && api.IsCancelled(item.Why) && (state == spec.Skipped || item.Step):
		o.Outcome = Unchanged
		return o, nil
	case r.operation.Undoes && api.IsCancelled(item.Why):
		return o, fmt.Errorf("%s: keeps release %d, because it did not run before this deploy; see: meshnode releases %s", name,
			item.Release, api.Word(name))
	case state == spec.Skipped:
		o.Outcome = Refused
		if api.IsCancelled(why) {
			why = "the deploy was " + why
		}
		return o, fmt.Errorf("%s: left as it is, because %s", name, why)
	}
	if p, err := api.Ask(ctx, r.Client, api.OpProgress, api.ProgressQuery{Release: item.Release}, name); err == nil {
		o.Nodes = p.Nodes
	}
	r.noteTail(o.App, &api.Refusal{Node: item.Node, Tail: item.Tail})
	return o, fmt.Errorf("%s: does not run (%s); look with: meshnode logs %s", name, why, api.Word(name))
}

// confirmDone adds what the servers say now to an app that the leader has finished.
func (r *Runner) confirmDone(ctx context.Context, o Outcome) (Outcome, error) {
	o, err := (&watcher{Runner: r, quiet: true}).awaitOutcome(ctx, o)
	if err == nil {
		err = r.checkReachable(ctx, &o, true)
	}
	return o, err
}

// confirmBack waits until the servers run an app's former version again.
func (r *Runner) confirmBack(ctx context.Context, o Outcome, item api.DeploymentItem, why string) (Outcome, error) {
	delete(r.goals, o.App) // a new app goes back by being deleted
	o, err := (&watcher{Runner: r, quiet: true}).awaitNodes(ctx, o)
	if err != nil {
		return o, err
	}
	if item.Step && item.Node == "" {
		r.note("warning: what %s has done is not undone, and a run that has begun goes on to its end; to end it: meshnode stop %s",
			o.App, api.Word(o.App))
	}
	o, err = judgeNodes(o)
	switch undone := r.operation.Undoes && api.IsCancelled(item.Why); {
	case undone && o.Refused != nil:
		o.Release, o.Refused = o.Refused.Kept, nil
		return judgeNodes(o)
	case undone:
		o.Outcome = Unchanged
		return o, err
	case o.Refused == nil:
		r.noteTail(o.App, &api.Refusal{Node: item.Node, Tail: item.Tail})
		o.Outcome, err = RolledBack, errors.New(o.App+": is as before the deployment ("+why+")")
	}
	return o, err
}
