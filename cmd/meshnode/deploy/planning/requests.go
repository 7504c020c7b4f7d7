package planning

import (
	"context"
	"encoding/json"
	"errors"

	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

// ErrUnchanged reports that an app needed no change.
var ErrUnchanged = errors.New("unchanged")

// Request returns the deployment request for the plan.
func (p Plan) Request() api.DeployRequest {
	req := api.DeployRequest{Project: p.Project, SkipSteps: p.SkipSteps, Canary: p.Canary, Share: p.Share,
		Source: p.Source, Renamed: p.Renamed, Isolate: p.Isolate, AllowProductionSecrets: p.AllowProductionSecrets}
	for _, c := range p.Changes {
		if c.renew {
			req.Renew = append(req.Renew, c.App)
		}
		req.Apps = append(req.Apps, p.withOrder(p.withTrial(c)))
	}
	return req
}

// withTrial returns the wanted app, and exempts its new release from the trial if the plan says so.
func (p Plan) withTrial(c Change) spec.App {
	if p.SkipTrial && (c.renew || !c.Before.SameProcess(c.Want)) {
		return c.Want.WithoutTrial(c.Before)
	}
	return c.Want
}

// withOrder applies the plan's worker replacement order to app. OrderRestart means stop-first for this release only.
func (p Plan) withOrder(app spec.App) spec.App {
	if p.Order == spec.OrderStopFirst && app.Order == spec.OrderStartFirst && !app.Job() {
		app.Order = spec.OrderRestart
	}
	return app
}

// SendSingleChange sends the change of one app.
func (p Plan) SendSingleChange(ctx context.Context, client *api.Client, name string) (changed api.Change, err error) {
	c := p.Find(name)
	switch {
	case c.Action != ActionNone || (p.Grouping == AsOneUnit && !c.Before.SameSettings(c.Want)):
		r := api.StartRequest{App: p.withTrial(c), Replace: p.Replace || c.Action != ActionCreate, Canary: p.Canary, Share: p.Share}
		if !c.renew {
			r.App = p.withOrder(r.App)
		}
		changed, err = Put(ctx, client, c.Before, r)
		if e, ok := errors.AsType[*api.Error](err); ok &&
			p.Grouping == OneByOne &&
			e.Code == api.CodeConflict &&
			e.Remedy == "" {
			e.Remedy = "use reload for new code, -replace for new flags, or another -name"
		}
	case !c.renew:
		return api.Change{App: name, Release: c.Before.Release, Goal: api.GoalOf(c.Before)}, ErrUnchanged
	}
	if err == nil && c.renew {
		return api.Ask(ctx, client, api.OpReload, api.ReloadRequest{Order: p.Order, SkipTrial: p.SkipTrial}, name)
	}
	return changed, err
}

// Put creates or updates one app. old is the version that the request is based on.
func Put(ctx context.Context, client *api.Client, old spec.App, r api.StartRequest) (api.Change, error) {
	apps := []spec.App{r.App}
	return SendWithRebase(ctx, client, apps, api.Apps{old.Name: old}, func() (api.Change, error) {
		r.App = apps[0]
		return api.Ask(ctx, client, api.OpStart, r)
	})
}

// SendWithRebase calls send and retries after version conflicts, updating apps in place. Servers update an app's bookkeeping, such as its
// listen addresses, at any time; only a change by another operator is a real conflict.
func SendWithRebase[T any](ctx context.Context, client *api.Client, apps []spec.App, before api.Apps, send func() (T, error)) (T, error) {
	for {
		resp, err := send()
		if api.CodeOf(err) != api.CodeConflict || !rebaseApps(ctx, client, apps, before) {
			return resp, err
		}
	}
}

// rebaseApps gives apps their latest bookkeeping (Standing) if nothing else has changed, and reports whether a retry may succeed.
func rebaseApps(ctx context.Context, client *api.Client, apps []spec.App, before api.Apps) (changed bool) {
	current, err := client.Apps(ctx, spec.NamesOf(apps))
	for i, app := range apps {
		old, latest := before[app.Name], current[app.Name]
		followsData := old.FollowsData() && latest.FollowsData() && app.FollowsData()
		if followsData && latest.Placement.Pinned { // it has just written its first data
			old.Placement.Pinned = true
			apps[i].Placement.Pinned = true
		}
		if err != nil ||
			latest.Release != old.Release ||
			latest.Stopped != old.Stopped ||
			len(Diff(old.Masked(), latest)) > 0 {
			return false
		}
		changed = changed || latest.Modified != app.Modified
		apps[i].Standing = latest.Standing
	}
	return changed
}

// SplitBySize divides apps into deployments that each fit into one Raft command.
func SplitBySize(apps []spec.App) (parts [][]spec.App) {
	const maxBytes = 320 << 10 // leaves room for encryption and defaults
	size := 0
	for _, app := range apps {
		text, err := json.Marshal(app)
		if size += len(text); parts == nil ||
			err != nil ||
			size > maxBytes ||
			len(parts[len(parts)-1]) == spec.MaxItems {
			parts, size = append(parts, nil), len(text)
		}
		parts[len(parts)-1] = append(parts[len(parts)-1], app)
	}
	return parts
}
