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

// Action is a state transition of a deployment.
type Action string

// Actions of a Proceed command. A step is an app that runs once during the deployment, such as a migration.
const (
	// Begin gives a waiting app its new version. Its rollout starts immediately on Proceed.Nodes.
	Begin Action = "begin"
	// Finish records that a running app works, or that a step has succeeded on all servers.
	Finish Action = "finish"
	// Demote records that an app configured like a step kept running instead of exiting. It becomes an ordinary app.
	Demote Action = "demote"
	// EndRun records that a step has succeeded on Proceed.Nodes.
	EndRun Action = "end-run"
	// Fail records that an app has failed, and rolls back or skips apps as needed.
	Fail Action = "fail"
	// Cancel ends a whole deployment as if it had failed.
	Cancel Action = "cancel"
	// Promote releases a canary to all servers, and lets the apps that waited for it begin.
	Promote Action = "promote"
)

// Proceed is the command that applies an Action to an open deployment. It fails with ErrConflict if the current state does not allow that.
type Proceed struct {
	Deployment uint64       `json:"deployment"`
	Action     Action       `json:"action"`
	App        string       `json:"app,omitempty"`
	Nodes      []string     `json:"nodes,omitempty"`
	Failure    spec.Failure `json:"failure,omitzero"`
}

// Claim is the command by which one node process reserves the run of a step. It fails with ErrConflict if the server may not run it.
type Claim struct {
	App string `json:"app"`
	// Created is the Raft index of the app's creation, which distinguishes it from a deleted app of the same name.
	Created uint64 `json:"created"`
	Release uint64 `json:"release"`
	Node    string `json:"node"`
	Token   string `json:"token"` // identifies the node process
}

// validate limits Nodes to the size of a rollout (MaxTurns). It reuses the Refuse command's checks for the failure text.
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

func applyClaim(next *spec.Cluster, c *Claim) (*spec.App, error) {
	app := next.Apps.Get(c.App)
	if app.Created != c.Created || app.Release != c.Release || !app.MayClaimStep(c.Node) {
		return nil, fmt.Errorf("step %s: %w", c.App, ErrConflict)
	}
	app.Step.Runs = append(slices.Clone(app.Step.Runs), spec.StepRun{Node: c.Node, Token: c.Token})
	return store(next, app), nil
}

func applyProceed(next *spec.Cluster, p *Proceed) error {
	if existing, known := next.Deployment(p.Deployment); !known || !existing.IsOpen() || !isActionAllowed(existing, p) {
		return fmt.Errorf("deployment %d cannot %s %s: %w", p.Deployment, p.Action, p.App, ErrConflict)
	}
	d := editDeployment(next, p.Deployment)
	switch i := d.IndexOf(p.App); p.Action {
	case Begin:
		beginItem(next, d, i, p.Nodes)
	case Finish:
		d.Items[i].State = spec.Done
		editStepIfBegun(next, d.Items[i], func(s *spec.Step) { s.State = spec.Done })
	case Demote:
		editStepIfBegun(next, d.Items[i], func(s *spec.Step) { *s = spec.Step{} })
		d.Items[i].State, d.Items[i].Role = spec.Done, ""
	case EndRun:
		editStepIfBegun(next, d.Items[i], func(s *spec.Step) {
			for k, run := range s.Runs {
				s.Runs[k].Ended = run.Ended || slices.Contains(p.Nodes, run.Node)
			}
		})
	case Fail:
		failItem(next, d, i, p.Failure)
	case Cancel:
		cancelDeployment(next, d, p.Failure)
	case Promote:
		promoteCanaries(next, d)
	}
	closeIfFinal(next, d)
	return nil
}

func isActionAllowed(d spec.Deployment, p *Proceed) bool {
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
		return !d.Items[i].State.IsFinal()
	}
	return d.Items[i].State == spec.Running
}

func editStepIfBegun(next *spec.Cluster, item spec.Item, change func(*spec.Step)) {
	if app, exists := next.Apps.Lookup(item.App); exists && item.Role.RunsStep() && app.Release == item.Release {
		app.Step.Runs = slices.Clone(app.Step.Runs)
		change(&app.Step)
		store(next, app)
	}
}

func beginItem(next *spec.Cluster, d *spec.Deployment, i int, nodes []string) {
	item := &d.Items[i]
	old := next.Apps.Get(item.App)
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
	case item.Role.RunsStep():
		app.Step, app.Rollout = spec.Step{State: spec.Running}, spec.Rollout{}
	case item.Role == spec.RoleIdleStep && item.Condition == spec.Broken: // not run this time, so its earlier failure stands
		app.Step, app.Rollout = spec.Step{State: spec.Failed, Why: cmp.Or(old.Step.Why, "it has not ended well yet")}, spec.Rollout{}
	case item.Role == spec.RoleIdleStep && app.Release != old.Release:
		app.Step, app.Rollout = spec.Step{State: spec.Skipped}, spec.Rollout{}
	case app.Rollout.Open():
		app.Rollout.Nodes = nodes
	}
	store(next, app)
	item.State, item.Release, item.Index = spec.Running, app.Release, next.Index
}

// withOperatorChanges returns target with the changes that scale and stop commands made between base and cur.
func withOperatorChanges(target, base, cur spec.App) spec.App {
	if cur.Workers != base.Workers {
		target.Workers = cur.Workers
	}
	if cur.Placement.Total != base.Placement.Total && target.Placement.Total > 0 {
		target.Placement.Total = cur.Placement.Total
	}
	if cur.Stopped != base.Stopped {
		target.Stopped = cur.Stopped
	}
	return target
}

