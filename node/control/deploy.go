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

	"meshnode/mesh"
	"meshnode/node/api"
	"meshnode/node/cluster/deployment"
	"meshnode/store/fsm"
	"meshnode/store/spec"
)

// deploy checks the apps of a request, and proposes their deployment.
func (c *apps) deploy(ctx context.Context, _ api.Request, in api.DeployRequest) (api.Deployment, error) {
	if len(in.Apps) == 0 || len(in.Apps) > spec.MaxItems {
		return api.Deployment{}, api.Errorf(api.CodeInvalid, "", "a deployment has 1 to %d apps, and not %d", spec.MaxItems, len(in.Apps))
	}
	all, err := c.reportsForDeployment(ctx, in.Apps)
	if err != nil {
		return api.Deployment{}, err
	}
	if slices.ContainsFunc(in.Apps, func(app spec.App) bool { return isChanging(c.cluster.State(), app.Name) }) {
		_ = c.cluster.CatchUp(ctx) // if it fails, the refusal stands
	}
	state := c.cluster.State()
	owner := c.ownerOf(ctx, in, state, all)
	r := deployment.Request{RunsSteps: !in.SkipSteps, AllowProductionSecrets: in.AllowProductionSecrets, Deployment: spec.Deployment{
		Project: owner.Project, Parallel: max(in.Parallel, 1), Settle: min(max(in.Settle, 0), spec.MaxTimeout), Share: in.Share}}
	if r.Deployment.Hold = c.canaryServers(in.Canary, in.Share); r.Deployment.Hold > 0 && c.cluster.Alive() < 2 {
		return api.Deployment{}, noCanary(cmp.Or(owner.Project, in.Apps[0].Name))
	}
	apps, err := deployment.Adopt(in, owner, state, c.keys)
	if err == nil && slices.ContainsFunc(apps, func(app spec.App) bool { return !app.Bundle.IsZero() }) {
		err = owner.Check(apps, state, c.listProjects(ctx, state))
	}
	if err == nil {
		r.Apps, err = c.prepareAll(ctx, in, apps, all)
	}
	if err != nil {
		return api.Deployment{}, err
	}
	out, err := c.propose(ctx, r, state, all)
	if err != nil {
		return out, err
	}
	d, _ := c.cluster.State().Deployment(out.ID)
	out.Notes = slices.Concat(warnOfSeparateFolders(apps), warnOfUntriedSteps(d))
	if err := c.recordSource(ctx, owner.Project, in.Source, all); err != nil { // its bundles still say where it comes from
		out.Notes = append(out.Notes, fmt.Sprintf("the source of %s is not recorded before its next deploy: %v", owner.Project, err))
	}
	return out, nil
}

// prepareAll checks and seals the apps of a request.
func (c *apps) prepareAll(ctx context.Context, in api.DeployRequest, apps []spec.App, all map[string]api.LocalStatus) (
	wanted []deployment.Wanted, err error,
) {
	checked, state, replaced := make(map[string]bool), c.cluster.State(), slices.Collect(maps.Values(in.Renamed))
	for _, app := range apps {
		w := deployment.Wanted{Renew: slices.Contains(in.Renew, app.Name),
			Switches: app.Stopped && slices.Contains(replaced, app.Name) && c.mayRecordProjects(all)}
		if w.App, err = c.prepare(ctx, app, state.Apps.Named(cmp.Or(in.Renamed[app.Name], app.Name)), checked); err == nil {
			w.App, err = c.fitToServers(w.App, all)
		}
		if err == nil && !w.Switches {
			err = cmp.Or(c.fits(w.App, all), c.checkNotDrained(w.App), checkStageHosts(w.App, state))
		}
		if err != nil && (in.Project != "" || api.CodeOf(err) != api.CodeInvalid) {
			return nil, err
		} else if err != nil { // apps that run in place fail one by one
			w.App, w.Refusal = app, spec.Clip(err.Error(), spec.MaxWhyBytes)
		}
		wanted = append(wanted, w)
	}
	return wanted, nil
}

// warnOfSeparateFolders names the shared paths that apps of one project have in different folders.
func warnOfSeparateFolders(apps []spec.App) (notes []string) {
	first := make(map[string]spec.App)
	for _, app := range apps {
		for _, path := range app.Bundle.SharedPaths {
			if other, shared := first[path]; !shared {
				first[path] = app
			} else if other.Bundle.Project != app.Bundle.Project {
				notes = append(notes, fmt.Sprintf("%s and %s were first deployed apart, so each keeps its own %s: in shared/%s and "+
					"shared/%s",
					other.Name, app.Name, path, other.Bundle.Project, app.Bundle.Project))
			}
		}
	}
	return notes
}

// checkStageHosts refuses a stage that would wait for the requests of another site, and take them when that one stops.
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

