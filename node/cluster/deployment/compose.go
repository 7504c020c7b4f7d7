package deployment

import (
	"errors"
	"slices"

	"meshnode/node/api"
	"meshnode/store/spec"
)

// Request is what an operator wants, after the node has checked and sealed the apps.
type Request struct {
	// Deployment has everything but the items.
	Deployment spec.Deployment
	Apps       []Wanted
	// RunsSteps is false for a rollback and for a change of settings.
	RunsSteps bool
	// AllowProductionSecrets is as in api.DeployRequest.
	AllowProductionSecrets bool
}

// Wanted is one app of a Request.
type Wanted struct {
	App      spec.App
	Renew    bool   // Renew asks for new workers even if nothing has changed.
	Switches bool   // Switches is as in spec.Item.
	Refusal  string // Refusal says why the app is left as it is.
}

// Activity is what an app's workers do on all servers together.
type Activity struct{ Ready, Alive, Ended, Failed bool }

// ActivityOf sums up the servers' reports.
func ActivityOf(app string, all map[string]api.LocalStatus) (a Activity) {
	for _, l := range all {
		a.Ended = a.Ended || l.Progress[app].Ended > 0
		a.Failed = a.Failed || l.Progress[app].State == api.StateFailed
		for _, w := range l.Workers {
			a.Ready = a.Ready || w.App == app && (w.Status == api.WorkerReady || w.Status == api.WorkerStandby)
			a.Alive = a.Alive || w.App == app && w.PID > 0
		}
	}
	return a
}

// ErrNoCanary says that no app of a request runs on every server.
var ErrNoCanary = errors.New("no app can take a canary")

// Compose returns the deployment for a request. It has no items if nothing would change.
func Compose(r Request, c *spec.Cluster, all map[string]api.LocalStatus) (spec.Deployment, error) {
	d, blocked := r.Deployment, ""
	for i, w := range r.Apps {
		// A PM2 file may end with a program that is not restarted and never ends.
		mayLast := i == len(r.Apps)-1 && d.Project == "" && w.App.Placement.Total != 1
		item, changes := composeItem(w, c, ActivityOf(w.App.Name, all), r.RunsSteps, mayLast)
		switch {
		case w.Refusal != "":
			if item = (spec.Item{App: w.App.Name, State: spec.Skipped, Failure: spec.Failure{Why: w.Refusal}}); w.App.LooksLikeStep() {
				blocked = w.App.Name + " has failed, which stands before it in the file"
			}
		case !changes:
			continue
		case blocked != "":
			item = spec.Item{App: w.App.Name, State: spec.Skipped, Failure: spec.Failure{Why: blocked}}
		}
		d.Items = append(d.Items, item)
	}
	if d.Hold > 0 && (!chooseCanaries(&d) || !slices.ContainsFunc(r.Apps, func(w Wanted) bool { return w.App.Placement.Total == 0 })) {
		return d, ErrNoCanary
	}
	for i := range d.Items {
		d.Items[i].Before = nil // the state machine takes its own
	}
	return d, nil
}

// composeItem decides how one app takes part, and reports whether it changes.
func composeItem(w Wanted, c *spec.Cluster, now Activity, runsSteps, last bool) (item spec.Item, changes bool) {
	want := w.App
	old, exists := c.Apps.Lookup(want.Name)
	want.Standing = spec.Standing{Modified: old.Modified}
	item = spec.Item{App: want.Name, Want: &want, State: spec.Waiting, Switches: w.Switches, Exclusive: !isIndependent(old, want)}
	if exists {
		item.Before = &old
		started := old.Stopped && !want.Stopped
		item.Renew = w.Renew && !want.Stopped && !want.Job() || started && (want.Job() || runsSteps && want.LooksLikeStep())
	}
	switch {
	case !exists || old.Stopped:
	case old.Step.State != spec.Failed && (now.Ready || now.Ended || !old.Step.IsZero()):
		item.Condition = spec.Serving
	default:
		item.Condition = spec.Broken
	}
	item.Role = roleOf(want, old, now, last && (runsSteps || !exists))
	switch {
	case item.Role.Runs():
		settleStep(&item, c, now, runsSteps)
	case want.Stopped && want.Restart.Off && !want.Job() && !old.Step.IsZero(): // without its record, start would run it
		if item.Role = spec.RoleIdleStep; old.Step.State == spec.Failed {
			item.Condition = spec.Broken
		}
	}
	changes = item.MakesRelease() || !old.SameSettings(want)
	return item, changes
}

