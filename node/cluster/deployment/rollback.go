package deployment

import (
	"fmt"
	"slices"

	"meshnode/node/portable/evidence"
	"meshnode/store/spec"
)

// PlanRollback returns a project's apps as they were before its last deployment. Added apps are stopped, not deleted, to keep their
// settings and secrets. A settings-only deployment is skipped if filesOnly is set or if it left nothing to undo.
func PlanRollback(project string, c *spec.Cluster, filesOnly bool) ([]DesiredApp, error) {
	desired, err := applyUndo(findUndo(project, c), project, c)
	changes := slices.ContainsFunc(desired, func(w DesiredApp) bool { return !c.Apps.Get(w.App.Name).SameSettings(w.App) })
	if err == nil &&
		KeepsFiles(desired, c) &&
		(filesOnly || !changes) {
		if earlier := undoLastBundle(project, c); len(earlier) > 0 {
			return applyUndo(append(earlier, undoAddedApps(project, earlier, c)...), project, c)
		}
	}
	return desired, err
}

// KeepsFiles reports whether every app keeps its bundle (the release's packed files), and none switches (starts or stops) for a rename.
func KeepsFiles(desired []DesiredApp, c *spec.Cluster) bool {
	return !slices.ContainsFunc(desired, func(w DesiredApp) bool {
		return w.Switches || w.App.Bundle.Name != c.Apps.Get(w.App.Name).Bundle.Name
	})
}

func applyUndo(all []spec.Undo, project string, c *spec.Cluster) (desired []DesiredApp, err error) {
	if !slices.ContainsFunc(all, func(u spec.Undo) bool { return u.Release != 0 }) { // a first deployment
		all = nil
	}
	if slices.ContainsFunc(all, func(u spec.Undo) bool { return u.Switches }) { // so that a renamed app hands its port back
		all = slices.Clone(all)
		slices.Reverse(all)
	}
	for _, undo := range all {
		cur, exists := c.Apps.Lookup(undo.App)
		if !exists && undo.Switches && undo.Release != 0 {
			return nil, fmt.Errorf("the last deploy of %s cannot be undone: it renamed an app, and %s was deleted since", project, undo.App)
		}
		if !exists || cur.ProjectName() != project {
			continue
		}
		// Release 0 means a new app, but is also recorded for an app stopped by a rollback. Served finds its last accepted release.
		if last, served := c.Served(undo.App); undo.Release == 0 &&
			!undo.Switches &&
			served &&
			last.App.Bundle.Name != cur.Bundle.Name {
			undo.Release = last.App.Release
		}
		app := cur.Clone()
		switch past, kept := c.Past(undo.App, undo.Release); {
		case undo.Release == 0 || undo.Release == cur.Release:
			app.Stopped = undo.Release == 0 && !(cur.LooksLikeStep() && cur.Step.State == spec.Running) // never interrupt a migration
			app.IsRemoved = app.Stopped && !cur.StaysStopped()
		case !kept:
			return nil, fmt.Errorf("release %d of %s is not kept any more", undo.Release, undo.App)
		default:
			app = RestoreRelease(past.App, cur)
			app.Stopped, app.IsRemoved = cur.Stopped, cur.IsRemoved
		}
		desired = append(desired, DesiredApp{App: app, Switches: undo.Switches && app.Stopped != cur.Stopped})
	}
	if len(desired) == 0 {
		return nil, fmt.Errorf("%s has no previous release that served", project)
	}
	swapSuccessors(desired)
	return desired, nil
}

// swapSuccessors records that an app which returns has replaced its own successor.
func swapSuccessors(desired []DesiredApp) {
	for i, returning := range desired {
		successor := returning.App.ReplacedBy
		j := slices.IndexFunc(desired, func(w DesiredApp) bool { return w.App.Name == successor && w.App.Stopped })
		if j >= 0 && !returning.App.Stopped {
			desired[i].App, desired[j].App = returning.App.WithSuccessor(""), desired[j].App.WithSuccessor(returning.App.Name)
		}
	}
}

// findUndo returns the project's recorded undo list, or derives one if an older CLI version has deployed since.
func findUndo(project string, c *spec.Cluster) []spec.Undo {
	recorded := c.Projects[project].Undo
	if slices.ContainsFunc(recorded, func(u spec.Undo) bool { return c.Apps.Get(u.App).Bundle.Name == u.Bundle && u.Bundle != "" }) {
		return recorded
	}
	return undoLastBundle(project, c)
}

