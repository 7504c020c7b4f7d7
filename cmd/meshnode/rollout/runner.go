package rollout

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"meshnode/node/api"
	"meshnode/store/spec"
)

// Observer is told how a change goes.
type Observer interface {
	// Note takes a line of progress, or a warning.
	Note(text string)
	// Deployment takes each new state of a deployment that is followed.
	Deployment(d api.Deployment)
	// Outcome takes the result of one app, with the reason if it has failed. An error ends the run.
	Outcome(o Outcome, failure error) error
}

// Limits say how long and how far a Runner waits.
type Limits struct {
	Detach      bool          // it does not wait at all
	Wait        time.Duration // for each app
	MinWait     time.Duration // even the shortest Wait leaves time for one answer
	Settle      time.Duration // how long workers without predecessors must stay up
	SettleGiven bool          // a Settle above Wait fails; the default one is only shortened
	Parallel    int           // how many apps of a deployment change at a time
}

// Runner carries changes out, and waits for their outcomes.
type Runner struct {
	Client   *api.Client
	Observer Observer
	Limits
	// WarnedOfOwnPort holds the apps for which the command has given that warning already.
	WarnedOfOwnPort map[string]bool

	operation Operation
	before    api.Apps          // the apps as the plan has seen them
	goals     map[string]string // by app: what the command has asked for, as api.GoalOf names it
	grace     time.Duration     // what a wait may take beyond Wait
	outcomes  []Outcome
	stopped   error // from the Observer
}

// Operation is a change of one app that needs no plan, such as stop or scale.
type Operation struct {
	// Send asks the node for it. It may return ErrUnchanged.
	Send func(ctx context.Context, client *api.Client, name string) (api.Change, error)
	// AnyRelease says that it is done when the nodes run what they may, however far a rollout is.
	AnyRelease bool
	// Undoes says that an app which goes back is what the operator wants.
	Undoes bool
}

// ErrUnchanged says that there was nothing to do with an app.
var ErrUnchanged = errors.New("unchanged")

// Outcomes returns the results so far, and the error with which the Observer has ended the run.
func (r *Runner) Outcomes() ([]Outcome, error) { return append([]Outcome{}, r.outcomes...), r.stopped }

// Succeeded reports whether no app has failed or was refused so far.
func (r *Runner) Succeeded() bool {
	return !slices.ContainsFunc(r.outcomes, func(o Outcome) bool { return !o.Succeeded() })
}

// Apply carries a plan out.
func (r *Runner) Apply(ctx context.Context, p Plan) {
	r.before = api.Apps{}
	for _, c := range p.Changes {
		r.before[c.App] = c.Before
	}
	if !p.needsDeployment(r.Detach) || !r.deploy(ctx, p) {
		r.Each(ctx, p.Names(), Operation{Send: p.sendOne})
	}
}

// deploy has the leader carry a plan out. It returns false if a server is too old for that, and single requests will do.
func (r *Runner) deploy(ctx context.Context, p Plan) bool {
	req := p.Request()
	req.Parallel, req.Settle = r.Parallel, r.Settle.Seconds()
	if r.Detach {
		req.Settle = 0
	} else if !r.SettleGiven || r.Settle <= r.Wait {
		r.grace = min(r.Settle, r.Wait)
		req.Settle = r.grace.Seconds()
	}
	for _, app := range req.Apps {
		r.setGoal(app.Name, api.GoalOf(app))
	}
	parts := splitBySize(req.Apps)
	if len(parts) > 1 && req.Project != "" {
		r.note("warning: these are too many apps for one deployment, so they change in %d, which go back one by one", len(parts))
	}
	for i, part := range parts {
		req.Apps = part
		d, err := sendWithRebase(ctx, r.Client, part, r.before, func() (api.Deployment, error) {
			return api.Ask(ctx, r.Client, api.OpDeploy, req)
		})
		if api.IsOutdated(err) && i == 0 && p.worksOneByOne() {
			r.grace = 0
			return false
		} else if err != nil {
			r.refuseAll(ctx, spec.NamesOf(part), err)
			break
		}
		if r.follow(ctx, d, spec.NamesOf(part)); !r.Succeeded() && (p.Project != "" || p.hasStep()) || ctx.Err() != nil {
			break
		}
	}
	return true
}

