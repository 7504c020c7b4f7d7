package fsm

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"

	"meshnode/store/spec"
)

// Action is one transition of a deployment.
type Action string

// The actions.
const (
	// Begin gives a waiting app its new version. Proceed.Nodes get their turn at once.
	Begin Action = "begin"
	// Finish records that a running app works, or that a step has ended well everywhere.
	Finish Action = "finish"
	// Demote records that an untried step is an ordinary program, and finishes it.
	Demote Action = "demote"
	// EndRun records that a step has ended well on Proceed.Nodes.
	EndRun Action = "end-run"
	// Fail records that an app has failed, with all that follows from it.
	Fail Action = "fail"
	// Cancel ends a whole deployment as if it had failed.
	Cancel Action = "cancel"
	// Promote lets canaries and deferred apps go on.
	Promote Action = "promote"
)

// Proceed takes an open deployment one step on. It is an ErrConflict if the deployment or its app is in another state.
type Proceed struct {
	Deployment uint64       `json:"deployment"`
	Action     Action       `json:"action"`
	App        string       `json:"app,omitempty"`
	Nodes      []string     `json:"nodes,omitempty"`
	Failure    spec.Failure `json:"failure,omitzero"`
}

// Claim lets one process of a node start a step. It is an ErrConflict if that server may not run it now.
type Claim struct {
	App string `json:"app"`
	// Created is the identity of the app.
	Created uint64 `json:"created"`
	Release uint64 `json:"release"`
	Node    string `json:"node"`
	Token   string `json:"token"`
}

func (p *Proceed) validate() error {
	if !slices.Contains([]Action{Begin, Finish, Demote, EndRun, Fail, Cancel, Promote}, p.Action) || len(p.Nodes) > spec.MaxTurns {
		return fmt.Errorf("action: %q with %d servers", p.Action, len(p.Nodes))
	}
	if p.Action == Fail || p.Action == Cancel {
		return (&Refuse{App: "any", Why: p.Failure.Why, Tail: p.Failure.Tail}).validate()
	}
	return nil
}

func (c *Claim) validate() error {
	if c.Node == "" || c.Token == "" {
		return errors.New("node, token: missing")
	}
	return spec.ValidateName(c.App)
}

func claim(next *spec.Cluster, c *Claim) (*spec.App, error) {
	app := next.Apps.Named(c.App)
	if app.Created != c.Created || app.Release != c.Release || !app.MayClaimStep(c.Node) {
		return nil, fmt.Errorf("step %s: %w", c.App, ErrConflict)
	}
	app.Step.Runs = append(slices.Clone(app.Step.Runs), spec.StepRun{Node: c.Node, Token: c.Token})
	return store(next, app), nil
}

func proceed(next *spec.Cluster, p *Proceed) error {
	if seen, known := next.Deployment(p.Deployment); !known || !seen.Open() || !allows(seen, p) {
		return fmt.Errorf("deployment %d cannot %s %s: %w", p.Deployment, p.Action, p.App, ErrConflict)
	}
	d := editDeployment(next, p.Deployment)
	switch i := d.IndexOf(p.App); p.Action {
	case Begin:
		beginItem(next, d, i, p.Nodes)
	case Finish:
		d.Items[i].State = spec.Done
		editStep(next, d.Items[i], func(s *spec.Step) { s.State = spec.Done })
	case Demote:
		editStep(next, d.Items[i], func(s *spec.Step) { *s = spec.Step{} })
		d.Items[i].State, d.Items[i].Role = spec.Done, ""
	case EndRun:
		editStep(next, d.Items[i], func(s *spec.Step) {
			for k, run := range s.Runs {
				s.Runs[k].Ended = run.Ended || slices.Contains(p.Nodes, run.Node)
			}
		})
	case Fail:
		failItem(next, d, i, p.Failure)
	case Cancel:
		cancel(next, d, p.Failure)
	case Promote:
		promote(next, d)
	}
	closeIfFinal(next, d)
	return nil
}

