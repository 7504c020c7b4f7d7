package cli

import (
	"context"
	"encoding/json"
	"slices"
	"strings"

	"meshnode/node/api"
	"meshnode/store/spec"
)

// put makes an app what r says; where it replaces one, that is old, which the operator saw.
func put(ctx context.Context, client *api.Client, old spec.App, r api.StartRequest) (api.Change, error) {
	for {
		changed, err := api.Ask(ctx, client, api.OpStart, r)
		apps := []spec.App{r.App}
		if !r.Replace || api.CodeOf(err) != api.CodeConflict || !rebase(ctx, client, apps, api.Apps{r.App.Name: old}) {
			return changed, err
		}
		r.App = apps[0]
	}
}

// rebase bases apps on their present versions, and reports whether trying again may help. The servers change what they keep of an app at
// any time, such as where its workers listen; only what another operator has changed since is in the way.
func rebase(ctx context.Context, client *api.Client, apps []spec.App, before api.Apps) (moved bool) {
	present, err := client.Apps(ctx, namesOf(apps))
	for i, app := range apps {
		old, now := before[app.Name], present[app.Name]
		if err != nil || now.Release != old.Release || now.Stopped != old.Stopped || len(differences(old.Masked(), now)) > 0 {
			return false
		}
		moved = moved || now.Modified != app.Modified
		apps[i].Standing = now.Standing
	}
	return moved
}

func namesOf(apps []spec.App) []string {
	names := make([]string, len(apps))
	for i, app := range apps {
		names[i] = app.Name
	}
	return names
}

// propose has the leader change apps together, and reports on them. Where a server is too old for that, ch changes them one by one, if
// neither a step nor a second app of a project depends on it.
func (f *changeFlags) propose(ctx context.Context, c *console, client *api.Client, req api.DeployRequest, ch change) error {
	r := f.newReport(c, client, ch)
	req.Parallel, req.Settle = f.parallel, f.settle.length.Seconds()
	if f.detach {
		req.Settle = 0
	} else if !f.settle.given || f.settle.length <= f.wait {
		r.grace = min(f.settle.length, f.wait)
		req.Settle = r.grace.Seconds()
	}
	for _, app := range req.Apps {
		r.goals[app.Name] = api.GoalOf(app)
	}
	all, parts := req.Apps, portions(req.Apps)
	if len(parts) > 1 && req.Project != "" {
		c.say("warning: these are too many apps for one deployment, so they change in %d, which go back one by one", len(parts))
	}
	for i, part := range parts {
		req.Apps = part
		d, err := api.Ask(ctx, client, api.OpDeploy, req)
		for api.CodeOf(err) == api.CodeConflict && rebase(ctx, client, part, ch.before) {
			d, err = api.Ask(ctx, client, api.OpDeploy, req)
		}
		if isOutdated(err) && i == 0 && !hasStep(all, ch.before) && (req.Project == "" || len(all) == 1 && !all[0].IsStaged()) {
			return f.run(ctx, c, client, namesOf(all), ch)
		} else if err != nil {
			r.refuseAll(ctx, namesOf(part), err)
			break
		}
		if r.follow(ctx, d, namesOf(part)); r.code() != exitDone && (req.Project != "" || hasStep(all, ch.before)) || ctx.Err() != nil {
			break
		}
	}
	if r.code() == exitDone && req.Project != "" && !f.json && !f.detach {
		r.printURLs(ctx, all)
	}
	return r.end(ctx)
}

// portions divides apps into deployments that fit into one command of the store.
func portions(apps []spec.App) (parts [][]spec.App) {
	const mostBytes = 320 << 10 // sealing and defaults add to it
	size := 0
	for _, app := range apps {
		text, err := json.Marshal(app)
		if size += len(text); parts == nil || err != nil || size > mostBytes || len(parts[len(parts)-1]) == spec.MaxItems {
			parts, size = append(parts, nil), len(text)
		}
		parts[len(parts)-1] = append(parts[len(parts)-1], app)
	}
	return parts
}

// hasStep reports whether an app may have to wait for a step, or a step has its outcome recorded.
func hasStep(apps []spec.App, before api.Apps) bool {
	return slices.ContainsFunc(apps, func(app spec.App) bool {
		old := before[app.Name]
		return app.LooksLikeStep() && len(old.Learned) == 0 && (app.Name != apps[len(apps)-1].Name || !old.Step.IsZero())
	})
}

// isOutdated reports whether the node, or another server, runs a release without deployments.
func isOutdated(err error) bool {
	return api.CodeOf(err) == api.CodeOutdated || api.IsUnknownRoute(err)
}

// refuseAll reports one error for several apps.
func (r *report) refuseAll(ctx context.Context, names []string, err error) {
	if api.CodeOf(err) == api.CodeNotFound && isOutdated(err) {
		err = api.Errorf(api.CodeOutdated, "upgrade it first", "the server that was asked runs an older version of meshnode, "+
			"which cannot change several apps as one unit")
	}
	o, err := r.await(ctx, names[0], api.Change{}, err)
	r.add(ctx, o, err)
	for _, name := range names[1:] {
		r.outcomes = append(r.outcomes, outcome{App: name, Outcome: o.Outcome, Error: err.Error(), Nodes: []api.NodeProgress{}})
	}
}

// printURLs ends a deploy with the addresses of its sites.
func (r *report) printURLs(ctx context.Context, apps []spec.App) {
	if !slices.ContainsFunc(apps, func(app spec.App) bool { return len(app.Web.Hosts) > 0 }) {
		return
	}
	status, _ := api.Ask(ctx, r.client, api.OpStatus, api.None{}) // the deploy has worked all the same
	for _, a := range status.Apps {
		if r.fatal == nil && len(a.URLs) > 0 && !a.Stopped && slices.Contains(namesOf(apps), a.App) {
			r.fatal = r.console.print("%s: %s", a.App, strings.Join(a.URLs, " "))
		}
	}
}
