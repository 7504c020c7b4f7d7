package deployment

import (
	"errors"
	"slices"

	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

// Request is an operator's deploy request, after the node has validated the apps and encrypted their secrets.
type Request struct {
	// Deployment has no items (one per app) yet. A canary runs on Hold servers with Share percent of the connections until promoted.
	Deployment spec.Deployment
	Apps       []DesiredApp
	// RunsSteps enables steps (run-once apps, like migrations). It is false for rollbacks and settings changes.
	RunsSteps bool
	// AllowProductionSecrets lets a stage (a copy of a project) have credentials of production.
	AllowProductionSecrets bool
}

// DesiredApp is one app of a Request.
type DesiredApp struct {
	App        spec.App
	Renew      bool   // Renew asks for new workers even if nothing has changed.
	Switches   bool   // Switches means that the app only stops or starts, because one app replaces another.
	SkipReason string // SkipReason, if set, is why the app is left unchanged.
}

// Activity summarizes an app's workers. Each field is true if it holds on any server.
type Activity struct{ Ready, Alive, Ended, Failed bool }

// SummarizeActivity computes an app's Activity from the servers' reports.
func SummarizeActivity(app string, reports map[string]api.LocalStatus) (a Activity) {
	for _, report := range reports {
		a.Ended = a.Ended || report.Progress[app].Ended > 0
		a.Failed = a.Failed || report.Progress[app].State == api.StateFailed
		for _, w := range report.Workers {
			a.Ready = a.Ready ||
				(w.App == app && (w.Status == api.WorkerReady || w.Status == api.WorkerStandby))
			a.Alive = a.Alive || (w.App == app && w.PID > 0)
		}
	}
	return a
}

// ErrNoCanary means that a canary was requested, but no app qualifies: the app must run on every server.
var ErrNoCanary = errors.New("no app can take a canary")

// Compose returns the deployment for a request. It has no items if nothing would change.
func Compose(r Request, c *spec.Cluster, reports map[string]api.LocalStatus) (spec.Deployment, error) {
	d, blockReason := r.Deployment, ""
	for i, w := range r.Apps {
		// An app without restarts is usually a step, but the last app of a PM2 file may be a daemon.
		mayBeDaemon := i == len(r.Apps)-1 && d.Project == "" && !w.App.IsCertainStep()
		item, changes := composeItem(w, c, SummarizeActivity(w.App.Name, reports), r.RunsSteps, mayBeDaemon)
		switch {
		case w.SkipReason != "":
			if item = (spec.Item{App: w.App.Name, State: spec.Skipped, Failure: spec.Failure{Why: w.SkipReason}}); w.App.LooksLikeStep() {
				blockReason = w.App.Name + " has failed, which stands before it in the file"
			}
		case !changes:
			continue
		case blockReason != "":
			item = spec.Item{App: w.App.Name, State: spec.Skipped, Failure: spec.Failure{Why: blockReason}}
		}
		d.Items = append(d.Items, item)
	}
	if d.Hold > 0 && (!chooseCanaries(&d) || !slices.ContainsFunc(r.Apps, func(w DesiredApp) bool { return w.App.Placement.Total == 0 })) {
		return d, ErrNoCanary
	}
	for i := range d.Items {
		d.Items[i].Before = nil // the state machine fills this in itself
	}
	return d, nil
}

func composeItem(w DesiredApp, c *spec.Cluster, activity Activity, runsSteps, mayBeDaemon bool) (item spec.Item, changes bool) {
	want := w.App
	old, exists := c.Apps.Lookup(want.Name)
	// Standing holds the fields that the state machine manages. Keep only the version that this change is based on.
	want.Standing = spec.Standing{Modified: old.Modified}
	item = spec.Item{App: want.Name, Want: &want, State: spec.Waiting, Switches: w.Switches, Exclusive: !isIndependent(old, want)}
	if exists {
		item.Before = &old
		started := old.Stopped && !want.Stopped
		item.Renew = (w.Renew && !want.Stopped && !want.Job()) ||
			(started &&
				(want.Job() || (runsSteps && want.LooksLikeStep())))
		item.Renew = item.Renew ||
			(old.IsScheduleOff() && want.Job() && !want.IsScheduleOff()) // its earlier times are not missed
	}
	switch {
	case !exists || old.Stopped:
	case old.Step.State != spec.Failed &&
		(activity.Ready || activity.Ended || !old.Step.IsZero()):
		item.Condition = spec.Serving
	default:
		item.Condition = spec.Broken
	}
	item.Role = chooseRole(want, old, activity, mayBeDaemon && (runsSteps || !exists))
	switch {
	case item.Role.RunsStep():
		decideStepRun(&item, c, activity, runsSteps)
	case want.Stopped &&
		want.Restart.Off &&
		!want.Job() &&
		!old.Step.IsZero(): // keep the step record, or `start` would run the step
		if item.Role = spec.RoleIdleStep; old.Step.State == spec.Failed {
			item.Condition = spec.Broken
		}
	}
	changes = item.MakesRelease() || !old.SameSettings(want)
	return item, changes
}

// chooseRole returns "" for an ordinary app. An untried step has never finished, and may still turn out to be a daemon.
func chooseRole(want, old spec.App, activity Activity, mayBeDaemon bool) spec.Role {
	switch {
	case !want.LooksLikeStep():
		return ""
	case old.Step.State == spec.Done || old.Step.State == spec.Skipped:
		return spec.RoleStep
	case old.Step.State == spec.Failed:
		return spec.RoleUntriedStep
	// already running, or has opened a port itself (Learned)
	case activity.Alive || len(old.Learned) > 0:
		return ""
	case activity.Ended:
		return spec.RoleStep
	case mayBeDaemon: // no app waits for it
		return ""
	}
	return spec.RoleUntriedStep
}

// decideStepRun runs a step once per version of its files and settings, and again only after a failure. An idle step does not run.
func decideStepRun(item *spec.Item, c *spec.Cluster, activity Activity, runsSteps bool) {
	if item.Before == nil {
		return
	}
	newest := *item.Before
	if past, refused := c.Past(item.App, newest.Newest); refused {
		newest = past.App
	}
	unchanged := newest.SameProcess(*item.Want)
	failed := newest.Step.State == spec.Failed ||
		newest.Step.State == spec.Running ||
		(newest.Step.IsZero() && activity.Failed)
	switch {
	case !runsSteps:
		item.Role = spec.RoleIdleStep
	case unchanged && failed:
		item.Renew = true
	case item.Renew:
	case (unchanged && !newest.Step.IsZero()) || !item.MakesRelease():
		item.Role = spec.RoleIdleStep
	}
}

// isIndependent reports whether an app can change in parallel with others: it needs no port that another app may have to release first.
func isIndependent(old, app spec.App) bool {
	return app.Stopped ||
		(old.Name != "" &&
			!old.Stopped &&
			slices.Equal(old.Listen, app.Listen) &&
			!mayRefuseClients(old))
}

// mayRefuseClients reports whether an app stops before its replacement starts (Alone) and may bind its own port, which is then closed. A
// later app that connects at startup would fail. On a port held by the node, clients wait instead.
func mayRefuseClients(app spec.App) bool {
	return app.Alone() &&
		len(app.Listen)+len(app.Learned) == 0 &&
		!app.Process.Fork &&
		!app.Job()
}

// chooseCanaries marks the apps that run on every server as canaries, and defers other running apps until the promotion. It returns false
// if a deferred app would get a new release although there is no canary.
func chooseCanaries(d *spec.Deployment) bool {
	found, needed := false, false
	for i := range d.Items {
		if item := &d.Items[i]; item.Role == "" && item.Condition == spec.Serving {
			item.Canary = item.Want.Placement.Total == 0 && !item.Want.Job()
			item.Deferred, found = !item.Canary, found || (item.Canary && item.MakesRelease())
			needed = needed ||
				(item.Deferred && item.MakesRelease() && !item.Want.Job())
		}
	}
	if !found { // nothing would wait for a promotion
		d.Hold, d.Share = 0, 0
	}
	return found || !needed
}

// IsDuplicate reports whether r requests the same changes as the open deployment.
func IsDuplicate(r Request, open spec.Deployment, c *spec.Cluster) bool {
	matched := 0
	for _, w := range r.Apps {
		target := c.Apps.Get(w.App.Name)
		if i := open.IndexOf(w.App.Name); i >= 0 && open.Items[i].Want != nil {
			target, matched = *open.Items[i].Want, matched+1
		}
		if w.Renew || !target.SameSettings(w.App) {
			return false
		}
	}
	return matched > 0
}
