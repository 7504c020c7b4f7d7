package control

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"meshnode/node/cluster/deployment"
	"meshnode/node/portable/api"
	"meshnode/store/fsm"
	"meshnode/store/spec"
)

// releases are those of an app that are known, newest first.
func (c *appController) releases(ctx context.Context, req api.Request, _ api.None) ([]api.Release, error) {
	name := req.App
	state := c.cluster.State()
	app, ok := state.Apps.Lookup(name)
	if !ok {
		return nil, appNotFoundError(c.cluster.State(), name)
	}
	list := append(slices.Clone(state.History[name]), spec.Past{App: app})
	slices.SortFunc(list, func(x, y spec.Past) int { return cmp.Compare(x.App.Release, y.App.Release) })
	var out []api.Release
	for i, p := range list {
		r := api.Release{Release: p.App.Release, State: api.ReleaseFormer, Command: p.App.Command, Refusal: describeRefusal(p, app.Release)}
		if p.App.Since != 0 {
			r.Since = time.Unix(p.App.Since, 0).UTC()
		}
		if b := p.App.Bundle; !b.IsZero() {
			r.Deployed = &api.Deployed{By: b.By, Revision: b.Revision, Files: b.Files, Bytes: b.Bytes}
		}
		changed, same := compared(list[:i], p.App)
		r.Changed, r.Same = append([]string{}, changed...), same
		switch {
		case p.Refused != "":
			r.State = api.ReleaseRefused
		case app.Rollout.Open() && r.Release == app.Release:
			r.State, r.Rollout = api.ReleaseRollingOut, describeRollout(app, c.view.gather(ctx, api.Brief(name)))
		case app.Stopped && r.Release == app.Release:
			r.State = api.ReleaseStopped
		case r.Release == app.Release || app.Rollout.Stable == r.Release:
			r.State = api.ReleaseServing
		}
		out = append(out, r)
	}
	slices.Reverse(out)
	return out, nil
}

// compared says what a release changed against the last one before it that was not refused, and which older one it repeats.
func compared(before []spec.Past, app spec.App) (changed []string, same uint64) {
	first := true
	for _, p := range slices.Backward(before) {
		if p.Refused != "" {
			continue
		}
		if first {
			changed, first = differences(p.App, app), false
			if len(changed) == 0 {
				return nil, 0
			}
		} else if p.App.SameProcess(app) {
			return changed, p.App.Release
		}
	}
	if first && len(before) > 0 { // all were refused
		changed = differences(before[len(before)-1].App, app)
	}
	return changed, 0
}

// differences are the fields that a worker depends on and that differ, as they are called in JSON; variables each by itself.
func differences(a, b spec.App) []string {
	a.Workers, a.Stopped, a.Order, a.Namespace, a.Standing = b.Workers, b.Stopped, b.Order, b.Namespace, b.Standing
	return keysOf(spec.Diff(a, b))
}

// changedIn are all fields in which an app is to be another, names alone. Of a new one they are those that are not as usual.
func changedIn(old, app spec.App) []string {
	if old.Name == "" {
		old = spec.App{}.WithDefaults()
	}
	old.Name, old.Standing = app.Name, app.Standing
	return keysOf(spec.Diff(old, app))
}

func keysOf(all []spec.Difference) (out []string) {
	for _, d := range all {
		switch key := d.Key; {
		case key == "bundle.name":
			out = append(out, "files")
		case strings.HasPrefix(key, "brought"): // no setting
		case !strings.HasPrefix(key, "bundle.") || key == "bundle.shared_paths": // the rest tells of them
			out = append(out, key)
		}
	}
	return out
}

// rollback makes a new release with the content of a former one. While a release is being rolled out, 0 and the number before take that one back. A rollout may come to its end at the same moment: then the release that is served is what there is to go back from.
func (c *appController) rollback(ctx context.Context, r api.Request, in api.RollbackRequest) (api.Change, error) {
	c.catchUpIfBlocked(ctx, r.App)
	before := c.cluster.State().Apps.Get(r.App)
	change, err := c.goBack(ctx, r.App, in)
	if api.CodeOf(err) == api.CodeConflict && !c.cluster.State().Apps.Get(r.App).Rollout.Open() {
		change, err = c.goBack(ctx, r.App, in)
	}
	if err == nil {
		change.Guards = changedGuards(before, c.cluster.State().Apps.Get(r.App))
		api.Note(ctx, "guards", change.Guards)
	}
	return change, err
}

func (c *appController) goBack(ctx context.Context, name string, in api.RollbackRequest) (api.Change, error) {
	state, release := c.cluster.State(), in.Release
	app, ok := state.Apps.Lookup(name)
	open, locked := state.Deploying(name)
	switch {
	case locked && (release == 0 || release == app.Rollout.Stable) && open.Project == "":
		return c.cancelOrPromote(ctx, open, fsm.Fail, name)
	case locked && (release == 0 || release == app.Rollout.Stable):
		return c.cancelOrPromote(ctx, open, fsm.Cancel, name)
	case !ok:
		return api.Change{}, appNotFoundError(c.cluster.State(), name)
	case release == 0 && isAlreadyRolledBack(state, app) && len(state.AppsOf(app.ProjectName())) > 1:
		return api.Change{App: name, Index: app.Modified, Release: app.Release}, nil
	case app.Rollout.Open() && (release == 0 || release == app.Rollout.Stable):
		return c.takeBack(ctx, app)
	case release == app.Release:
		return api.Change{}, api.Errorf(api.CodeInvalid, "to replace its workers: meshnode reload "+api.ShellQuote(name),
			"release %d of %s is the current one", release, name)
	}
	past, ok := state.Past(name, release)
	if release == 0 {
		past, ok = state.Served(name)
	}
	switch {
	// who types this after a failed deploy means the release that is back already, not the one before it
	case ok && release == 0 && isRolledBack(app):
		return api.Change{}, api.Errorf(api.CodeInvalid,
			fmt.Sprintf("for the one before that: meshnode rollback %s %d", api.ShellQuote(name), past.App.Release),
			"release %d of %s was refused, and release %d is already running", app.Newest, name, app.Release)
	case !ok && release == 0:
		return api.Change{}, api.Errorf(api.CodeInvalid, "see: meshnode releases "+api.ShellQuote(name),
			"%s has no previous release that served", name)
	case !ok:
		return api.Change{}, api.Errorf(api.CodeInvalid, "see: meshnode releases "+api.ShellQuote(name),
			"%s has no release %d, or it is not kept any more", name, release)
	}
	if !past.App.Bundle.IsZero() {
		if err := c.workers.Files.CheckAvailable(ctx, past.App.Bundle); err != nil {
			return api.Change{}, err
		}
	}
	return c.restoreRelease(ctx, past.App, in.OldSecrets)
}

