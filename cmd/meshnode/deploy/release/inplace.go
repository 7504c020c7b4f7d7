package release

import (
	"context"
	"slices"

	"meshnode/cmd/meshnode/deploy/planning"
	"meshnode/cmd/meshnode/deploy/project"
	"meshnode/node/portable/api"
	"meshnode/node/portable/evidence"
	"meshnode/node/workers/reconcile"
	"meshnode/store/spec"
)

// ScaleInPlace limits a new app that runs without a deploy, as flags would, if its packages show state. namesNumber is true if the command
// or the file has given it a number of workers.
func (c Caller) ScaleInPlace(ctx context.Context, app spec.App, namesNumber bool) (spec.App, error) {
	if !evidence.KeepsRunning(app) ||
		!app.Placement.IsZero() ||
		(namesNumber && app.Workers != 1) {
		return app, nil
	}

	clues := evidence.DropHandled(project.ReadClues(app.Dir, app), app, nil)
	chosen := evidence.Choose(app.WithScaling(spec.Scaling{Clues: clues}))
	_, limiting := evidence.Judge(clues)
	reason, _ := evidence.Explain(limiting, clues)
	name := api.ShellQuote(app.Name)
	if chosen.Web.Sticky != app.Web.Sticky {
		c.Logf("%s keeps each client on one worker, because %s; to balance by load: meshnode change %s -sticky none",
			app.Name, reason, name)
		return app.WithSetting(spec.StickyOverride, chosen).WithOverride(spec.StickyOverride, true), nil
	}
	if !chosen.IsLimited() {
		return app, nil
	}

	status, err := api.Ask(ctx, c.Client, api.OpStatus, api.None{})
	if err != nil {
		return app, err
	}
	hosts := planning.FindHosts(status.Members, app)
	if len(hosts) == 0 {
		return app, nil
	}

	i := max(0, slices.IndexFunc(hosts, func(h reconcile.Host) bool { return h.Name == status.Node }))
	c.Logf("%s gets one worker on %s, because %s; to use every core: meshnode change %s -i max -on-node=",
		app.Name, hosts[i].Name, reason, name)
	return planning.PlaceWithData(app, hosts[i].Name), nil
}

// NamesNumber reports whether the file gives an app a number of workers.
func (f *AppFile) NamesNumber(app string) bool {
	return slices.Contains(f.keys[app], spec.WorkersOverride) || slices.Contains(f.keys[app], spec.TotalOverride)
}

// limitPM2Runs has the steps and jobs of a PM2 file run once in the cluster, as they did under PM2.
func (f *AppFile) limitPM2Runs(c Caller, apps []spec.App, current map[string]spec.App) {
	for i, app := range apps {
		if !app.LooksLikeStep() && !app.Job() {
			continue
		}
		app.Scaling.Chosen = ""
		apps[i] = app

		old := current[app.Name]
		isDaemon := old.Name != "" &&
			old.Step.IsZero() &&
			!old.Job() &&
			!old.IsLimited()
		isNamed := slices.Contains(f.keys[app.Name], spec.TotalOverride) || slices.Contains(app.Overrides, spec.TotalOverride) ||
			slices.Contains(app.Overrides, spec.WorkersOverride)
		if !app.Process.PM2 ||
			app.Workers != 1 ||
			app.Web.IsSite() ||
			!app.Service.IsZero() ||
			isDaemon ||
			isNamed {
			continue
		}

		apps[i] = evidence.LimitToOne(app)
		if old.Name != "" && !old.Placement.IsSingle() {
			c.Logf("%s now runs once in the cluster, as under PM2; to run it on each server, give it total: 0", app.Name)
		}
	}
}
