package control

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"meshnode/node/api"
	"meshnode/node/cluster/deployment"
	"meshnode/store/fsm"
	"meshnode/store/spec"
)

// deployment answers with an open or recent deployment.
func (c *apps) deployment(ctx context.Context, r api.Request, _ api.None) (api.Deployment, error) {
	id, _ := strconv.ParseUint(r.Part("id"), 10, 64) // what is no number is not found
	state := c.cluster.State()
	switch d, known := state.Deployment(id); {
	case known:
		return c.shownDeployment(ctx, d), nil
	case id > state.Index: // the command has come from another server
		return api.Deployment{}, api.Errorf(api.CodeUnavailable, "try again", "this server has not heard of deployment %d yet", id)
	}
	return api.Deployment{}, api.Errorf(api.CodeNotFound, "see: meshnode status", "there is no deployment %s, or it is not kept any more",
		r.Part("id"))
}

// shownDeployment describes a deployment with the servers' progress. It is held only when its canaries are ready.
func (c *apps) shownDeployment(ctx context.Context, d spec.Deployment) api.Deployment {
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
	all := c.all.gather(ctx, scope)
	for i, item := range d.Items {
		if item.State == spec.Running {
			progress := c.all.progressIn(state, all, item.App, item.Release)
			if out.Apps[i].Live = &progress; !progress.Held {
				out.State = string(spec.Running)
			}
			if step := state.Apps.Named(item.App); item.Role.Runs() {
				for _, node := range slices.Sorted(maps.Keys(all)) {
					if step.StepIsDue(node) && all[node].Progress[item.App].Want > 0 {
						out.Apps[i].WaitsFor = cmp.Or(out.Apps[i].WaitsFor, deployment.FindFormerRun(step, all[node]))
					}
				}
			}
		}
	}
	return out
}

// describeDeployment is a deployment as far as the configuration tells.
func describeDeployment(d spec.Deployment, state *spec.Cluster) api.Deployment {
	out := api.Deployment{ID: d.ID, Project: d.Project, State: string(d.State), Atomic: d.Atomic()}
	held := d.Open() && d.Hold > 0
	for _, item := range d.Items {
		out.Apps = append(out.Apps,
			api.DeploymentItem{App: item.App, Step: item.Role.Runs(), State: string(item.State), Release: item.Release,
				Idle: item.Role == spec.RoleIdleStep, Index: item.Index, Why: item.Failure.Why, Node: item.Failure.Node,
				Tail: item.Failure.Tail})
		held = held && (item.State.Final() || item.Deferred || state.Apps.Named(item.App).Rollout.Held())
	}
	if held {
		out.State = api.DeploymentHeld
	}
	return out
}

// openDeployments describes the deployments that the leader works on.
func openDeployments(state *spec.Cluster) (out []api.Deployment) {
	for _, d := range state.Deployments {
		if d.Open() {
			out = append(out, describeDeployment(d, state))
		}
	}
	return out
}

// steer cancels or promotes the deployment that has locked an app, and answers as for that app alone.
func (c *apps) steer(ctx context.Context, d spec.Deployment, action fsm.Action, app string) (api.Change, error) {
	step := fsm.Proceed{Deployment: d.ID, Action: action, App: app}
	if action != fsm.Promote {
		step.Failure.Why = api.TakenBack
	}
	index, err := c.cluster.Propose(ctx, fsm.Command{Proceed: &step})
	if err != nil {
		return api.Change{}, err
	}
	changed := c.changed(app, index)
	if d.Project != "" {
		changed.Deployment = d.ID
	}
	return changed, nil
}

// rollbackProject cancels a project's open deployment, or restores all its apps as they were before the last one.
func (c *apps) rollbackProject(ctx context.Context, req api.Request, in api.ProjectRollbackRequest) (api.Deployment, error) {
	name, state := req.Part("project"), c.cluster.State()
	if open, busy := state.DeployingProject(name); busy {
		_, err := c.steer(ctx, open, fsm.Cancel, "")
		after := c.cluster.State()
		open, _ = after.Deployment(open.ID)
		out := describeDeployment(open, after)
		for _, item := range open.Items {
			if back, exists := after.Apps.Lookup(item.App); exists {
				out.Notes = append(out.Notes, rollbackNotes(state.Apps.Named(item.App), back)...)
			}
		}
		return out, err
	}
	apps := state.AppsOf(name)
	wentBack := state.Projects[name].RolledBack || len(state.Projects[name].Undo) == 0 && slices.ContainsFunc(apps, takenBack)
	switch {
	case len(apps) == 0:
		return api.Deployment{}, api.Errorf(api.CodeNotFound, "see: meshnode status", "there is no project %q", name)
	case wentBack && !in.Force: // after a failed deploy, people mean the release that is back already
		return api.Deployment{}, api.Errorf(api.CodeInvalid, "for the one before that: meshnode rollback -force "+api.Word(name),
			"the last deployment of %s was refused, and the former one goes on already", name)
	}
	all, err := c.reportsForDeployment(ctx, apps)
	if err != nil {
		return api.Deployment{}, err
	}
	state = c.cluster.State()
	wanted, err := deployment.RollbackOf(name, state, in.Force && !wentBack)
	if err != nil {
		return api.Deployment{}, api.Errorf(api.CodeInvalid, "see: meshnode releases "+api.Word(apps[0].Name), "%v", err)
	}
	var notes []string
	if deployment.KeepsFiles(wanted, state) {
		notes = append(notes, "this undoes a change of settings, and the files stay; for the files before: meshnode rollback -force "+
			api.Word(name))
	}
	if slices.ContainsFunc(wanted, func(w deployment.Wanted) bool { return w.Switches }) {
		data := api.CurrentData(state.Data, c.all.gather(ctx, api.DataScope()), c.cluster.PermanentNames())
		notes = append(notes, deployment.WarnOfLeftFiles(wanted, state, data)...)
	}
	checked := make(map[string]bool)
	for _, w := range wanted {
		if err := c.checkFiles(ctx, w.App.Bundle, checked); err != nil {
			return api.Deployment{}, err
		}
		notes = append(notes, rollbackNotes(state.Apps.Named(w.App.Name), w.App)...)
	}
	out, err := c.propose(ctx, deployment.Request{Apps: wanted,
		Deployment: spec.Deployment{Project: name, Rollback: true, Parallel: spec.MaxItems}}, state, all)
	out.Notes = notes
	return out, err
}

// rollbackNotes say what a rollback changes besides the code.
func rollbackNotes(now, back spec.App) (notes []string) {
	if guards := changedGuards(now, back); guards != "" {
		notes = append(notes, fmt.Sprintf("for %s the rollback %s; if they are to stay, set them again now", now.Name, guards))
	}
	if back.Stopped && !now.Stopped {
		notes = append(notes, fmt.Sprintf("%s did not run before the last deployment, and is stopped", now.Name))
	}
	return notes
}

// alreadyRestored reports whether an app has just gone back with its project. A script that names each app of a project in turn would
// otherwise take it forward again.
func alreadyRestored(state *spec.Cluster, app spec.App) bool {
	project := state.Projects[app.ProjectName()]
	i := slices.IndexFunc(project.Undo, func(u spec.Undo) bool { return u.App == app.Name })
	last, _ := state.Served(app.Name)
	return project.Restored && i >= 0 && project.Undo[i].Release == last.App.Release
}