// promoteCanaries lifts the canary limits on servers (Hold) and on the percentage of traffic (Share).
func promoteCanaries(next *spec.Cluster, d *spec.Deployment) {
	d.Hold, d.Share = 0, 0
	for _, item := range d.Items {
		if app := next.Apps.Get(item.App); item.Canary && app.Rollout.Hold > 0 {
			app.Rollout.Hold, app.Rollout.Share = 0, 0
			store(next, app)
		}
	}
	editProject(next, d.Project, func(p *spec.Project) { p.Promoted = true })
}

// failItem records a failure, and rolls back either all apps or at most this one. A failed step also skips all waiting apps.
func failItem(next *spec.Cluster, d *spec.Deployment, i int, f spec.Failure) {
	item := &d.Items[i]
	begun := item.Index != 0
	if item.Failure = f; begun {
		editStepIfBegun(next, *item, func(s *spec.Step) { s.State, s.Why = spec.Failed, f.Why })
	}
	cause := spec.Failure{Why: item.App + " has failed"}
	switch {
	case d.IsAtomic() && mayBeRegression(*item):
		rollBackAll(next, d, cause)
		return
	case !begun:
		item.State = spec.Skipped
	case item.Condition == spec.Serving && item.MakesRelease():
		rollBackItem(next, item)
	default:
		item.State = spec.Failed
	}
	if item.Role.RunsStep() {
		cause.Why += ", which stands before it in the file"
		skipWaiting(d, cause)
	}
}

func cancelDeployment(next *spec.Cluster, d *spec.Deployment, f spec.Failure) {
	if d.IsAtomic() {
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

func rollBackAll(next *spec.Cluster, d *spec.Deployment, cause spec.Failure) {
	skipWaiting(d, cause)
	for i := range d.Items {
		if item := &d.Items[i]; item.State != spec.Skipped {
			if item.Failure.Why == "" {
				item.Failure = cause
			}
			rollBackItem(next, item)
		}
	}
	d.State = spec.RolledBack
}

// rollBackItem restores an app under its previous release number, so servers that were not yet updated have nothing to do. The app keeps
// its discovered ports (Learned), servers (Placed), last job run (Ran) and highest release number. Lasting drops a one-time restart order.
func rollBackItem(next *spec.Cluster, item *spec.Item) {
	item.State = spec.RolledBack
	cur := next.Apps.Get(item.App)
	if item.Before == nil {
		dropNewApp(next, item, cur)
		return
	}
	prev := withOperatorChanges(*item.Before, *item.Want, cur)
	prev.Borrowed = cur.Borrowed
	prev.Learned, prev.Placed, prev.Ran, prev.Newest = cur.Learned, cur.Placed, cur.Ran, max(cur.Newest, cur.Release)
	if item.Before.Placement.Pinned && changesPlacement(*item) { // its files are still on the previous servers
		prev.Placed = item.Before.Placed
	}
	prev.Order = prev.Order.Lasting()
	if item.Role != "" && prev.Step.IsZero() && prev.LooksLikeStep() {
		prev.Step.State = spec.Skipped
	}
	if cur.Release != prev.Release {
		if !cur.Service.IsZero() &&
			!cur.Rollout.Open() &&
			!cur.Placement.IsSingle() &&
			!prev.Stopped &&
			item.Condition == spec.Serving {
			prev.Rollout.Stable = cur.Release // roll back server by server: database replicas must not restart together
		}
		cur.Rollout = spec.Rollout{}
		next.History = maps.Clone(next.History)
		next.History[item.App] = slices.DeleteFunc(slices.Clone(next.History[item.App]), func(p spec.Past) bool {
			return p.App.Release == prev.Release
		})
		// file adds the failed release to the history.
		file(next, spec.Past{App: cur, Refused: item.Failure.Why, Node: item.Failure.Node, Tail: item.Failure.Tail}, prev.Rollout.Stable)
	}
	store(next, prev)
}

// dropNewApp deletes an app that the deployment added. A finished or running step is kept, or it would be rerun or interrupted.
func dropNewApp(next *spec.Cluster, item *spec.Item, cur spec.App) {
	switch _, running := cur.Step.OpenRun(); {
	case cur.Step.State == spec.Done:
		item.State, item.Failure = spec.Done, spec.Failure{}
	case cur.Step.State == spec.Running && running:
		item.State = spec.Failed
		editStepIfBegun(next, *item, func(s *spec.Step) { s.State, s.Why = spec.Failed, item.Failure.Why })
	default:
		forget(next, item.App)
	}
}

func changesPlacement(item spec.Item) bool {
	return !reflect.DeepEqual(item.Before.Placement, item.Want.Placement)
}

// mayBeRegression reports whether the deployment may have caused an item's failure. Condition is its prior health; "" if new or stopped.
func mayBeRegression(item spec.Item) bool {
	switch {
	case item.Role.RunsStep() || item.Condition == "":
		return true
	case item.Condition == spec.Broken:
		return false
	}
	return item.MakesRelease() || changesPlacement(item)
}

// interruptDeployment fails an app in the open deployment that has locked it, and reports whether there was such a deployment.
func interruptDeployment(next *spec.Cluster, app string, f spec.Failure, deleted bool) bool {
	open, locked := next.Deploying(app)
	if !locked {
		return false
	}
	d := editDeployment(next, open.ID)
	if deleted && d.IsAtomic() {
		rollBackAll(next, d, f)
	} else {
		failItem(next, d, d.IndexOf(app), f)
	}
	closeIfFinal(next, d)
	return true
}