// allows reports whether an action fits the state of an open deployment.
func allows(d spec.Deployment, p *Proceed) bool {
	i := d.IndexOf(p.App)
	switch {
	case p.Action == Cancel:
		return true
	case p.Action == Promote:
		return d.Hold > 0
	case i < 0:
		return false
	case p.Action == Begin:
		return d.Items[i].State == spec.Waiting
	case p.Action == Fail:
		return !d.Items[i].State.Final()
	}
	return d.Items[i].State == spec.Running
}

// editStep changes the step of an item that has begun, if the deployment runs one.
func editStep(next *spec.Cluster, item spec.Item, change func(*spec.Step)) {
	if app, exists := next.Apps.Lookup(item.App); exists && item.Role.Runs() && app.Release == item.Release {
		app.Step.Runs = slices.Clone(app.Step.Runs)
		change(&app.Step)
		store(next, app)
	}
}

func beginItem(next *spec.Cluster, d *spec.Deployment, i int, nodes []string) {
	item := &d.Items[i]
	old := next.Apps.Named(item.App)
	p := Put{App: *item.Want, PrevModified: Any, NewRelease: item.Renew, Serves: item.Condition == spec.Serving, Time: d.Time}
	if item.Before != nil {
		p.App = withOperatorChanges(p.App, *item.Before, old)
	}
	if item.Canary {
		p.Hold, p.Share = d.Hold, d.Share
	}
	changed, err := putUnchecked(next, &p)
	if err != nil {
		failItem(next, d, i, spec.Failure{Why: err.Error()})
		return
	}
	app := *changed
	if d.Project != "" {
		app.Project = d.Project
	}
	switch {
	case item.Role.Runs():
		app.Step, app.Rollout = spec.Step{State: spec.Running}, spec.Rollout{}
	case item.Role == spec.RoleIdleStep && item.Condition == spec.Broken: // it must still run before an app passes it
		app.Step, app.Rollout = spec.Step{State: spec.Failed, Why: cmp.Or(old.Step.Why, "it has not ended well yet")}, spec.Rollout{}
	case item.Role == spec.RoleIdleStep && app.Release != old.Release:
		app.Step, app.Rollout = spec.Step{State: spec.Skipped}, spec.Rollout{}
	case app.Rollout.Open():
		app.Rollout.Nodes = nodes
	}
	store(next, app)
	item.State, item.Release, item.Index = spec.Running, app.Release, next.Index
}

// withOperatorChanges returns target with what scale and stop have changed between base and now.
func withOperatorChanges(target, base, now spec.App) spec.App {
	if now.Workers != base.Workers {
		target.Workers = now.Workers
	}
	if now.Placement.Total != base.Placement.Total && target.Placement.Total > 0 {
		target.Placement.Total = now.Placement.Total
	}
	if now.Stopped != base.Stopped {
		target.Stopped = now.Stopped
	}
	return target
}

func promote(next *spec.Cluster, d *spec.Deployment) {
	d.Hold, d.Share = 0, 0
	for _, item := range d.Items {
		if app := next.Apps.Named(item.App); item.Canary && app.Rollout.Hold > 0 {
			app.Rollout.Hold, app.Rollout.Share = 0, 0
			store(next, app)
		}
	}
	editProject(next, d.Project, func(p *spec.Project) { p.Promoted = true })
}

// failItem records a failure. Either all apps go back, or only this one; no later app passes a step.
func failItem(next *spec.Cluster, d *spec.Deployment, i int, f spec.Failure) {
	item := &d.Items[i]
	begun := item.Index != 0
	if item.Failure = f; begun {
		editStep(next, *item, func(s *spec.Step) { s.State, s.Why = spec.Failed, f.Why })
	}
	because := spec.Failure{Why: item.App + " has failed"}
	switch {
	case d.Atomic() && isToBlame(*item):
		rollBackAll(next, d, because)
		return
	case !begun:
		item.State = spec.Skipped
	case item.Condition == spec.Serving && item.MakesRelease():
		rollBackItem(next, item)
	default:
		item.State = spec.Failed
	}
	if item.Role.Runs() {
		because.Why += ", which stands before it in the file"
		skipWaiting(d, because)
	}
}