// Each changes apps one by one. It goes on after a failure, because the operator wants to see all of them.
func (r *Runner) Each(ctx context.Context, names []string, op Operation) {
	r.operation = op
	for i, name := range names {
		if r.stopped != nil || i > 0 && ctx.Err() != nil {
			return
		}
		if slices.ContainsFunc(r.outcomes, func(o Outcome) bool { return o.App == name }) { // it has changed with its project
			continue
		}
		changed, err := op.Send(ctx, r.Client, name)
		if err == nil && changed.Deployment != 0 { // until the first answer, this is the only app that is known to be in it
			r.follow(ctx, api.Deployment{ID: changed.Deployment, Apps: []api.DeploymentItem{{App: name}}}, nil)
			continue
		}
		r.record(r.awaitChange(ctx, name, changed, err))
	}
}

// CheckRunning reports whether an app that needs no change really runs. Only a failure counts as an outcome.
func (r *Runner) CheckRunning(ctx context.Context, app spec.App) bool {
	if r.stopped != nil || ctx.Err() != nil {
		return false
	}
	o, err := r.awaitChange(ctx, app.Name, api.Change{Release: app.Release, Goal: api.GoalStarted}, ErrUnchanged)
	if err != nil {
		r.record(o, err)
	}
	return err == nil
}

func (r *Runner) record(o Outcome, err error) {
	if err != nil {
		if o.Error = err.Error(); o.Succeeded() {
			o.Outcome = Failed
		}
	}
	if o.Nodes == nil {
		o.Nodes = []api.NodeProgress{}
	}
	if r.stopped == nil {
		r.stopped = r.Observer.Outcome(o, err)
	}
	r.outcomes = append(r.outcomes, o)
}

// refuseAll reports one error for several apps.
func (r *Runner) refuseAll(ctx context.Context, names []string, err error) {
	if api.IsUnknownRoute(err) {
		err = api.Errorf(api.CodeOutdated, "upgrade it first", "the server that was asked runs an older version of meshnode, "+
			"which cannot change several apps as one unit")
	}
	o, err := r.awaitChange(ctx, names[0], api.Change{}, err)
	r.record(o, err)
	for _, name := range names[1:] {
		r.outcomes = append(r.outcomes, Outcome{App: name, Outcome: o.Outcome, Error: err.Error(), Nodes: []api.NodeProgress{}})
	}
}

// awaitChange waits for the end of one app's change, to which the node has answered with changed and err.
func (r *Runner) awaitChange(ctx context.Context, name string, changed api.Change, err error) (Outcome, error) {
	r.setGoal(name, cmp.Or(changed.Goal, r.goals[name]))
	o := Outcome{App: name, Outcome: Failed}
	switch {
	case errors.Is(err, ErrUnchanged):
		o.Outcome, o.Release = Unchanged, changed.Release
		return r.checkUnchanged(ctx, o)
	case err != nil && ctx.Err() != nil:
		return o, fmt.Errorf("%s: interrupted, and it is not known whether the change was made; look with: meshnode describe %s",
			name, api.Word(name))
	case api.IsRefusal(err):
		o.Outcome = Refused
		return o, err
	case err != nil:
		return o, err
	}
	o.Index, o.Release = changed.Index, changed.Release
	if r.Detach {
		o.Outcome = Open
		return o, nil
	}
	w := &watcher{Runner: r}
	if o, err = w.awaitOutcome(ctx, o); err == nil && changed.Alone {
		o, err = w.awaitSettled(ctx, o)
	}
	if err == nil {
		err = r.checkReachable(ctx, &o, !r.operation.AnyRelease)
	}
	return o, err
}

// checkUnchanged fails for an app that does not run: a repeated deploy must not succeed because the first one has failed.
func (r *Runner) checkUnchanged(ctx context.Context, o Outcome) (Outcome, error) {
	if r.Detach {
		return o, nil
	}
	w, after := &watcher{Runner: r, strict: true}, o
	p, err := api.Ask(ctx, r.Client, api.OpProgress, api.ProgressQuery{Release: o.Release}, o.App) // without an answer it is not done
	if after.Nodes = p.Nodes; !p.Done && !p.Held || p.LacksWorkers() || p.Contradicts(r.goals[o.App]) {
		after, err = w.awaitOutcome(ctx, after)
	}
	if err == nil {
		after, err = w.awaitSettled(ctx, after)
	}
	if err != nil {
		return after, err
	}
	return o, nil
}

func (r *Runner) setGoal(app, goal string) {
	if r.goals == nil {
		r.goals = make(map[string]string)
	}
	r.goals[app] = goal
}

func (r *Runner) note(format string, args ...any) { r.Observer.Note(fmt.Sprintf(format, args...)) }
