package release

import (
	"context"
	"maps"
	"slices"

	"meshnode/cmd/meshnode/deploy/planning"
	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

func (d *draft) planRelease(ctx context.Context, apps []spec.App) (planning.Plan, error) {
	o := planning.Options{Start: true, Grouping: planning.AsOneUnit, Project: d.id.Project, Canary: d.CanaryServers,
		Share: d.CanaryPercent, LeaveFiles: d.LeaveFiles, SplitData: d.SplitData, Source: &d.id.Source, Renamed: d.id.Renamed,
		AllowProductionSecrets: d.AllowProductionSecrets, Isolate: d.Isolate}
	if len(o.Renamed) > 0 && o.Canary+o.Share > 0 {
		return planning.Plan{}, usagef("a renamed app cannot be a canary; deploy the new name without -canary first")
	}
	current, err := d.findRemovedApps(ctx)
	if err != nil {
		return planning.Plan{}, err
	}
	o.Removed = slices.Sorted(maps.Keys(current))
	for _, old := range d.folder.Current {
		current[old.Name] = old
	}
	for i, app := range apps {
		old := d.folder.Current[app.Name]
		if old.StaysStopped() && !app.Stopped {
			apps[i].Stopped = true // also under a new name
			d.Logf("%s stays stopped; to run it: meshnode start %s", app.Name, api.ShellQuote(app.Name))
		}
	}
	return d.MakePlan(ctx, current, apps, o)
}

// MakePlan asks the cluster what a plan needs to know besides the apps, and returns the plan. It refuses one that leaves files behind.
func (c Caller) MakePlan(ctx context.Context, have api.Apps, apps []spec.App, o planning.Options) (planning.Plan, error) {
	current := planning.Cluster{Apps: have}
	isPlaced := func(a spec.App) bool {
		return !a.Placement.IsZero() || len(a.Bundle.SharedPaths) > 0 || !have[a.Name].Placement.IsZero()
	}
	isNew := func(a spec.App) bool { return have[a.Name].Name == "" } // an earlier app of its project may have left data
	if slices.ContainsFunc(apps, func(a spec.App) bool { return (isPlaced(a) || isNew(a)) && !a.Bundle.IsZero() }) {
		all, err := api.Ask(ctx, c.Client, api.OpProjects, api.None{})
		if err != nil {
			return planning.Plan{}, err
		}
		current.Data, current.Missing, current.Projects = all.Data, all.Missing, all.Projects
	}
	if slices.ContainsFunc(apps, func(a spec.App) bool { return isPlaced(a) || len(current.Data[a.Bundle.Project]) > 0 }) {
		status, err := api.Ask(ctx, c.Client, api.OpStatus, api.None{})
		if err != nil {
			return planning.Plan{}, err
		}
		current.Servers = status.Members
	}
	all := maps.Collect(maps.All(have))
	for _, app := range apps {
		all[app.Name] = app
	}
	for i, app := range apps {
		if app.FollowsData() && len(current.Data.ListFound(app.Bundle.Project)) > 0 && app.OwnsFoundData(maps.All(all)) {
			apps[i].Placement.Pinned = true
		}
	}
	plan := planning.NewPlan(current, apps, o)
	notes, err := plan.CheckFiles()
	for _, note := range notes {
		c.Logf("%s", note)
	}
	return plan, err
}
