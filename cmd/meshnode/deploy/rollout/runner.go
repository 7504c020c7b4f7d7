package rollout

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"meshnode/cmd/meshnode/deploy/planning"
	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

// Observer receives a Runner's progress and results.
type Observer interface {
	// Note receives a progress line or a warning.
	Note(text string)
	// Deployment receives each new state of the deployment being watched.
	Deployment(d api.Deployment)
	// Outcome receives one app's result and its error, if any. Returning an error stops the run.
	Outcome(o Outcome, failure error) error
}

// Limits holds a Runner's timeouts and concurrency limit.
type Limits struct {
	Detach      bool          // do not wait for results
	Wait        time.Duration // timeout per app
	MinWait     time.Duration // lower bound on Wait, to leave time for one response
	Settle      time.Duration // how long new workers must stay up if they replace no others
	SettleGiven bool          // Settle is explicit: if it exceeds Wait, fail instead of capping it
	Parallel    int           // how many apps of a deployment change at a time
}

// Runner applies changes to apps and waits for their outcomes.
type Runner struct {
	Client   *api.Client
	Observer Observer
	Limits
	// WarnedOfOwnPort holds the apps already warned about a port that bypasses their site's access rules.
	WarnedOfOwnPort map[string]bool
	// IsPreview leaves out advice that a certificate for previews may not follow.
	IsPreview bool

	operation   Operation
	before      api.Apps          // the versions that the plan is based on
	goals       map[string]string // requested state by app: started, stopped or deleted
	grace       time.Duration     // added to Wait, to cover the Settle time of a deployment
	outcomes    []Outcome
	observerErr error // stops the run
}

// Operation is a change to one app that needs no plan, such as stop or scale.
type Operation struct {
	// Send submits the change to the node. It may return ErrUnchanged.
	Send func(ctx context.Context, client *api.Client, name string) (api.Change, error)
	// AnyRelease accepts whichever release each node is allowed to run, without waiting for an ongoing rollout.
	AnyRelease bool
	// IsRollback makes a rolled-back app count as a success.
	IsRollback bool
}

// Outcomes returns the results so far, and the Observer's error if it stopped the run.
func (r *Runner) Outcomes() ([]Outcome, error) {
	return append([]Outcome{}, r.outcomes...), r.observerErr
}

// Succeeded reports whether all outcomes so far are successful.
func (r *Runner) Succeeded() bool {
	return !slices.ContainsFunc(r.outcomes, func(o Outcome) bool { return !o.Succeeded() })
}

// Apply executes a plan.
func (r *Runner) Apply(ctx context.Context, p planning.Plan) {
	r.before = api.Apps{}
	for _, c := range p.Changes {
		r.before[c.App] = c.Before
	}
	if p.NeedsDeployment(r.Detach) {
		r.runDeployment(ctx, p)
	} else {
		r.ApplyEach(ctx, p.Names(), Operation{Send: p.SendSingleChange})
	}
}

// runDeployment has the leader execute p.
func (r *Runner) runDeployment(ctx context.Context, p planning.Plan) {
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
	parts := planning.SplitBySize(req.Apps)
	if len(parts) > 1 && req.Project != "" {
		r.notef("warning: too many apps for one deployment; they are split into %d deployments, which roll back separately", len(parts))
	}
	for _, part := range parts {
		req.Apps = part
		d, err := planning.SendWithRebase(ctx, r.Client, part, r.before, func() (api.Deployment, error) {
			return api.Ask(ctx, r.Client, api.OpDeploy, req)
		})
		if err != nil {
			r.failAll(ctx, spec.NamesOf(part), err)
			break
		}
		if r.followDeployment(ctx, d, spec.NamesOf(part)); (!r.Succeeded() && (p.Project != "" || p.HasStep())) ||
			ctx.Err() != nil {
			break
		}
	}
}

