package control

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"meshnode/node/cluster/deployment"
	"meshnode/node/portable/api"
	"meshnode/node/portable/evidence"
	"meshnode/store/fsm"
	"meshnode/store/spec"
)

// handleDeployment returns an open (in progress) or recent deployment.
func (c *appController) handleDeployment(ctx context.Context, r api.Request, _ api.None) (api.Deployment, error) {
	id, _ := strconv.ParseUint(r.Param("id"), 10, 64) // an invalid ID is reported as not found
	state := c.cluster.State()
	switch d, known := state.Deployment(id); {
	case known:
		return c.describeWithProgress(ctx, d), nil
	case id > state.Index: // started through another server and not yet replicated here
		return api.Deployment{}, api.Errorf(api.CodeUnavailable, "try again", "this server has not heard of deployment %d yet", id)
	}
	return api.Deployment{}, api.Errorf(api.CodeNotFound, "see: meshnode status", "there is no deployment %s, or it is not kept any more",
		r.Param("id"))
}

// describeWithProgress adds the servers' live progress. A deployment counts as held (awaiting promotion) only once its canaries are ready.
func (c *appController) describeWithProgress(ctx context.Context, d spec.Deployment) api.Deployment {
	state := c.cluster.State()
	out, scope := describeDeployment(d, state), api.Brief()
	for _, item := range d.Items {
		if item.State == spec.Running {
			scope.Apps = append(scope.Apps, item.App)
		}
	}
	if len(scope.Apps) == 0 {
		return out
	}
	reports := c.view.gather(ctx, scope)
	for i, item := range d.Items {
		if item.State == spec.Running {
			progress := c.view.progressIn(state, reports, item.App, item.Release)
			if out.Apps[i].Live = &progress; !progress.Held {
				out.State = string(spec.Running)
			}
			if step := state.Apps.Get(item.App); item.Role.RunsStep() {
				for _, node := range slices.Sorted(maps.Keys(reports)) {
					if step.IsStepDue(node) && reports[node].Progress[item.App].Want > 0 {
						out.Apps[i].WaitsFor = cmp.Or(out.Apps[i].WaitsFor, deployment.FindPreviousRun(step, reports[node]))
					}
				}
			}
		}
	}
	return out
}

// describeDeployment converts d for the API. A step is a run-once app such as a migration; an idle step gets a release but does not run. A
// canary deployment (Hold > 0) is held once every app has finished or is waiting for the promotion.
func describeDeployment(d spec.Deployment, state *spec.Cluster) api.Deployment {
	out := api.Deployment{ID: d.ID, Project: d.Project, State: string(d.State), Atomic: d.IsAtomic()}
	held := d.IsOpen() && d.Hold > 0
	for _, item := range d.Items {
		out.Apps = append(out.Apps,
			api.DeploymentItem{App: item.App, Step: item.Role.RunsStep(), State: string(item.State), Release: item.Release,
				Idle: item.Role == spec.RoleIdleStep, Index: item.Index, Why: item.Failure.Why, Node: item.Failure.Node,
				Tail: item.Failure.Tail})
		held = held &&
			(item.State.IsFinal() || item.Deferred || state.Apps.Get(item.App).Rollout.Held())
	}
	if held {
		out.State = api.DeploymentHeld
	}
	return out
}

func openDeployments(state *spec.Cluster) (out []api.Deployment) {
	for _, d := range state.Deployments {
		if d.IsOpen() {
			out = append(out, describeDeployment(d, state))
		}
	}
	return out
}

// cancelOrPromote applies action to all of d, and returns the result as a change to the given app.
func (c *appController) cancelOrPromote(ctx context.Context, d spec.Deployment, action fsm.Action, app string) (api.Change, error) {
	proceed := fsm.Proceed{Deployment: d.ID, Action: action, App: app}
	if action != fsm.Promote {
		proceed.Failure.Why = api.CancelReason
	}
	index, err := c.cluster.Propose(ctx, fsm.Command{Proceed: &proceed})
	if err != nil {
		return api.Change{}, err
	}
	changed := c.newChange(app, index)
	if d.Project != "" {
		changed.Deployment = d.ID
	}
	return changed, nil
}

