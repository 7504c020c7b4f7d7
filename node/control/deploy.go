package control

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"meshnode/node/cluster/deployment"
	"meshnode/node/portable/api"
	"meshnode/store/fsm"
	"meshnode/store/spec"
)

// handleDeploy validates the requested apps and commits a deployment, which locks them while it is open (in progress). A canary runs on
// Hold servers with Share percent of the connections until it is promoted. Settle is how many seconds newly started apps must stay up.
func (c *appController) handleDeploy(ctx context.Context, _ api.Request, in api.DeployRequest) (api.Deployment, error) {
	if len(in.Apps) == 0 || len(in.Apps) > spec.MaxItems {
		return api.Deployment{}, api.Errorf(api.CodeInvalid, "", "a deployment has 1 to %d apps, and not %d", spec.MaxItems, len(in.Apps))
	}
	reports, err := c.gatherForDeployment(ctx, in.Apps)
	if err != nil {
		return api.Deployment{}, err
	}
	if slices.ContainsFunc(in.Apps, func(app spec.App) bool { return isChanging(c.cluster.State(), app.Name) }) {
		_ = c.cluster.CatchUp(ctx) // best effort: the local state may be stale
	}
	state := c.cluster.State()
	owner, err := c.confineToPreview(ctx, c.resolveProject(ctx, in, state, reports), &in)
	if err != nil {
		return api.Deployment{}, err
	}
	r := deployment.Request{RunsSteps: !in.SkipSteps, AllowProductionSecrets: in.AllowProductionSecrets, Deployment: spec.Deployment{
		Project: owner.Project, Parallel: max(in.Parallel, 1), Settle: min(max(in.Settle, 0), spec.MaxTimeout), Share: in.Share}}
	if r.Deployment.Hold = c.countCanaryServers(in.Canary, in.Share); r.Deployment.Hold > 0 && c.cluster.CountAlive() < 2 {
		return api.Deployment{}, noCanaryError(cmp.Or(owner.Project, in.Apps[0].Name))
	}
	var restored []string
	for i, app := range in.Apps {
		var notes []string
		if in.Renamed[app.Name] == "" {
			in.Apps[i], notes = c.restoreSecrets(ctx, app, owner.Project)
		}
		restored = append(restored, notes...)
	}
	apps, err := deployment.Adopt(in, owner, state, c.keys)
	if err == nil && slices.ContainsFunc(apps, func(app spec.App) bool { return !app.Bundle.IsZero() }) {
		err = owner.Check(apps, state, c.listProjects(ctx, state))
		for _, app := range apps {
			from := state.Apps.Get(app.Name).ProjectName()
			if from != cmp.Or(owner.Project, from) {
				err = cmp.Or(err, api.CheckLeavesProject(app, from, state.ListEngines(from)))
			}
		}
	}
	if err == nil {
		r.Apps, err = c.prepareApps(ctx, in, apps, reports)
	}
	if err != nil {
		return api.Deployment{}, err
	}
	converted, err := c.convertProject(ctx, in, r.Apps, state)
	if err != nil {
		return api.Deployment{}, err
	}
	out, err := c.commitDeploy(ctx, r, state, reports)
	if err != nil {
		return out, err
	}
	d, _ := c.cluster.State().Deployment(out.ID)
	out.Notes = slices.Concat(restored, separateFolderNotes(apps), untriedStepNotes(d), c.listLostNodeNotes(ctx, apps, state), converted)
	if err := c.recordSource(ctx, owner.Project, in.Source); err != nil { // not fatal: the uploaded files also name their origin
		out.Notes = append(out.Notes, fmt.Sprintf("the source of %s is not recorded before its next deploy: %v", owner.Project, err))
	}
	return out, nil
}