// undoLastBundle returns, for each app on the newest bundle, its last accepted release with a different bundle.
func undoLastBundle(project string, c *spec.Cluster) []spec.Undo {
	apps := c.AppsOf(project)
	var newest spec.App
	for _, app := range apps {
		if !app.Bundle.IsZero() && app.Since >= newest.Since {
			newest = app
		}
	}
	var undo []spec.Undo
	for _, app := range apps {
		for _, past := range slices.Backward(c.History[app.Name]) {
			if app.Bundle.Name == newest.Bundle.Name && past.Refused == "" && past.App.Bundle.Name != app.Bundle.Name {
				undo = append(undo, spec.Undo{App: app.Name, Release: past.App.Release})
				break
			}
		}
	}
	return undo
}

// undoAddedApps lists the apps added with the bundle being rolled back. It skips apps whose first release was pruned: they may be older.
func undoAddedApps(project string, others []spec.Undo, c *spec.Cluster) (undo []spec.Undo) {
	bundleName := c.Apps.Get(others[0].App).Bundle.Name
	for _, app := range c.AppsOf(project) {
		first, kept := c.Past(app.Name, 1)
		if app.Bundle.Name == bundleName &&
			(app.Release == 1 || (kept && first.App.Bundle.Name == bundleName)) &&
			!slices.ContainsFunc(others, func(u spec.Undo) bool { return u.App == app.Name }) {
			undo = append(undo, spec.Undo{App: app.Name})
		}
	}
	return undo
}

// RestoreRelease returns the app as rolled back to past. It keeps cur's worker count, placement, bookkeeping fields (Standing), shared
// paths (which outlast releases) and added secrets. Lasting drops a worker replacement order that applied to one release only.
func RestoreRelease(past, cur spec.App) spec.App {
	app := evidence.Carry(evidence.Withdraw(past.Clone()), cur).WithObserving(cur.IsObserved()).Scaled(cur)
	if !app.Bundle.IsZero() && !cur.Bundle.IsZero() { // it may have left another project since
		app.Bundle.Project = cur.Bundle.Project
	}
	app.Standing, app.Bundle = cur.Standing, app.Bundle.WithSharedPaths(cur.Bundle)
	app.Stopped = false
	app.Order = app.Order.Lasting()
	keptOverrides := []string{spec.WorkersOverride, spec.TotalOverride, spec.PinnedOverride, spec.ServersOverride}
	if slices.Contains(cur.Overrides, spec.StickyOverride) && app.Web.IsHTTP() == cur.Web.IsHTTP() {
		app, keptOverrides = app.WithSetting(spec.StickyOverride, cur), append(keptOverrides, spec.StickyOverride)
	}
	for _, name := range cur.SecretVariables() {
		_, secret := past.Process.SecretEnv[name]
		if _, plain := past.Env[name]; !plain && !secret && name != spec.BasicAuthPassword {
			app, keptOverrides = app.WithSetting(spec.VariableOverride+name, cur), append(keptOverrides, spec.VariableOverride+name)
		}
	}
	for _, key := range keptOverrides {
		app = app.WithOverride(key, slices.Contains(cur.Overrides, key))
	}
	app.Protection = cur.Protection
	app.Brought, app.Prefers = cur.Brought, cur.Prefers
	return app
}

// WarnOfStrandedFiles warns about replaced apps that a rollback would start with their old placement, away from their files' servers.
func WarnOfStrandedFiles(desired []DesiredApp, c *spec.Cluster, data spec.DataMap) (notes []string) {
	for _, w := range desired {
		app, rule := w.App.WithFoundData(data), w.App.Placement
		stranded := slices.DeleteFunc(data.ServersOf(app.Bundle), func(node string) bool {
			return (len(rule.Nodes) == 0 || slices.Contains(rule.Nodes, node)) &&
				(rule.Total == 0 || app.Placed[node] > 0)
		})
		if len(stranded) > 0 && app.HasOwnFiles() && c.Apps.Get(app.Name).Stopped {
			notes = append(notes, app.DescribeLeftFiles(stranded))
		}
	}
	return notes
}