// handleProjectRollback cancels a project's open deployment, or restores its apps to their state before the last deployment.
func (c *appController) handleProjectRollback(ctx context.Context, req api.Request, in api.ProjectRollbackRequest) (api.Deployment, error) {
	name, state := req.Param("project"), c.cluster.State()
	if open, busy := state.DeployingProject(name); busy {
		_, err := c.cancelOrPromote(ctx, open, fsm.Cancel, "")
		after := c.cluster.State()
		open, _ = after.Deployment(open.ID)
		out := describeDeployment(open, after)
		for _, item := range open.Items {
			if restored, exists := after.Apps.Lookup(item.App); exists {
				out.Notes = append(out.Notes, rollbackNotes(state.Apps.Get(item.App), restored)...)
			}
		}
		return out, err
	}
	apps := state.AppsOf(name)
	// Without an undo record for the project, check whether the newest release of any app was rolled back.
	rolledBack := state.Projects[name].RolledBack || (len(state.Projects[name].Undo) == 0 && slices.ContainsFunc(apps, isRolledBack))
	switch {
	case len(apps) == 0:
		return api.Deployment{}, api.Errorf(api.CodeNotFound, "see: meshnode status", "there is no project %q", name)
	case rolledBack && !in.Force: // after a failed deploy, the release that the user wants is already restored
		return api.Deployment{}, api.Errorf(api.CodeInvalid, "for the one before that: meshnode rollback -force "+api.ShellQuote(name),
			"the last deployment of %s was refused, and the previous one is already running", name)
	}
	reports, err := c.gatherForDeployment(ctx, apps)
	if err != nil {
		return api.Deployment{}, err
	}
	state = c.cluster.State()
	wanted, err := deployment.PlanRollback(name, state, in.Force && !rolledBack)
	if err != nil {
		return api.Deployment{}, api.Errorf(api.CodeInvalid, "see: meshnode releases "+api.ShellQuote(apps[0].Name), "%v", err)
	}
	notes, err := c.keepProjectSecurity(ctx, wanted, state, in.OldSecrets)
	if err != nil {
		return api.Deployment{}, err
	}
	out, err := c.commitRollback(ctx, name, wanted, state, reports)
	if err != nil {
		return out, err
	}
	out.Notes = append(notes, out.Notes...)
	return out, nil
}

// commitRollback starts the deployment that restores a project's apps, with notes on what else the operator should know.
func (c *appController) commitRollback(ctx context.Context, name string, wanted []deployment.DesiredApp,
	state *spec.Cluster, reports map[string]api.LocalStatus,
) (api.Deployment, error) {
	var notes []string
	if deployment.KeepsFiles(wanted, state) {
		notes = append(notes, "this undoes a change of settings, and the files stay; for the previous files: meshnode rollback -force "+
			api.ShellQuote(name))
	}
	// Undoing a rename switches back to the old app, which may be placed away from its files.
	if slices.ContainsFunc(wanted, func(w deployment.DesiredApp) bool { return w.Switches }) {
		data := api.CurrentData(state.Data, c.view.gather(ctx, api.DataScope()), c.cluster.PermanentNames())
		notes = append(notes, deployment.WarnOfStrandedFiles(wanted, state, data)...)
	}
	checkedBundles := make(map[string]bool)
	for _, w := range wanted {
		conflict := evidence.DescribeConflict(w.App, state.Apps.Get(w.App.Name), c.cluster.CountAlive(), len(state.AppsOf(name)) > 1)
		if conflict.What != "" {
			notes = append(notes, conflict.What+"; "+conflict.Remedy)
		}
		if err := c.checkBundle(ctx, w.App.Bundle, checkedBundles); err != nil {
			return api.Deployment{}, err
		}
		notes = append(notes, rollbackNotes(state.Apps.Get(w.App.Name), w.App)...)
	}
	out, err := c.commitDeploy(ctx, deployment.Request{Apps: wanted,
		Deployment: spec.Deployment{Project: name, Rollback: true, Parallel: spec.MaxItems}}, state, reports)
	out.Notes = notes
	return out, err
}

// rollbackNotes describes what a rollback changes besides the code, such as secrets and guards (access restrictions).
func rollbackNotes(current, restored spec.App) (notes []string) {
	if guards := changedGuards(current, restored); guards != "" {
		notes = append(notes, fmt.Sprintf("for %s the rollback %s; to keep those settings, set them again now", current.Name, guards))
	}
	if restored.Stopped && !current.Stopped {
		notes = append(notes, fmt.Sprintf("%s did not run before the last deployment, and is stopped", current.Name))
	}
	return notes
}

// isAlreadyRolledBack reports whether app was just rolled back with its project. Rolling it back on its own would then undo that.
func isAlreadyRolledBack(state *spec.Cluster, app spec.App) bool {
	project := state.Projects[app.ProjectName()]
	i := slices.IndexFunc(project.Undo, func(u spec.Undo) bool { return u.App == app.Name })
	previous, _ := state.Served(app.Name)
	return project.Restored && i >= 0 && project.Undo[i].Release == previous.App.Release
}
