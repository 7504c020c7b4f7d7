package fsm

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"meshnode/store/spec"
)

// Deploy is the command that opens a deployment, with one item per app. Want is an item's new definition, and Want.Modified the version
// that it replaces (0 for a new app). Each item must be Waiting, or Skipped with a reason if the proposer rejected it.
type Deploy struct {
	Deployment spec.Deployment `json:"deployment"`
}

func (d *Deploy) validate() error {
	items := d.Deployment.Items
	if len(items) == 0 || len(items) > spec.MaxItems {
		return fmt.Errorf("items: %d apps, want 1 to %d", len(items), spec.MaxItems)
	}
	if d.Deployment.Time <= 0 || d.Deployment.Parallel < 1 {
		return errors.New("time, parallel: missing")
	}
	for i, item := range items {
		switch {
		case d.Deployment.IndexOf(item.App) != i:
			return fmt.Errorf("items: %s is named twice", item.App)
		case item.State == spec.Skipped:
			continue
		case item.State != spec.Waiting || item.Want == nil || item.Want.Name != item.App:
			return fmt.Errorf("items: %s is not a waiting app", item.App)
		}
		// Validate it like a single-app update. Hold and Share are the canary's server count and traffic percentage.
		put := Put{App: *item.Want, Hold: d.Deployment.Hold, Share: d.Deployment.Share}
		if _, err := put.normal(); err != nil {
			return err
		}
	}
	return nil
}

func applyDeploy(next *spec.Cluster, c *Deploy) error {
	d := c.Deployment
	d.ID, d.State, d.Items = next.Index, spec.Running, slices.Clone(d.Items)
	if _, busy := next.DeployingProject(d.Project); busy {
		return fmt.Errorf("project %s: %w", d.Project, ErrRollout)
	}
	if countOpen(next.Deployments) >= spec.MaxOpenDeployments {
		return fmt.Errorf("%w deployments at a time: at most %d", ErrTooMany, spec.MaxOpenDeployments)
	}
	for i := range d.Items {
		if err := admitItem(next, &d.Items[i]); err != nil {
			return err
		}
	}
	if err := checkDeployHosts(next, d); err != nil {
		return err
	}
	next.Deployments = append(slices.Clone(next.Deployments), d)
	editProject(next, d.Project, func(p *spec.Project) { p.RolledBack, p.Promoted, p.Restored = false, false, false })
	closeIfFinal(next, &next.Deployments[len(next.Deployments)-1])
	return nil
}

// admitItem checks that the app is unchanged since it was read, saves it in Before, and clears Want's cluster-managed fields (Standing).
func admitItem(next *spec.Cluster, item *spec.Item) error {
	if item.State != spec.Waiting || item.Want == nil {
		item.State, item.Want, item.Before = spec.Skipped, nil, nil
		return nil
	}
	old, exists := next.Apps.Lookup(item.App)
	if _, busy := next.Deploying(item.App); busy || old.Rollout.Open() {
		return fmt.Errorf("app %s: %w", item.App, ErrRollout)
	}
	if old.Modified != item.Want.Modified {
		return fmt.Errorf("app %s: %w", item.App, ErrConflict)
	}
	want := *item.Want
	want.Standing = spec.Standing{}
	if item.Want, item.Before, item.Release = &want, nil, old.Release; exists {
		item.Before = &old
	}
	if item.MakesRelease() {
		item.Release = max(old.Release, old.Newest) + 1
	}
	return nil
}

func countOpen(all []spec.Deployment) (open int) {
	for _, d := range all {
		if d.IsOpen() {
			open++
		}
	}
	return open
}

// editDeployment replaces a deployment in next with a copy that is safe to modify, and returns the copy.
func editDeployment(next *spec.Cluster, id uint64) *spec.Deployment {
	next.Deployments = slices.Clone(next.Deployments)
	d := &next.Deployments[slices.IndexFunc(next.Deployments, func(d spec.Deployment) bool { return d.ID == id })]
	d.Items = slices.Clone(d.Items)
	return d
}

