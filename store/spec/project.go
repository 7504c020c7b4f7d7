package spec

import (
	"cmp"
	"slices"
	"strings"
)

// Project is what the cluster remembers of the apps that are deployed from one folder. They name it in App.ProjectName.
type Project struct {
	// Created is the Raft index of its first deployment. A project that is deleted and deployed again has another one.
	Created uint64 `json:"created"`
	// Undo leads back from the last deployment that made releases.
	Undo []Undo `json:"undo,omitempty"`
	// RolledBack is true if its last deployment went back.
	RolledBack bool `json:"rolled_back,omitempty"`
	// Promoted is true if its last deployment was a canary and was promoted.
	Promoted bool `json:"promoted,omitempty"`
	// Restored is true if its last deployment was a rollback.
	Restored bool `json:"restored,omitempty"`
}

// Undo says how one app goes back.
type Undo struct {
	App string `json:"app"`
	// Release is the release to restore; 0 if the deployment added the app.
	Release uint64 `json:"release,omitempty"`
	// Bundle names the files that the deployment gave the app.
	Bundle string `json:"bundle,omitempty"`
	// Switches is as in Item: the app starts again, or stops if Release is 0.
	Switches bool `json:"switches,omitempty"`
}

// ProjectName is the project of a deployed app, and empty for an app that runs in place. An app that no deployment has changed yet
// belongs to the project that its folder is named after.
func (a App) ProjectName() string { return cmp.Or(a.Project, a.Bundle.Project) }

// AppsOf returns the apps of a project, in the order of their creation.
func (c *Cluster) AppsOf(project string) (apps []App) {
	for app := range c.Apps.Shared() {
		if project != "" && app.ProjectName() == project {
			apps = append(apps, *app)
		}
	}
	slices.SortFunc(apps, func(a, b App) int { return cmp.Compare(a.Created, b.Created) })
	return apps
}

// stagePrefix begins the entry of Process.Typed that names an app's stage. There it outlasts snapshots and older command lines.
const stagePrefix = "stage="

// IsStaged reports whether an app is a copy that was deployed to a stage.
func (a App) IsStaged() bool { return a.Stage() != "" }

// Stage returns the stage to which an app was deployed; empty for none.
func (a App) Stage() string {
	for _, word := range a.Process.Typed {
		if stage, ok := strings.CutPrefix(word, stagePrefix); ok {
			return stage
		}
	}
	return ""
}

// InStage returns the app marked as a copy for a stage, unless that is empty.
func (a App) InStage(stage string) App {
	if stage != "" && !a.IsStaged() {
		a.Process.Typed = append(slices.Clone(a.Process.Typed), stagePrefix+stage)
	}
	return a
}

// SameSettings reports whether changing a into b would change nothing. Who deployed the same files is no change.
func (a App) SameSettings(b App) bool {
	a.Order = a.Order.Lasting()
	if !a.SameProcess(b) {
		return false
	}
	a.Standing, a.Bundle = b.Standing, b.Bundle
	a.Process.Typed, b.Process.Typed = slices.Sorted(slices.Values(a.Process.Typed)), slices.Sorted(slices.Values(b.Process.Typed))
	return len(Diff(a, b)) == 0
}

// HaveSharedPath reports whether two apps name the same shared path.
func HaveSharedPath(a, b App) bool {
	return slices.ContainsFunc(a.Bundle.SharedPaths, func(path string) bool { return slices.Contains(b.Bundle.SharedPaths, path) })
}

// Restored is what an app brings from a snapshot besides its settings.
type Restored struct {
	Project string `json:"project,omitempty"`
	// Step is the outcome of its step, which does not run again.
	Step Outcome `json:"step,omitempty"`
	// Since is App.Since. A job runs at once only if its release is new.
	Since int64 `json:"since,omitempty"`
	// Placed are the servers that have got the data of a pinned app.
	Placed map[string]int `json:"placed,omitempty"`
}
