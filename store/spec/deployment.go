package spec

import (
	"maps"
	"slices"
	"strings"
)

const (
	// MaxItems is the largest number of apps in one deployment.
	MaxItems = 256
	// MaxOpenDeployments is how many deployments may run at a time.
	MaxOpenDeployments = 64
	// MaxEndedDeployments is how many finished deployments stay in the configuration.
	MaxEndedDeployments = 32
)

// Outcome is the state of a deployment, of one of its apps, or of a step (a run-once program such as a migration).
type Outcome string

// Values of Outcome.
const (
	Waiting    Outcome = "waiting"
	Running    Outcome = "running"
	Done       Outcome = "done"
	Failed     Outcome = "failed"
	RolledBack Outcome = "rolled-back"
	Skipped    Outcome = "skipped"
)

// IsFinal reports whether nothing is left to do.
func (o Outcome) IsFinal() bool { return o != Waiting && o != Running }

// Role selects how a deployment treats an app.
type Role string

// Values of Role. An ordinary app has the empty role.
const (
	// RoleStep is a program that must succeed before later apps change.
	RoleStep Role = "step"
	// RoleUntriedStep is configured like a step but has not succeeded yet, so it may turn out to be a long-running program.
	RoleUntriedStep Role = "untried-step"
	// RoleIdleStep is a step that the deployment updates without running it.
	RoleIdleStep Role = "idle-step"
)

// RunsStep reports whether the app is a step that the deployment runs.
func (r Role) RunsStep() bool { return r == RoleStep || r == RoleUntriedStep }

// Condition is an app's health before the deployment. It is empty for a new or stopped app.
type Condition string

// Values of Condition.
const (
	Serving Condition = "serving"
	Broken  Condition = "broken"
)

// Deployment is a change of several apps that the leader carries out.
type Deployment struct {
	// ID is the Raft index of the command that proposed it.
	ID uint64 `json:"id"`
	// Project is empty for apps that run from files already on the servers.
	Project string `json:"project,omitempty"`
	// Rollback is true if it restores previous releases.
	Rollback bool `json:"rollback,omitempty"`
	// Hold is how many servers run a canary release until it is promoted, and Share its percentage of connections; 0 for no limit.
	Hold  int `json:"hold,omitempty"`
	Share int `json:"share,omitempty"`
	// Parallel is how many apps change at a time.
	Parallel int `json:"parallel"`
	// Settle is how long new workers that replace no others must stay up, in seconds.
	Settle float64 `json:"settle_seconds,omitempty"`
	// Time is when it was proposed, in seconds of Unix time by the proposer's clock.
	Time  int64   `json:"time"`
	State Outcome `json:"state"`
	Items []Item  `json:"items"`
}

// Item is one app of a deployment.
type Item struct {
	App       string    `json:"app"`
	Role      Role      `json:"role,omitempty"`
	Condition Condition `json:"condition,omitempty"`
	// Exclusive is true if the app begins only when earlier apps are ready, and later ones wait for it.
	Exclusive bool `json:"exclusive,omitempty"`
	// Renew forces a new release even if no process setting has changed.
	Renew bool `json:"renew,omitempty"`
	// Switches is true if the app is only stopped or started, because one app replaces another. A rollback reverses this.
	Switches bool `json:"switches,omitempty"`
	// Canary is true if Hold and Share apply to the app. Deferred is true if the app changes only after the canary is promoted.
	Canary   bool `json:"canary,omitempty"`
	Deferred bool `json:"deferred,omitempty"`
	// Want and Before are the app's new and previous version, while the deployment is open. A new app has no Before.
	Want   *App    `json:"want,omitempty"`
	Before *App    `json:"before,omitempty"`
	State  Outcome `json:"state"`
	// Release is the release that the deployment gives the app, and Index the Raft index at which it did.
	Release uint64  `json:"release,omitempty"`
	Index   uint64  `json:"index,omitempty"`
	Failure Failure `json:"failure,omitzero"`
}

