package deployment

import (
	"fmt"
	"maps"
	"slices"

	"meshnode/store/spec"
)

// RollbackOf returns the apps of a project as they were before its last deployment. Apps that it added are stopped, so that they keep
// their settings and secrets. A change of settings is passed over if otherFiles asks for that, or if it leaves nothing to undo.
func RollbackOf(project string, c *spec.Cluster, otherFiles bool) ([]Wanted, error) {
	wanted, err := applyUndo(undoOf(project, c), project, c)
	changes := slices.ContainsFunc(wanted, func(w Wanted) bool { return !c.Apps.Named(w.App.Name).SameSettings(w.App) })
	if err == nil && KeepsFiles(wanted, c) && (otherFiles || !changes) {
		if earlier := undoOfFiles(project, c); len(earlier) > 0 {
			return applyUndo(append(earlier, undoOfAdded(project, earlier, c)...), project, c)
		}
	}
	return wanted, err
}

// KeepsFiles reports whether all apps would go on with the files that they have.
func KeepsFiles(wanted []Wanted, c *spec.Cluster) bool {
	return !slices.ContainsFunc(wanted, func(w Wanted) bool {
		return w.Switches || w.App.Bundle.Name != c.Apps.Named(w.App.Name).Bundle.Name
	})
}

func applyUndo(all []spec.Undo, project string, c *spec.Cluster) (wanted []Wanted, err error) {
	if !slices.ContainsFunc(all, func(u spec.Undo) bool { return u.Release != 0 }) { // a first deployment
		all = nil
	}
	if slices.ContainsFunc(all, func(u spec.Undo) bool { return u.Switches }) { // a renamed app hands its port back as it got it
		all = slices.Clone(all)
		slices.Reverse(all)
	}
	for _, undo := range all {
		now, exists := c.Apps.Lookup(undo.App)
		if !exists && undo.Switches && undo.Release != 0 {
			return nil, fmt.Errorf("the last deploy of %s cannot be undone: it renamed an app, and %s was deleted since", project, undo.App)
		}
		if !exists || now.ProjectName() != project {
			continue
		}
		// The record names no release for an app that was stopped during a rollback, as for a new one.
		if last, served := c.Served(undo.App); undo.Release == 0 && !undo.Switches && served && last.App.Bundle.Name != now.Bundle.Name {
			undo.Release = last.App.Release
		}
		back := now.Clone()
		switch past, kept := c.Past(undo.App, undo.Release); {
		case undo.Release == 0 || undo.Release == now.Release:
			back.Stopped = undo.Release == 0 && !(now.LooksLikeStep() && now.Step.State == spec.Running) // half a migration is the worst
		case !kept:
			return nil, fmt.Errorf("release %d of %s is not kept any more", undo.Release, undo.App)
		default:
			back = Former(past.App, now)
			back.Stopped = now.Stopped
		}
		wanted = append(wanted, Wanted{App: back, Switches: undo.Switches && back.Stopped != now.Stopped})
	}
	if len(wanted) == 0 {
		return nil, fmt.Errorf("%s has no former release that served", project)
	}
	return wanted, nil
}

// undoOf is the recorded way back, unless an older command line has deployed since.
func undoOf(project string, c *spec.Cluster) []spec.Undo {
	recorded := c.Projects[project].Undo
	if slices.ContainsFunc(recorded, func(u spec.Undo) bool { return c.Apps.Named(u.App).Bundle.Name == u.Bundle && u.Bundle != "" }) {
		return recorded
	}
	return undoOfFiles(project, c)
}

// undoOfFiles is every app's last release with other files.
func undoOfFiles(project string, c *spec.Cluster) []spec.Undo {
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

// undoOfAdded lists the apps that have come with the files which are taken back. One whose first release is not kept may be older.
func undoOfAdded(project string, others []spec.Undo, c *spec.Cluster) (undo []spec.Undo) {
	files := c.Apps.Named(others[0].App).Bundle.Name
	for _, app := range c.AppsOf(project) {
		first, kept := c.Past(app.Name, 1)
		if app.Bundle.Name == files && (app.Release == 1 || kept && first.App.Bundle.Name == files) &&
			!slices.ContainsFunc(others, func(u spec.Undo) bool { return u.App == app.Name }) {
			undo = append(undo, spec.Undo{App: app.Name})
		}
	}
	return undo
}

// Former returns a former release as a rollback restores it. The shared paths and secret variables that came later stay.
func Former(past, now spec.App) spec.App {
	back := past.Clone().Scaled(now)
	if !back.Bundle.IsZero() && !now.Bundle.IsZero() { // it may have left another project since
		back.Bundle.Project = now.Bundle.Project
	}
	back.Standing, back.Bundle = now.Standing, back.Bundle.Sharing(now.Bundle)
	back.Stopped = false
	back.Order = back.Order.Lasting()
	kept := []string{spec.WorkersOverride, spec.TotalOverride, spec.PinnedOverride, spec.ServersOverride}
	for _, name := range slices.Sorted(maps.Keys(now.Process.SecretEnv)) {
		_, secret := past.Process.SecretEnv[name]
		if _, plain := past.Env[name]; !plain && !secret && name != spec.BasicAuthPassword {
			back, kept = back.WithSetting(spec.VariableOverride+name, now), append(kept, spec.VariableOverride+name)
		}
	}
	for _, key := range kept {
		back = back.WithOverride(key, slices.Contains(now.Overrides(), key))
	}
	return back
}

// WarnOfLeftFiles names the files that an app is away from when a rollback starts it again. It has the placement of the time before another
// app replaced it.
func WarnOfLeftFiles(wanted []Wanted, c *spec.Cluster, data spec.DataMap) (notes []string) {
	for _, w := range wanted {
		app, rule := w.App, w.App.Placement
		left := slices.DeleteFunc(data.ServersOf(app.Bundle), func(node string) bool {
			return (len(rule.Nodes) == 0 || slices.Contains(rule.Nodes, node)) && (rule.Total == 0 || app.Placed[node] > 0)
		})
		if len(left) > 0 && app.HasOwnFiles() && c.Apps.Named(app.Name).Stopped {
			notes = append(notes, app.DescribeLeftFiles(left))
		}
	}
	return notes
}
