package spec

import (
	"cmp"
	"maps"
	"slices"
	"strings"
)

// Project is the cluster's record of the apps deployed from one folder. App.ProjectName links an app to it.
type Project struct {
	// Created is the Raft index of its first deployment. It changes if the project is deleted and deployed again.
	Created uint64 `json:"created"`
	// Undo describes how to roll back the last deployment that created releases.
	Undo []Undo `json:"undo,omitempty"`
	// RolledBack is true if its last deployment failed or was cancelled, and was undone.
	RolledBack bool `json:"rolled_back,omitempty"`
	// Promoted is true if its last deployment was a canary and was promoted.
	Promoted bool `json:"promoted,omitempty"`
	// Restored is true if its last deployment was a rollback that an operator requested.
	Restored bool `json:"restored,omitempty"`
}

// Undo describes how to roll back one app.
type Undo struct {
	App string `json:"app"`
	// Release is the release to restore; 0 if the deployment added the app.
	Release uint64 `json:"release,omitempty"`
	// Bundle names the files that the deployment gave the app.
	Bundle string `json:"bundle,omitempty"`
	// Switches is true if the deployment only stopped or started the app. A rollback starts it again, or stops it if Release is 0.
	Switches bool `json:"switches,omitempty"`
}

// ProjectName returns the app's project, or that of its uploaded files until a deployment sets it. It is "" if nothing was uploaded.
func (a App) ProjectName() string { return cmp.Or(a.Project, a.Bundle.Project) }

// AppsOf returns the apps of a project, in the order of their creation.
func (c *Cluster) AppsOf(project string) (apps []App) {
	for app := range c.Apps.Pointers() {
		if project != "" && app.ProjectName() == project {
			apps = append(apps, *app)
		}
	}
	slices.SortFunc(apps, func(a, b App) int { return cmp.Compare(a.Created, b.Created) })
	return apps
}

// IsStaged reports whether the app belongs to a stage: a separate copy of a project, such as staging.
func (a App) IsStaged() bool { return a.Stage != "" }

// WithStage returns the app assigned to a stage. It changes nothing if stage is empty or the app already has one.
func (a App) WithStage(stage string) App {
	a.Stage = cmp.Or(a.Stage, stage)
	return a
}

// SameSettings reports whether replacing a with b would change nothing. It ignores a one-time restart order (which Lasting drops),
// cluster-managed state (Standing), upload metadata such as the deploying user, and the order of saved flags.
func (a App) SameSettings(b App) bool {
	a.Order = a.Order.Lasting()
	if !a.SameProcess(b) ||
		!a.hasSameSettings(b.Saved) ||
		!maps.Equal(a.Brought, b.Brought) ||
		!maps.Equal(a.Prefers, b.Prefers) {
		return false
	}
	a.Standing, a.Bundle = b.Standing, b.Bundle
	return len(Diff(a.WithSaved(Saved{}), b.WithSaved(Saved{}))) == 0
}

// HaveSharedPath reports whether two apps have a shared path (a path that persists across releases) in common.
func HaveSharedPath(a, b App) bool {
	return slices.ContainsFunc(a.Bundle.SharedPaths, func(path string) bool { return slices.Contains(b.Bundle.SharedPaths, path) })
}

// Restored is the state that is restored from a snapshot along with an app's settings.
type Restored struct {
	Project string `json:"project,omitempty"`
	// Step is the outcome of a run-once app, which does not run again.
	Step Outcome `json:"step,omitempty"`
	// Since is when the release was made, in Unix seconds. It keeps a restored job from running at once, as a new release would.
	Since int64 `json:"since,omitempty"`
	// Placed is the number of workers on each server that received the data of a pinned app (an app that stays with its data).
	Placed map[string]int `json:"placed,omitempty"`
}

// StagedHost returns the host that a stage gets for one of production.
func StagedHost(host, stage string) string {
	if domain, wildcard := strings.CutPrefix(host, "*."); wildcard {
		return "*." + stage + "." + domain
	}
	return stage + "." + host
}

// UpdateSharedEnv applies the arguments of -shared-env to a list: NAME adds, and NAME- removes.
func UpdateSharedEnv(names, args []string) []string {
	names = slices.Clone(names)
	for _, arg := range args {
		name, isRemoval := strings.CutSuffix(arg, "-")
		names = slices.DeleteFunc(names, func(other string) bool { return other == name })
		if !isRemoval {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}
