package spec

import (
	"maps"
	"slices"
	"strings"
)

// Limits of deployments.
const (
	// MaxItems is the largest number of apps in one deployment.
	MaxItems = 256
	// MaxOpenDeployments is how many deployments may run at a time.
	MaxOpenDeployments = 64
	// MaxEndedDeployments is how many finished deployments stay in the configuration.
	MaxEndedDeployments = 32
)

// Outcome is the state of a deployment, of one of its apps, or of a step.
type Outcome string

// The outcomes.
const (
	Waiting    Outcome = "waiting"
	Running    Outcome = "running"
	Done       Outcome = "done"
	Failed     Outcome = "failed"
	RolledBack Outcome = "rolled-back"
	Skipped    Outcome = "skipped"
)

// Final reports whether nothing is left to do.
func (o Outcome) Final() bool { return o != Waiting && o != Running }

// Role is how a deployment treats an app.
type Role string

// The roles. An ordinary app has none.
const (
	// RoleStep is a program that must end well before later apps change.
	RoleStep Role = "step"
	// RoleUntriedStep is a step that has never ended, and may turn out to be a server.
	RoleUntriedStep Role = "untried-step"
	// RoleIdleStep is a step that gets a release and does not run.
	RoleIdleStep Role = "idle-step"
)

// Runs reports whether the app is a step that the deployment runs.
func (r Role) Runs() bool { return r == RoleStep || r == RoleUntriedStep }

// Condition is the state in which a deployment found an app. A new or stopped app has none.
type Condition string

// The conditions.
const (
	Serving Condition = "serving"
	Broken  Condition = "broken"
)

// Deployment is a change of several apps that the leader carries out.
type Deployment struct {
	// ID is the Raft index of the command that proposed it.
	ID uint64 `json:"id"`
	// Project is empty for apps that run in place.
	Project string `json:"project,omitempty"`
	// Rollback is true if it restores former releases.
	Rollback bool `json:"rollback,omitempty"`
	// Hold and Share are those of the canaries' rollouts, until the deployment is promoted.
	Hold  int `json:"hold,omitempty"`
	Share int `json:"share,omitempty"`
	// Parallel is how many apps change at a time.
	Parallel int `json:"parallel"`
	// Settle is how long workers without predecessors must stay up, in seconds.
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
	// Renew asks for a new release although no process setting has changed.
	Renew bool `json:"renew,omitempty"`
	// Switches is true if the app only stops or starts, for another one that replaces it. A rollback undoes that.
	Switches bool `json:"switches,omitempty"`
	// Canary is true if the app's rollout is held. Deferred is true if the app waits for the promotion.
	Canary   bool `json:"canary,omitempty"`
	Deferred bool `json:"deferred,omitempty"`
	// Want and Before are the app's new and former version, while the deployment is open. A new app has no Before.
	Want   *App    `json:"want,omitempty"`
	Before *App    `json:"before,omitempty"`
	State  Outcome `json:"state"`
	// Release is the release that the deployment gives the app, and Index the Raft index at which it did.
	Release uint64  `json:"release,omitempty"`
	Index   uint64  `json:"index,omitempty"`
	Failure Failure `json:"failure,omitzero"`
}

// Failure says why an app of a deployment has failed or was left out.
type Failure struct {
	Why  string   `json:"why"`
	Node string   `json:"node,omitempty"`
	Tail []string `json:"tail,omitempty"`
}

// MakesRelease reports whether the app of an open deployment gets a new release.
func (i Item) MakesRelease() bool {
	return i.Before == nil || i.Renew || !i.Want.SameProcess(*i.Before)
}

// Open reports whether the leader still works on it.
func (d Deployment) Open() bool { return d.State == Running }

// Atomic reports whether all apps go back if one fails.
func (d Deployment) Atomic() bool {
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
		if !d.Open() {
			return false
		}
		i := d.IndexOf(app)
		return i >= 0 && (!d.Items[i].State.Final() || d.Atomic())
	})
}

// DeployingProject returns the open deployment of a project.
func (c *Cluster) DeployingProject(name string) (Deployment, bool) {
	return c.findDeployment(func(d Deployment) bool { return d.Open() && name != "" && d.Project == name })
}

func (c *Cluster) findDeployment(match func(Deployment) bool) (Deployment, bool) {
	if i := slices.IndexFunc(c.Deployments, match); i >= 0 {
		return c.Deployments[i], true
	}
	return Deployment{}, false
}

// PendingVersions returns the versions of an app that open deployments hold.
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

// WithoutDeployments returns the configuration as a snapshot holds it. Apps that may still go back have their former version.
func (c *Cluster) WithoutDeployments() *Cluster {
	return c.settled(func(app App) App {
		app.Project, app.Step = "", Step{}
		return app
	})
}

// Settled is WithoutDeployments, but each app keeps its project and the outcome of its step.
func (c *Cluster) Settled() *Cluster { return c.settled(func(app App) App { return app }) }

func (c *Cluster) settled(strip func(App) App) *Cluster {
	out, apps := *c, make(map[string]App, c.Apps.Len())
	out.Sources, out.Data = nil, nil // older commands could not read the snapshot; its summary has the sources
	out.Projects, out.Deployments, out.History = nil, nil, make(map[string][]Past, len(c.History))
	for name, app := range c.Apps.All() {
		if d, open := c.Deploying(name); open && d.Atomic() {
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
	maps.DeleteFunc(out.Settings, func(key, _ string) bool { return strings.HasPrefix(key, DrainPrefix) }) // servers are not restored
	return &out
}
