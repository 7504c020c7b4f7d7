package rollout

import (
	"meshnode/node/api"
	"meshnode/store/spec"
)

// Cluster is what a plan knows of the cluster.
type Cluster struct {
	Apps    api.Apps           // at least those that the plan is about, if they exist
	Servers []api.MemberStatus // may be empty if no app has a placement
	Data    spec.DataMap       // may be empty if no app has shared paths
}

// Options say what a command wants besides making the apps as described.
type Options struct {
	Start   bool       // stopped apps start
	Renew   bool       // the workers of unchanged apps are replaced
	Order   spec.Order // in which they are replaced; empty for each app's own
	Replace bool       // an app takes the place of one of its name that the plan has not seen

	Grouping      Grouping
	Project       string // empty for apps that run in place
	SkipSteps     bool   // steps get their settings, and do not run
	Canary, Share int    // as in api.StartRequest
	LeaveFiles    bool   // an app may start away from its written files

	// These are as in api.DeployRequest.
	Source                         *spec.Source
	Renamed                        map[string]string
	Splits, AllowProductionSecrets bool
	// StopsRenamed stops the apps that Renamed replaces. It needs servers that record projects.
	StopsRenamed bool
}

// Grouping says whether the apps of a plan change in one deployment.
type Grouping int

// The groupings.
const (
	InOrder   Grouping = iota // a deployment if there is an order to keep
	AsOneUnit                 // always a deployment
	OneByOne                  // never; the plan has not read the apps
)

// Plan is what becomes of some apps.
type Plan struct {
	Options
	Changes []Change // in the order of the app file
	current Cluster
}

// NewPlan compares apps as they are described with the cluster.
func NewPlan(current Cluster, desired []spec.App, o Options) Plan {
	p := Plan{Options: o, current: current}
	for _, app := range desired {
		old := current.Apps[app.Name]
		want := app // without a version to compare it with, the node adds its own defaults
		if o.Grouping != OneByOne {
			want = BaseOn(app, old, o.Start || o.Renew)
		}
		c := Compare(old, want)
		c.renew = o.Renew && old.Name != "" && !old.Stopped && !want.Stopped && !want.Job() && old.SameProcess(want)
		c.Renewed, c.RunsOn = c.Renewed || c.renew, p.describeServers(want)
		p.Changes = append(p.Changes, p.withPredecessor(c)...)
	}
	return p
}

// withPredecessor adds the stop of the app that a renamed one replaces. A site's new workers are ready before that. Other apps may need
// its port, or must not run twice.
func (p Plan) withPredecessor(c Change) []Change {
	old := p.current.Apps[p.Renamed[c.App]]
	if !p.StopsRenamed || old.Name == "" || old.Stopped {
		return []Change{c}
	}
	stopped := old.Clone()
	stopped.Stopped, stopped.Order = true, old.Order.Lasting()
	stop := Compare(old, stopped)
	if len(old.Web.Hosts) > 0 && len(old.Listen) == 0 && !old.Alone() {
		return []Change{c, stop}
	}
	return []Change{stop, c}
}

// BaseOn completes a described app with what no file says: the version that it replaces, and whether it is stopped. old is zero for a
// new app.
func BaseOn(app, old spec.App, start bool) spec.App {
	app = app.WithDefaults()
	if old.Name == "" {
		return app
	}
	app.Standing = old.Standing
	app.Stopped = old.Stopped && (app.Stopped || !start)
	return app
}

// Names returns the names of the plan's apps.
func (p Plan) Names() []string {
	names := make([]string, len(p.Changes))
	for i, c := range p.Changes {
		names[i] = c.App
	}
	return names
}

// Find returns the change of one app.
func (p Plan) Find(name string) Change {
	for _, c := range p.Changes {
		if c.App == name {
			return c
		}
	}
	return Change{}
}

// IsEmpty reports whether nothing would change.
func (p Plan) IsEmpty() bool {
	for _, c := range p.Changes {
		if c.Action != ActionNone {
			return false
		}
	}
	return true
}

// Summary is the text that a command prints before it carries the plan out. It leaves out unchanged apps, and the keys of new ones.
func (p Plan) Summary() string {
	var shown []Change
	for _, c := range p.Changes {
		if c.RunsOn = ""; c.Action == ActionCreate {
			c.Differences = nil
		}
		if c.Action != ActionNone {
			shown = append(shown, c)
		}
	}
	return Describe(shown)
}

// hasStep reports whether an app may have to wait for a step, or a step has its outcome recorded.
func (p Plan) hasStep() bool {
	for i, c := range p.Changes {
		if c.Want.LooksLikeStep() && len(c.Before.Learned) == 0 && p.mayBeStep(i) {
			return true
		}
	}
	return false
}

// mayBeStep reports whether the place of an app allows that. The last one of a PM2 file may be a program that never ends.
func (p Plan) mayBeStep(i int) bool {
	c := p.Changes[i]
	return i < len(p.Changes)-1 || !c.Before.Step.IsZero() || i > 0 && c.Want.Placement.Total == 1
}

// needsDeployment reports whether the leader carries the plan out. A deployment locks its apps, so it is not used without need.
func (p Plan) needsDeployment(detach bool) bool {
	return p.Grouping == AsOneUnit || p.Grouping == InOrder && (p.hasStep() || !detach && len(p.Changes) > 1)
}

// worksOneByOne reports whether single requests give the same result, as servers without deployments need it.
func (p Plan) worksOneByOne() bool {
	return !p.hasStep() && (p.Project == "" || len(p.Changes) == 1 && !p.Changes[0].Want.IsStaged())
}
