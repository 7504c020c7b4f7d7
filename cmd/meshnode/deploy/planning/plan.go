package planning

import (
	"slices"

	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

// Cluster is the cluster state that a plan is based on.
type Cluster struct {
	Apps     api.Apps           // must include every existing app that the plan touches
	Servers  []api.MemberStatus // may be empty if no app has a placement
	Data     spec.DataMap       // which servers hold app data; may be empty if no app has shared paths
	Missing  []spec.MissingData
	Projects []api.Project // may be empty if Data is
}

// Options controls how a plan is applied.
type Options struct {
	Start   bool       // start stopped apps
	Renew   bool       // replace the workers of unchanged apps too
	Order   spec.Order // worker replacement order; empty for each app's own
	Replace bool       // overwrite an app of the same name that the plan has not seen

	Grouping      Grouping
	Project       string // empty for apps that run in place, without a deploy
	SkipSteps     bool   // update steps (run-once apps, like migrations) without running them
	SkipTrial     bool   // release the apps even if their front page fails
	Canary, Share int    // limit the release to this many servers, or percent of connections, until promoted
	LeaveFiles    bool   // allow moving an app away from the files it has written
	NamesServer   bool   // like LeaveFiles, but only for files on a server that is down
	SplitData     bool   // allow servers or workers to have separate copies of an app's data

	// Source is stored with the project, so that later deploys recognize its folder.
	Source                 *spec.Source
	Removed                []string          // apps to stop, because they have left their file
	Renamed                map[string]string // new app name -> previous name
	AllowProductionSecrets bool              // let a stage use production's secrets
	Isolate                bool              // give an older project its own user, and close its ports
}

// Grouping selects whether a plan is sent as one deployment, which the cluster leader executes, or as a request per app.
type Grouping int

// Grouping values.
const (
	InOrder   Grouping = iota // a deployment only if the order matters
	AsOneUnit                 // always a deployment
	OneByOne                  // never a deployment; the existing apps were not fetched
)

// Plan lists the changes that bring a set of apps to their desired state.
type Plan struct {
	Options
	Changes []Change // in the order of the app file
	current Cluster
}

// NewPlan compares the desired apps with the current cluster state.
func NewPlan(current Cluster, desired []spec.App, opts Options) Plan {
	p := Plan{Options: opts, current: current}
	for _, app := range desired {
		old := current.Apps[app.Name]
		want := app // with OneByOne, the node applies its own defaults
		if opts.Grouping != OneByOne {
			want = InheritState(app, old, opts.Start || opts.Renew)
		}
		c := Compare(old, want)
		c.renew = opts.Renew &&
			old.Name != "" &&
			!old.Stopped &&
			!want.Stopped &&
			!want.Job() &&
			old.SameProcess(want)
		c.Renewed, c.RunsOn = c.Renewed || c.renew, p.describeServers(want)
		p.Changes = append(p.Changes, p.withPredecessor(c)...)
	}
	for _, name := range opts.Removed {
		old := current.Apps[name]
		removed := old.Clone()
		removed.IsRemoved = true
		stop := planStop(old, removed)
		if stopsLast(old) {
			p.Changes = append(p.Changes, stop)
		} else {
			p.Changes = slices.Insert(p.Changes, 0, stop)
		}
	}
	return p
}

// withPredecessor returns c and, for a renamed app, a change that stops the old app.
func (p Plan) withPredecessor(c Change) []Change {
	old := p.current.Apps[p.Renamed[c.App]]
	if old.Name == "" || old.Stopped {
		return []Change{c}
	}
	stop := planStop(old, old.Clone().WithSuccessor(c.App))
	if stopsLast(old) {
		return []Change{c, stop}
	}
	return []Change{stop, c}
}

// planStop returns the change that stops old, and stores it as marked. Lasting drops a one-time replacement order.
func planStop(old, marked spec.App) Change {
	marked.Stopped, marked.Order = true, old.Order.Lasting()
	return Compare(old, marked)
}

// stopsLast is true for a site, which serves until the new workers are ready. Other apps hold a port, or must not run twice (Alone).
func stopsLast(old spec.App) bool {
	return len(old.Web.Hosts) > 0 && len(old.Listen) == 0 && !old.Alone()
}

// InheritState fills in app's defaults, and copies the runtime state (Standing) and stopped flag from old, which is zero for a new app.
func InheritState(app, old spec.App, start bool) spec.App {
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

// Summary returns the text to print before applying the plan. It omits unchanged apps and the settings of new apps.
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

// HasStep reports whether the plan has a step to wait for or record. An app that has opened ports itself (Learned) is not a step.
func (p Plan) HasStep() bool {
	for i, c := range p.Changes {
		if c.Want.LooksLikeStep() && len(c.Before.Learned) == 0 && p.mayBeStep(i) {
			return true
		}
	}
	return false
}

// mayBeStep reports whether the app at position i can be a step. The last app in a PM2 file may be a program that never exits.
func (p Plan) mayBeStep(i int) bool {
	c := p.Changes[i]
	return i < len(p.Changes)-1 ||
		!c.Before.Step.IsZero() ||
		(i > 0 && c.Want.IsCertainStep())
}

// NeedsDeployment reports whether the leader must execute the plan. A deployment locks its apps, so it is avoided where possible.
func (p Plan) NeedsDeployment(detach bool) bool {
	return p.Grouping == AsOneUnit ||
		(p.Grouping == InOrder &&
			(p.HasStep() || (!detach && len(p.Changes) > 1)))
}
