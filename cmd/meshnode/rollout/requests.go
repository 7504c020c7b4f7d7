package rollout

import (
	"context"
	"encoding/json"
	"errors"

	"meshnode/node/api"
	"meshnode/store/spec"
)

// Request returns the deployment that carries the plan out.
func (p Plan) Request() api.DeployRequest {
	req := api.DeployRequest{Project: p.Project, SkipSteps: p.SkipSteps, Canary: p.Canary, Share: p.Share,
		Source: p.Source, Renamed: p.Renamed, Splits: p.Splits, AllowProductionSecrets: p.AllowProductionSecrets}
	for _, c := range p.Changes {
		if c.renew {
			req.Renew = append(req.Renew, c.App)
		}
		req.Apps = append(req.Apps, p.withOrder(c.Want))
	}
	return req
}

// withOrder gives an app the order that the command asks for, for this release only.
func (p Plan) withOrder(app spec.App) spec.App {
	if p.Order == spec.OrderStopFirst && app.Order == spec.OrderStartFirst && !app.Job() {
		app.Order = spec.OrderRestart
	}
	return app
}

// sendOne carries out the change of one app without a deployment.
func (p Plan) sendOne(ctx context.Context, client *api.Client, name string) (changed api.Change, err error) {
	c := p.Find(name)
	switch {
	case c.Action != ActionNone || p.Grouping == AsOneUnit && !c.Before.SameSettings(c.Want):
		r := api.StartRequest{App: c.Want, Replace: p.Replace || c.Action != ActionCreate, Canary: p.Canary, Share: p.Share}
		if !c.renew {
			r.App = p.withOrder(r.App)
		}
		changed, err = Put(ctx, client, c.Before, r)
		if e, ok := errors.AsType[*api.Error](err); ok && p.Grouping == OneByOne && e.Code == api.CodeConflict && e.Remedy == "" {
			e.Remedy = "use reload for new code, -replace for new flags, or another -name"
		}
	case !c.renew:
		return api.Change{App: name, Release: c.Before.Release, Goal: api.GoalOf(c.Before)}, ErrUnchanged
	}
	if err == nil && c.renew {
		return api.Ask(ctx, client, api.OpReload, api.ReloadRequest{Order: p.Order}, name)
	}
	return changed, err
}

// Put makes one app what a request says. old is the version that the operator has seen.
func Put(ctx context.Context, client *api.Client, old spec.App, r api.StartRequest) (api.Change, error) {
	apps := []spec.App{r.App}
	return sendWithRebase(ctx, client, apps, api.Apps{old.Name: old}, func() (api.Change, error) {
		r.App = apps[0]
		return api.Ask(ctx, client, api.OpStart, r)
	})
}

// sendWithRebase repeats a request that has met a newer version of its apps. The servers change their own records of an app at any time,
// such as where its workers listen; only a change by another operator is a real conflict. It updates apps in place.
func sendWithRebase[T any](ctx context.Context, client *api.Client, apps []spec.App, before api.Apps, send func() (T, error)) (T, error) {
	for {
		answer, err := send()
		if api.CodeOf(err) != api.CodeConflict || !rebase(ctx, client, apps, before) {
			return answer, err
		}
	}
}

// rebase reports whether trying again may help.
func rebase(ctx context.Context, client *api.Client, apps []spec.App, before api.Apps) (moved bool) {
	present, err := client.Apps(ctx, spec.NamesOf(apps))
	for i, app := range apps {
		old, now := before[app.Name], present[app.Name]
		if err != nil || now.Release != old.Release || now.Stopped != old.Stopped || len(Diff(old.Masked(), now)) > 0 {
			return false
		}
		moved = moved || now.Modified != app.Modified
		apps[i].Standing = now.Standing
	}
	return moved
}

// splitBySize divides apps into deployments that fit into one command of the store.
func splitBySize(apps []spec.App) (parts [][]spec.App) {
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