func cancel(next *spec.Cluster, d *spec.Deployment, f spec.Failure) {
	if d.Atomic() {
		rollBackAll(next, d, f)
		return
	}
	skipWaiting(d, f)
	for i := range d.Items {
		if d.Items[i].State == spec.Running {
			failItem(next, d, i, f)
		}
	}
}

func skipWaiting(d *spec.Deployment, f spec.Failure) {
	for i := range d.Items {
		if item := &d.Items[i]; item.State == spec.Waiting {
			if item.State = spec.Skipped; item.Failure.Why == "" {
				item.Failure = f
			}
		}
	}
}

func rollBackAll(next *spec.Cluster, d *spec.Deployment, because spec.Failure) {
	skipWaiting(d, because)
	for i := range d.Items {
		if item := &d.Items[i]; item.State != spec.Skipped {
			if item.Failure.Why == "" {
				item.Failure = because
			}
			rollBackItem(next, item)
		}
	}
	d.State = spec.RolledBack
}

// rollBackItem restores an app under its former release number, so servers that never changed have nothing to do.
func rollBackItem(next *spec.Cluster, item *spec.Item) {
	item.State = spec.RolledBack
	now := next.Apps.Named(item.App)
	if item.Before == nil {
		dropNewApp(next, item, now)
		return
	}
	back := withOperatorChanges(*item.Before, *item.Want, now)
	back.Learned, back.Placed, back.Ran, back.Newest = now.Learned, now.Placed, now.Ran, max(now.Newest, now.Release)
	if item.Before.Placement.Pinned && moves(*item) { // its files are where it was
		back.Placed = item.Before.Placed
	}
	back.Order = back.Order.Lasting()
	if item.Role != "" && back.Step.IsZero() && back.LooksLikeStep() {
		back.Step.State = spec.Skipped
	}
	if now.Release != back.Release {
		if !now.Service.IsZero() && !now.Rollout.Open() && !now.Placement.Single() && !back.Stopped && item.Condition == spec.Serving {
			back.Rollout.Stable = now.Release // replicas must not restart together
		}
		now.Rollout = spec.Rollout{}
		next.History = maps.Clone(next.History)
		next.History[item.App] = slices.DeleteFunc(slices.Clone(next.History[item.App]), func(p spec.Past) bool {
			return p.App.Release == back.Release
		})
		file(next, spec.Past{App: now, Refused: item.Failure.Why, Node: item.Failure.Node, Tail: item.Failure.Tail}, back.Rollout.Stable)
	}
	store(next, back)
}

// dropNewApp deletes an app that the deployment has added. A step that has run, or still runs, stays: without its record it would be
// stopped in the middle, or run again.
func dropNewApp(next *spec.Cluster, item *spec.Item, now spec.App) {
	switch _, running := now.Step.OpenRun(); {
	case now.Step.State == spec.Done:
		item.State, item.Failure = spec.Done, spec.Failure{}
	case now.Step.State == spec.Running && running:
		item.State = spec.Failed
		editStep(next, *item, func(s *spec.Step) { s.State, s.Why = spec.Failed, item.Failure.Why })
	default:
		forget(next, item.App)
	}
}

// moves reports whether an item changes the placement of an app.
func moves(item spec.Item) bool {
	return !reflect.DeepEqual(item.Before.Placement, item.Want.Placement)
}

// isToBlame reports whether the deployment may have caused the failure of an item.
func isToBlame(item spec.Item) bool {
	switch {
	case item.Role.Runs() || item.Condition == "":
		return true
	case item.Condition == spec.Broken:
		return false
	}
	return item.MakesRelease() || moves(item)
}

// interrupt fails an app in the deployment that has locked it, and reports whether there is one.
func interrupt(next *spec.Cluster, app string, f spec.Failure, deleted bool) bool {
	open, locked := next.Deploying(app)
	if !locked {
		return false
	}
	d := editDeployment(next, open.ID)
	if deleted && d.Atomic() {
		rollBackAll(next, d, f)
	} else {
		failItem(next, d, d.IndexOf(app), f)
	}
	closeIfFinal(next, d)
	return true
}