// Failure is the reason why an app of a deployment failed or was skipped.
type Failure struct {
	Why  string   `json:"why"`
	Node string   `json:"node,omitempty"`
	Tail []string `json:"tail,omitempty"` // last output of the worker that failed
}

// MakesRelease reports whether the app of an open deployment gets a new release.
func (i Item) MakesRelease() bool {
	return i.Before == nil || i.Renew || !i.Want.SameProcess(*i.Before)
}

// IsOpen reports whether the deployment is still in progress.
func (d Deployment) IsOpen() bool { return d.State == Running }

// IsAtomic reports whether all apps roll back if one fails.
func (d Deployment) IsAtomic() bool {
	return d.Project != "" && slices.ContainsFunc(d.Items, func(i Item) bool { return i.Condition == Serving })
}

// IndexOf returns the position of an app among the items, or -1.
func (d Deployment) IndexOf(app string) int {
	return slices.IndexFunc(d.Items, func(i Item) bool { return i.App == app })
}

// Deployment returns an open or recent deployment.
func (c *Cluster) Deployment(id uint64) (Deployment, bool) {
	return c.findDeployment(func(d Deployment) bool { return d.ID == id })
}

// Deploying returns the open deployment that may still change an app.
func (c *Cluster) Deploying(app string) (Deployment, bool) {
	return c.findDeployment(func(d Deployment) bool {
		if !d.IsOpen() {
			return false
		}
		i := d.IndexOf(app)
		return i >= 0 && (!d.Items[i].State.IsFinal() || d.IsAtomic())
	})
}

// DeployingProject returns the open deployment of a project.
func (c *Cluster) DeployingProject(name string) (Deployment, bool) {
	return c.findDeployment(func(d Deployment) bool { return d.IsOpen() && name != "" && d.Project == name })
}

func (c *Cluster) findDeployment(match func(Deployment) bool) (Deployment, bool) {
	if i := slices.IndexFunc(c.Deployments, match); i >= 0 {
		return c.Deployments[i], true
	}
	return Deployment{}, false
}

// PendingVersions returns the new and previous versions of an app in all open deployments.
func (c *Cluster) PendingVersions(app string) (versions []App) {
	for _, d := range c.Deployments {
		if i := d.IndexOf(app); i >= 0 {
			for _, version := range []*App{d.Items[i].Want, d.Items[i].Before} {
				if version != nil {
					versions = append(versions, *version)
				}
			}
		}
	}
	return versions
}

// WithoutDeployments returns the configuration to save in a snapshot. Apps that may still roll back are saved in their previous version.
func (c *Cluster) WithoutDeployments() *Cluster {
	return c.stripDeployments(func(app App) App {
		app.Project, app.Step = "", Step{}
		return app
	})
}

// Settled is like WithoutDeployments, but each app keeps its project and the outcome of its step.
func (c *Cluster) Settled() *Cluster { return c.stripDeployments(func(app App) App { return app }) }

func (c *Cluster) stripDeployments(strip func(App) App) *Cluster {
	out, apps := *c, make(map[string]App, c.Apps.Len())
	out.Sources, out.Data = nil, nil // a snapshot stores the sources separately
	out.Projects, out.Deployments, out.History = nil, nil, make(map[string][]Past, len(c.History))
	for name, app := range c.Apps.All() {
		if d, open := c.Deploying(name); open && d.IsAtomic() {
			before := d.Items[d.IndexOf(name)].Before
			if before == nil {
				continue
			}
			app = *before
		}
		apps[name] = strip(app)
		for _, past := range c.History[name] {
			if past.App = strip(past.App); past.App.Release != app.Release {
				out.History[name] = append(out.History[name], past)
			}
		}
	}
	out.Apps, out.Settings = NewApps(apps), maps.Clone(c.Settings)
	maps.DeleteFunc(out.Settings, func(key, _ string) bool { return strings.HasPrefix(key, DrainPrefix) }) // drop drained-server marks
	return &out
}