// restoreRelease makes an app's past release its next one.
func (c *appController) restoreRelease(ctx context.Context, past spec.App, withOldSecrets bool) (api.Change, error) {
	var notes []string
	restore := func(current spec.App) (app spec.App, err error) {
		app, notes, err = c.keepSecurity(ctx, deployment.RestoreRelease(past, current), current, withOldSecrets)
		return app, err
	}
	state := c.cluster.State()
	if current := state.Apps.Get(past.Name); !current.Step.IsZero() {
		step, err := restore(current)
		if err != nil {
			return api.Change{}, err
		}
		return c.renewStep(ctx, step, deployment.Request{Deployment: spec.Deployment{Rollback: true}}, state)
	}
	changed, err := c.updateApp(ctx, past.Name, func(a *spec.App) (_ bool, err error) {
		*a, err = restore(*a)
		return true, cmp.Or(err, c.credentials.checkCredentials(ctx, *a, false, true))
	})
	if err != nil {
		return changed, err
	}
	c.everywhere(ctx, changed)
	changed.Notes = notes
	return changed, nil
}

// renewStep gives a step a new release by a deployment. After an ordinary change it would be a program that runs at every start.
func (c *appController) renewStep(ctx context.Context, step spec.App, r deployment.Request, state *spec.Cluster) (api.Change, error) {
	r.Apps, r.Deployment.Parallel = []deployment.DesiredApp{{App: step, Renew: true}}, 1
	d, err := c.commitDeploy(ctx, r, state, nil)
	switch {
	case err != nil:
		return api.Change{}, err
	case d.ID == 0: // a stopped step has these settings already
		return c.newChange(step.Name, state.Apps.Get(step.Name).Modified), nil
	}
	return api.Change{App: step.Name, Index: d.ID, Release: d.Apps[0].Release, Deployment: d.ID}, nil
}

// everywhere has all servers change over to a release at once. It has served before, and the one that it replaces may fail at every request.
func (c *appController) everywhere(ctx context.Context, release api.Change) {
	if app := c.cluster.State().Apps.Get(release.App); app.Release != release.Release || !app.Rollout.Open() {
		return
	}
	var nodes []string
	for name, m := range c.cluster.Members() {
		if m.Status.Up() && len(nodes) < spec.MaxTurns {
			nodes = append(nodes, name)
		}
	}
	slices.Sort(nodes)
	if _, err := c.cluster.Propose(ctx, fsm.Command{Advance: &fsm.Advance{App: release.App, Release: release.Release, Nodes: nodes}}); err != nil {
		c.log.Warn("the release goes from server to server", "app", release.App, "err", err) // the leader gives them their turns
	}
}

// promote lets a release that runs on some nodes go on to the others.
func (c *appController) promote(ctx context.Context, r api.Request, _ api.None) (api.Change, error) {
	c.catchUpIfBlocked(ctx, r.App)
	state := c.cluster.State()
	app, ok := state.Apps.Lookup(r.App)
	open, locked := state.Deploying(r.App)
	if !locked {
		open, locked = state.DeployingProject(r.App)
	}
	switch {
	case locked && open.Hold > 0:
		return c.cancelOrPromote(ctx, open, fsm.Promote, r.App)
	case !ok:
		return api.Change{}, appNotFoundError(c.cluster.State(), r.App)
	case app.Rollout.Hold == 0 && state.Projects[app.ProjectName()].Promoted && len(state.AppsOf(app.ProjectName())) > 1:
		return api.Change{App: app.Name, Index: app.Modified, Release: app.Release}, nil // with another app of its project
	case app.Rollout.Hold == 0:
		return api.Change{}, api.Errorf(api.CodeInvalid, "see: meshnode releases "+api.ShellQuote(r.App), "%s has no canary to promote",
			r.App)
	}
	index, err := c.cluster.Propose(ctx, fsm.Command{Advance: &fsm.Advance{App: app.Name, Release: app.Release, Promote: true}})
	if err != nil {
		return api.Change{}, err
	}
	return c.newChange(app.Name, index), nil
}

// takeBack refuses the release that is being rolled out.
func (c *appController) takeBack(ctx context.Context, app spec.App) (api.Change, error) {
	index, err := c.cluster.Propose(ctx, fsm.Command{Refuse: &fsm.Refuse{App: app.Name, Release: app.Release, Why: api.CancelReason}})
	if err != nil {
		return api.Change{}, err
	}
	return api.Change{App: app.Name, Index: index, Release: app.Rollout.Stable}, nil
}