// listLostNodeNotes says if a release lacks the Node.js that its predecessor had.
func (c *appController) listLostNodeNotes(ctx context.Context, apps []spec.App, before *spec.Cluster) []string {
	i := slices.IndexFunc(apps, func(app spec.App) bool {
		old := before.Apps.Get(app.Name).Bundle
		return !old.IsZero() && old.Name != app.Bundle.Name && !app.IsFileServer()
	})
	if i < 0 {
		return nil
	}
	files := c.workers.Files
	version := files.FetchRoot(ctx, before.Apps.Get(apps[i].Name).Bundle).Built.NodeJS
	if version == "" || files.FetchRoot(ctx, apps[i].Bundle).Built.Sources != "" {
		return nil
	}
	return []string{fmt.Sprintf("%s had its own Node.js %s, which this release lacks; to keep it, write that version into .nvmrc",
		apps[i].Name, version)}
}

// prepareApps validates the apps. Renew forces new workers; Switches marks an app that is only stopped: it was renamed, or has left its
// file.
func (c *appController) prepareApps(ctx context.Context, in api.DeployRequest, apps []spec.App, reports map[string]api.LocalStatus) (
	wanted []deployment.DesiredApp, err error,
) {
	checkedBundles, state, replaced := make(map[string]bool), c.cluster.State(), slices.Collect(maps.Values(in.Renamed))
	for _, app := range apps {
		w := deployment.DesiredApp{Renew: slices.Contains(in.Renew, app.Name),
			Switches: (app.Stopped && slices.Contains(replaced, app.Name)) ||
				(app.HasLeftItsFile() && !state.Apps.Get(app.Name).Stopped)}
		old := state.Apps.Get(cmp.Or(in.Renamed[app.Name], app.Name))
		app.Marks.IsDeploy = in.Source != nil
		w.App, err = c.prepareApp(ctx, state.InheritProtection(app, old), old, checkedBundles)
		if err == nil && !w.Switches {
			err = cmp.Or(c.checkPlacementWith(w.App, reports), c.checkNotDrained(w.App), checkStageHosts(w.App, state),
				checkTrustedProxies(w.App, old))
		}
		if err != nil && (in.Project != "" || api.CodeOf(err) != api.CodeInvalid) {
			return nil, err
		} else if err != nil { // outside a project, an invalid app does not fail the others
			w.App, w.SkipReason = app, spec.Clip(err.Error(), spec.MaxWhyBytes)
		}
		wanted = append(wanted, w)
	}
	return wanted, nil
}

// separateFolderNotes lists the shared paths (data that outlasts releases) that apps of one project keep in different folders.
func separateFolderNotes(apps []spec.App) (notes []string) {
	first := make(map[string]spec.App)
	for _, app := range apps {
		for _, path := range app.Bundle.SharedPaths {
			if other, shared := first[path]; !shared {
				first[path] = app
			} else if other.Bundle.Project != app.Bundle.Project {
				notes = append(notes, fmt.Sprintf("%s and %s were first deployed separately, so each keeps its own %s: in shared/%s and "+
					"shared/%s",
					other.Name, app.Name, path, other.Bundle.Project, app.Bundle.Project))
			}
		}
	}
	return notes
}

// checkStageHosts rejects an app of a stage (a copy of a project) with the host and paths of a production site. The stage would receive
// that site's requests once the site stops.
func checkStageHosts(app spec.App, state *spec.Cluster) error {
	if !app.IsStaged() {
		return nil
	}
	for _, other := range state.Apps.All() {
		i := slices.IndexFunc(app.Web.Hosts, func(host string) bool { return slices.Contains(other.Web.Hosts, host) })
		if i >= 0 && !other.IsStaged() && slices.Equal(other.Web.Paths, app.Web.Paths) {
			return api.Errorf(api.CodeConflict, "give "+app.Name+" another one with -host", "%s has the host %s", other.Name,
				app.Web.Hosts[i])
		}
	}
	return nil
}

// gatherForDeployment fetches the status of apps from all live servers.
func (c *appController) gatherForDeployment(ctx context.Context, apps []spec.App) (map[string]api.LocalStatus, error) {
	scope := api.Brief()
	for _, app := range apps {
		scope.Apps = append(scope.Apps, app.Name)
	}
	return c.gatherAll(ctx, scope)
}