// reportsForDeployment asks all servers about some apps. It refuses if a server could not read a deployment.
func (c *apps) reportsForDeployment(ctx context.Context, apps []spec.App) (map[string]api.LocalStatus, error) {
	scope := api.Brief()
	for _, app := range apps {
		scope.Apps = append(scope.Apps, app.Name)
	}
	all, err := c.reports(ctx, scope)
	if err != nil {
		return nil, err
	}
	inUse, members := len(c.cluster.State().Deployments) > 0, c.cluster.Members()
	for _, name := range slices.Sorted(maps.Keys(members)) { // the same command names the same server
		m := members[name]
		// A server that is down would halt at the record when it returns.
		older := m.Status == mesh.Failed && !m.KnowsTemporary() && m.Version != c.cluster.Version && !inUse
		if l, answered := all[name]; older || answered && (l.Server == nil || l.Server.Frames < fsm.VersionOfDeployments) {
			return nil, api.Errorf(api.CodeOutdated, "upgrade that server first",
				"the server %s runs an older version of meshnode, which cannot change several apps as one unit", name)
		}
	}
	return all, nil
}

// propose commits the deployment of a request, unless nothing would change or the same one is open already.
func (c *apps) propose(ctx context.Context, r deployment.Request, state *spec.Cluster, all map[string]api.LocalStatus) (
	api.Deployment, error,
) {
	if open, busy := openDeployment(r, state); busy {
		if deployment.Repeats(r, open, state) {
			return c.shownDeployment(ctx, open), nil
		}
		return api.Deployment{}, stillDeploying(open)
	}
	r.Deployment.Time = time.Now().Unix()
	d, err := deployment.Compose(r, state, all)
	if errors.Is(err, deployment.ErrNoCanary) {
		return api.Deployment{}, noCanary(cmp.Or(d.Project, r.Apps[0].App.Name))
	}
	if len(d.Items) == 0 {
		return api.Deployment{Project: d.Project, State: string(spec.Done)}, nil
	}
	if err := checkVersions(ctx, r, d, state); err != nil {
		return api.Deployment{}, err
	}
	if err := c.checkStageSecrets(d, state); err != nil && !r.AllowProductionSecrets {
		return api.Deployment{}, err
	}
	id, err := c.cluster.Propose(ctx, fsm.Command{Deploy: &fsm.Deploy{Deployment: d}})
	if err != nil {
		return api.Deployment{}, err
	}
	d, _ = c.cluster.State().Deployment(id)
	return describeDeployment(d, c.cluster.State()), nil
}

// checkVersions refuses a deployment that is based on outdated apps, or would cross a rollout. It notes the changed keys for the audit.
func checkVersions(ctx context.Context, r deployment.Request, d spec.Deployment, state *spec.Cluster) error {
	var changed []string
	for _, w := range r.Apps {
		old := state.Apps.Named(w.App.Name)
		switch i := d.IndexOf(w.App.Name); {
		case i < 0 || d.Items[i].Want == nil:
		case old.Rollout.Open():
			return still(old)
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

// openDeployment returns the deployment that has locked the project or an app of a request.
func openDeployment(r deployment.Request, state *spec.Cluster) (spec.Deployment, bool) {
	open, busy := state.DeployingProject(r.Deployment.Project)
	for _, w := range r.Apps {
		if !busy {
			open, busy = state.Deploying(w.App.Name)
		}
	}
	return open, busy
}

// isChanging reports whether a deployment or a rollout holds an app.
func isChanging(state *spec.Cluster, app string) bool {
	_, deploying := state.Deploying(app)
	return deploying || state.Apps.Named(app).Rollout.Open()
}

// catchUpOn brings this server up to date if it would refuse to change an app. The command before this one may have created the app, or
// seen its rollout end, at another server.
func (c base) catchUpOn(ctx context.Context, app string) {
	if state := c.cluster.State(); !state.Apps.Has(app) || isChanging(state, app) {
		_ = c.cluster.CatchUp(ctx) // if it fails, the refusal stands
	}
}

// stillDeploying is the refusal of a change that would cross an open deployment.
func stillDeploying(d spec.Deployment) error {
	item := d.Items[max(slices.IndexFunc(d.Items, func(i spec.Item) bool { return i.State == spec.Running }), 0)]
	word := api.Word(cmp.Or(d.Project, item.App))
	if d.Hold > 0 {
		return api.Errorf(api.CodeConflict, fmt.Sprintf("go on with it: meshnode promote %s; or take it back: meshnode rollback %s", word, word),
			"release %d of %s is a canary, and waits to be promoted", item.Release, item.App)
	}
	if item.Role.Runs() && item.State == spec.Running {
		return api.Errorf(api.CodeConflict, "wait for it, or end it and take that deploy back: meshnode stop "+api.Word(item.App),
			"release %d of %s is still being rolled out: its run has not ended", item.Release, item.App)
	}
	return api.Errorf(api.CodeConflict, "wait for its end, or take it back: meshnode rollback "+word,
		"release %d of %s is still being rolled out", item.Release, item.App)
}
