package cli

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
func (r *report) follow(ctx context.Context, d api.Deployment, names []string) {
	for _, note := range d.Notes {
		r.console.say("warning: %s", note)
	}
	w := r.newWaiter()
	view := progressView{waiter: w, redraws: r.console.typed && r.console.colour && r.console.width > 0 && !r.json}
	var lost error
	if d.ID != 0 {
		ctx, end := w.begin(ctx)
		lost = until(ctx, api.Watch(ctx, r.client, api.OpDeployment, api.None{}, fmt.Sprint(d.ID)), func(now api.Deployment) bool {
			if d = now; !r.detach {
				view.show(d)
			}
			for _, item := range d.Apps {
				if item.Live != nil { // promote and rollback name no goals: the first that is seen has to last
					r.goals[item.App] = cmp.Or(r.goals[item.App], item.Live.Goal)
				}
			}
			begun := slices.ContainsFunc(d.Apps, func(a api.DeploymentItem) bool { return a.Index != 0 })
			return d.State != string(spec.Running) || r.detach && begun
		})
		end()
		view.erase()
	}
	for _, item := range d.Apps {
		if !slices.Contains(names, item.App) {
			names = append(names, item.App)
		}
	}
	for _, name := range names {
		o, err := r.outcomeOf(ctx, d, name, lost)
		r.add(ctx, o, err)
	}
}

// outcomeOf is what a deployment has made of one app. lost says why the command does not know the deployment's end.
func (r *report) outcomeOf(ctx context.Context, d api.Deployment, name string, lost error) (outcome, error) {
	i := slices.IndexFunc(d.Apps, func(a api.DeploymentItem) bool { return a.App == name })
	if i < 0 && lost == nil {
		return r.await(ctx, name, api.Change{Release: r.change.before[name].Release}, errUnchanged)
	} else if i < 0 {
		return outcome{App: name, Outcome: outcomeUnchanged, Release: r.change.before[name].Release}, nil
	}
	item := d.Apps[i]
	o := outcome{App: name, Index: cmp.Or(item.Index, d.ID), Release: item.Release, Outcome: outcomeFailed}
	why := strings.TrimPrefix(item.Node+": "+item.Why, ": ")
	switch state := spec.Outcome(item.State); {
	case lost != nil && item.Step && state == spec.Done:
		o.Outcome, o.stepOver = outcomeDone, true
		return o, nil
	case lost != nil:
		return o, givenUp(name, lost)
	case !state.Final() && d.State == api.DeploymentHeld:
		if o.Outcome = outcomeHeld; item.Live != nil {
			o.Nodes = item.Live.Nodes
		}
		return o, nil
	case !state.Final():
		o.Outcome = outcomeOpen
		return o, nil
	case state == spec.Done:
		return r.confirmDone(ctx, o)
	case state == spec.RolledBack:
		return r.confirmBack(ctx, o, item, why)
	case r.change.undoes && item.Why == api.TakenBack && (state == spec.Skipped || item.Step):
		o.Outcome = outcomeUnchanged
		return o, nil
	case r.change.undoes && item.Why == api.TakenBack:
		return o, fmt.Errorf("%s: keeps release %d, because it did not run before this deploy; see: meshnode releases %s", name,
			item.Release, api.Word(name))
	case state == spec.Skipped:
		o.Outcome = outcomeRefused
		return o, fmt.Errorf("%s: left as it is, because %s", name, strings.Replace(why, api.TakenBack, "the deploy was "+api.TakenBack, 1))
	}
	if p, err := api.Ask(ctx, r.client, api.OpProgress, api.ProgressQuery{Release: item.Release}, name); err == nil {
		o.Nodes = p.Nodes
	}
	r.showTail(o.App, &api.Refusal{Node: item.Node, Tail: item.Tail})
	return o, fmt.Errorf("%s: does not run (%s); look with: meshnode logs %s", name, why, api.Word(name))
}

// confirmDone adds what the servers say now to an app that the leader has finished.
func (r *report) confirmDone(ctx context.Context, o outcome) (outcome, error) {
	o, err := (&waiter{r: r, quiet: true}).finish(ctx, o)
	if err == nil {
		err = unreachable(ctx, r.console, r.client, &o, true)
	}
	return o, err
}

// confirmBack waits until the servers run an app's former version again.
func (r *report) confirmBack(ctx context.Context, o outcome, item api.DeploymentItem, why string) (outcome, error) {
	delete(r.goals, o.App) // a new app goes back by being deleted
	o, err := (&waiter{r: r, quiet: true}).watch(ctx, o)
	if err != nil {
		return o, err
	}
	o, err = judge(o)
	switch undone := r.change.undoes && item.Why == api.TakenBack; {
	case undone && o.Refused != nil:
		o.Release, o.Refused = o.Refused.Kept, nil
		return judge(o)
	case undone:
		o.Outcome = outcomeUnchanged
		return o, err
	case o.Refused == nil:
		r.showTail(o.App, &api.Refusal{Node: item.Node, Tail: item.Tail})
		o.Outcome, err = outcomeRolledBack, errors.New(o.App+": is as before the deployment ("+why+")")
	}
	if item.Step && item.Node == "" {
		r.console.say("warning: what %s has done is not undone, and a run that has begun goes on to its end", o.App)
	}
	return o, err
}