// ApplyEach applies op to each app in turn. It continues after a failure, so that the operator sees every error.
func (r *Runner) ApplyEach(ctx context.Context, names []string, op Operation) {
	r.operation = op
	for i, name := range names {
		if r.observerErr != nil || (i > 0 && ctx.Err() != nil) {
			return
		}
		if slices.ContainsFunc(r.outcomes, func(o Outcome) bool { return o.App == name }) { // already changed with its project
			continue
		}
		changed, err := op.Send(ctx, r.Client, name)
		if err == nil && changed.Deployment != 0 { // the first response adds the deployment's other apps
			r.followDeployment(ctx, api.Deployment{ID: changed.Deployment, Apps: []api.DeploymentItem{{App: name}}}, nil)
			continue
		}
		r.recordOutcome(r.awaitChange(ctx, name, changed, err))
	}
}

// CheckRunning reports whether an unchanged app is actually running. Only a failure is recorded as an outcome.
func (r *Runner) CheckRunning(ctx context.Context, app spec.App) bool {
	if r.observerErr != nil || ctx.Err() != nil {
		return false
	}
	o, err := r.awaitChange(ctx, app.Name, api.Change{Release: app.Release, Goal: api.GoalStarted}, planning.ErrUnchanged)
	if err != nil {
		r.recordOutcome(o, err)
	}
	return err == nil
}

func (r *Runner) recordOutcome(o Outcome, err error) {
	if err != nil {
		if o.Error = err.Error(); o.Succeeded() {
			o.Outcome = Failed
		}
	}
	if o.Nodes == nil {
		o.Nodes = []api.NodeProgress{}
	}
	if r.observerErr == nil {
		r.observerErr = r.Observer.Outcome(o, err)
	}
	r.outcomes = append(r.outcomes, o)
}

// failAll records err for all the named apps, but notifies the Observer only once.
func (r *Runner) failAll(ctx context.Context, names []string, err error) {
	o, err := r.awaitChange(ctx, names[0], api.Change{}, err)
	r.recordOutcome(o, err)
	for _, name := range names[1:] {
		r.outcomes = append(r.outcomes, Outcome{App: name, Outcome: o.Outcome, Error: err.Error(), Nodes: []api.NodeProgress{}})
	}
}

// awaitChange waits for the change in the node's response (changed, err). If no old workers serve (Alone), it also waits for Settle.
func (r *Runner) awaitChange(ctx context.Context, name string, changed api.Change, err error) (Outcome, error) {
	r.setGoal(name, cmp.Or(changed.Goal, r.goals[name]))
	o := Outcome{App: name, Outcome: Failed}
	switch {
	case errors.Is(err, planning.ErrUnchanged):
		o.Outcome, o.Release = Unchanged, changed.Release
		return r.checkUnchanged(ctx, o)
	case err != nil && ctx.Err() != nil:
		return o, fmt.Errorf("%s: interrupted, and it is not known whether the change was made; look with: meshnode describe %s",
			name, api.ShellQuote(name))
	case api.IsRefusal(err):
		o.Outcome = Refused
		return o, err
	case err != nil:
		return o, err
	}
	for _, note := range changed.Notes {
		r.notef("%s", note)
	}
	o.Index, o.Release = changed.Index, changed.Release
	if r.Detach {
		o.Outcome = Pending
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

// checkUnchanged fails if the app is not running, so that repeating a failed deploy does not succeed as "unchanged".
func (r *Runner) checkUnchanged(ctx context.Context, o Outcome) (Outcome, error) {
	if r.Detach {
		return o, nil
	}
	w, after := &watcher{Runner: r, strict: true}, o
	p, err := api.Ask(ctx, r.Client, api.OpProgress, api.ProgressQuery{Release: o.Release}, o.App) // on error, p.Done is false
	if after.Nodes = p.Nodes; (!p.Done && !p.Held) ||
		p.LacksWorkers() ||
		p.Contradicts(r.goals[o.App]) {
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

func (r *Runner) notef(format string, args ...any) { r.Observer.Note(fmt.Sprintf(format, args...)) }