// roleOf tells steps from other programs that are not restarted.
func roleOf(want, old spec.App, now Activity, last bool) spec.Role {
	switch {
	case !want.LooksLikeStep():
		return ""
	case old.Step.State == spec.Done || old.Step.State == spec.Skipped:
		return spec.RoleStep
	case old.Step.State == spec.Failed:
		return spec.RoleUntriedStep
	case now.Alive || len(old.Learned) > 0:
		return ""
	case now.Ended:
		return spec.RoleStep
	case last: // no app waits for it
		return ""
	}
	return spec.RoleUntriedStep
}

// settleStep decides whether a step runs: once for its files and settings, and again only after a failure.
func settleStep(item *spec.Item, c *spec.Cluster, now Activity, runsSteps bool) {
	if item.Before == nil {
		return
	}
	newest := *item.Before
	if past, refused := c.Past(item.App, newest.Newest); refused {
		newest = past.App
	}
	again := newest.SameProcess(*item.Want)
	failed := newest.Step.State == spec.Failed || newest.Step.State == spec.Running || newest.Step.IsZero() && now.Failed
	switch {
	case !runsSteps:
		item.Role = spec.RoleIdleStep
	case again && failed:
		item.Renew = true
	case item.Renew:
	case again && !newest.Step.IsZero() || !item.MakesRelease():
		item.Role = spec.RoleIdleStep
	}
}

// isIndependent reports whether an app may change while others do: it neither starts nor moves to other ports, which
// another app may have to give up first.
func isIndependent(old, app spec.App) bool {
	return app.Stopped || old.Name != "" && !old.Stopped && slices.Equal(old.Listen, app.Listen) && !mayRefuseClients(old)
}

// mayRefuseClients reports whether an app may hold a port by itself, which is closed while its worker is replaced. A
// later app that connects at its start would fail then. At a port that the node holds, clients wait instead.
func mayRefuseClients(app spec.App) bool {
	return app.Alone() && len(app.Listen)+len(app.Learned) == 0 && !app.Process.Fork && !app.Job()
}

// chooseCanaries holds the rollouts of the apps that run on every server. Other running apps keep their release until the promotion.
// It reports false if such an app would change without any canary.
func chooseCanaries(d *spec.Deployment) bool {
	found, needed := false, false
	for i := range d.Items {
		if item := &d.Items[i]; item.Role == "" && item.Condition == spec.Serving {
			item.Canary = item.Want.Placement.Total == 0 && !item.Want.Job()
			item.Deferred, found = !item.Canary, found || item.Canary && item.MakesRelease()
			needed = needed || item.Deferred && item.MakesRelease() && !item.Want.Job()
		}
	}
	if !found { // nothing would wait for a promotion
		d.Hold, d.Share = 0, 0
	}
	return found || !needed
}

// Repeats reports whether a request asks for what an open deployment does already.
func Repeats(r Request, open spec.Deployment, c *spec.Cluster) bool {
	asked := 0
	for _, w := range r.Apps {
		target := c.Apps.Named(w.App.Name)
		if i := open.IndexOf(w.App.Name); i >= 0 && open.Items[i].Want != nil {
			target, asked = *open.Items[i].Want, asked+1
		}
		if w.Renew || !target.SameSettings(w.App) {
			return false
		}
	}
	return asked > 0
}