func (c *appController) commitDeploy(ctx context.Context, r deployment.Request, state *spec.Cluster, reports map[string]api.LocalStatus) (
	api.Deployment, error,
) {
	if open, busy := findBlockingDeployment(r, state); busy {
		if deployment.IsDuplicate(r, open, state) {
			return c.describeWithProgress(ctx, open), nil
		}
		return api.Deployment{}, deployInProgressError(open)
	}
	r.Deployment.Time = time.Now().Unix()
	d, err := deployment.Compose(r, state, reports)
	if errors.Is(err, deployment.ErrNoCanary) {
		return api.Deployment{}, noCanaryError(cmp.Or(d.Project, r.Apps[0].App.Name))
	}
	if len(d.Items) == 0 {
		return api.Deployment{Project: d.Project, State: string(spec.Done)}, nil
	}
	if err := checkConflicts(ctx, r, d, state); err != nil {
		return api.Deployment{}, err
	}
	if !r.AllowProductionSecrets {
		if err := c.credentials.checkDeploymentCredentials(ctx, d); err != nil {
			return api.Deployment{}, err
		}
	}
	id, err := c.cluster.Propose(ctx, fsm.Command{Deploy: &fsm.Deploy{Deployment: d}})
	if err != nil {
		return api.Deployment{}, err
	}
	d, _ = c.cluster.State().Deployment(id)
	return describeDeployment(d, c.cluster.State()), nil
}

// checkConflicts fails if an app was modified concurrently or is being rolled out. It adds the changed keys to the audit entry.
func checkConflicts(ctx context.Context, r deployment.Request, d spec.Deployment, state *spec.Cluster) error {
	var changed []string
	for _, w := range r.Apps {
		old := state.Apps.Get(w.App.Name)
		switch i := d.IndexOf(w.App.Name); {
		case i < 0 || d.Items[i].Want == nil:
		case old.Rollout.Open():
			return rolloutInProgressError(old)
		case old.Modified != w.App.Modified:
			return api.Errorf(api.CodeConflict, "look at it and try again", "%s was changed by somebody else at the same time", w.App.Name)
		default:
			changed = append(changed, changedIn(old, w.App)...)
		}
	}
	slices.Sort(changed)
	api.Note(ctx, "changed", strings.Join(slices.Compact(changed), ","))
	return nil
}

func findBlockingDeployment(r deployment.Request, state *spec.Cluster) (spec.Deployment, bool) {
	open, busy := state.DeployingProject(r.Deployment.Project)
	for _, w := range r.Apps {
		if !busy {
			open, busy = state.Deploying(w.App.Name)
		}
	}
	return open, busy
}

func isChanging(state *spec.Cluster, app string) bool {
	_, deploying := state.Deploying(app)
	return deploying || state.Apps.Get(app).Rollout.Open()
}

// catchUpIfBlocked syncs with the leader if the app seems missing or locked: the previous command may have gone through another server.
func (c *appController) catchUpIfBlocked(ctx context.Context, app string) {
	if state := c.cluster.State(); !state.Apps.Has(app) || isChanging(state, app) {
		_ = c.cluster.CatchUp(ctx) // best effort: on failure the change is rejected
	}
}

func deployInProgressError(d spec.Deployment) error {
	item := d.Items[max(slices.IndexFunc(d.Items, func(i spec.Item) bool { return i.State == spec.Running }), 0)]
	arg := api.ShellQuote(cmp.Or(d.Project, item.App))
	if d.Hold > 0 {
		return api.Errorf(api.CodeConflict,
			fmt.Sprintf("finish it: meshnode promote %s; or cancel it: meshnode rollback %s", arg, arg),
			"release %d of %s is a canary, and waits to be promoted", item.Release, item.App)
	}
	if item.Role.RunsStep() && item.State == spec.Running {
		return api.Errorf(api.CodeConflict, "wait for it, or stop it and cancel that deploy: meshnode stop "+api.ShellQuote(item.App),
			"release %d of %s is still being rolled out: its run has not ended", item.Release, item.App)
	}
	return api.Errorf(api.CodeConflict, "wait for it to finish, or cancel it: meshnode rollback "+arg,
		"release %d of %s is still being rolled out", item.Release, item.App)
}