func editProject(next *spec.Cluster, name string, change func(*spec.Project)) {
	if name == "" {
		return
	}
	project, exists := next.Projects[name]
	if !exists {
		project.Created = next.Index
	}
	change(&project)
	all := make(map[string]spec.Project, len(next.Projects)+1)
	maps.Copy(all, next.Projects)
	all[name] = project
	next.Projects = all
}

func dropEmptyProjects(next *spec.Cluster) {
	if len(next.Projects) == 0 {
		return
	}
	used := make(map[string]bool)
	for app := range next.Apps.Pointers() {
		used[app.ProjectName()] = true
	}
	next.Projects = maps.Clone(next.Projects)
	maps.DeleteFunc(next.Projects, func(name string, _ spec.Project) bool {
		_, open := next.DeployingProject(name)
		return !used[name] && !open
	})
	if len(next.Projects) == 0 {
		next.Projects = nil
	}
}

// closeIfFinal ends a deployment once all its items are final, and invalidates d. The project records whether the deployment was undone
// (RolledBack), or was itself a requested rollback (Restored).
func closeIfFinal(next *spec.Cluster, d *spec.Deployment) {
	if slices.ContainsFunc(d.Items, func(i spec.Item) bool { return !i.State.IsFinal() }) {
		return
	}
	switch {
	case d.State == spec.RolledBack:
	case slices.ContainsFunc(d.Items, func(i spec.Item) bool { return i.State != spec.Done }):
		d.State = spec.Failed
	default:
		d.State = spec.Done
	}
	editProject(next, d.Project, func(p *spec.Project) {
		p.RolledBack, p.Restored = d.State == spec.RolledBack && !d.Rollback, d.State != spec.RolledBack && d.Rollback
		if undo := buildUndo(*d); len(undo) > 0 && d.State != spec.RolledBack {
			p.Undo = undo
		}
	})
	for i := range d.Items {
		d.Items[i].Want, d.Items[i].Before = nil, nil
	}
	// Move it to the end of the list, so that finished deployments are dropped oldest first.
	ended := *d
	next.Deployments = append(slices.DeleteFunc(next.Deployments, func(o spec.Deployment) bool { return o.ID == ended.ID }), ended)
	if len(next.Deployments)-countOpen(next.Deployments) > spec.MaxEndedDeployments {
		oldest := slices.IndexFunc(next.Deployments, func(o spec.Deployment) bool { return !o.IsOpen() })
		next.Deployments = slices.Delete(next.Deployments, oldest, oldest+1)
	}
	dropEmptyProjects(next)
}

// buildUndo returns rollback records for the apps that got a new release, or were only stopped or started (Switches).
func buildUndo(d spec.Deployment) (undo []spec.Undo) {
	for _, item := range d.Items {
		if item.State != spec.Done && item.State != spec.Failed {
			continue
		}
		if !item.MakesRelease() &&
			!item.Switches &&
			!(d.Rollback && item.Want.Stopped) {
			continue
		}
		entry := spec.Undo{App: item.App, Bundle: item.Want.Bundle.Name, Switches: item.Switches}
		if item.Before != nil && !(d.Rollback && item.Before.Stopped) {
			entry.Release = item.Before.Release
		}
		undo = append(undo, entry)
	}
	return undo
}

// checkUnlocked rejects a Put for an app that an open deployment may still change. Scaling and stopping are always allowed.
func checkUnlocked(next *spec.Cluster, p *Put) error {
	if _, locked := next.Deploying(p.App.Name); !locked {
		return nil
	}
	old, exists := next.Apps.Lookup(p.App.Name)
	want := p.App
	want.Workers, want.Stopped, want.Placement.Total, want.Standing = old.Workers, old.Stopped, old.Placement.Total, old.Standing
	if !exists || p.NewRelease || len(spec.Diff(old, want)) > 0 {
		return fmt.Errorf("app %s: %w", p.App.Name, ErrRollout)
	}
	return nil
}
