package control

import (
	"cmp"
	"context"
	"maps"
	"os"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"

	"meshnode/node/cluster"
	"meshnode/node/cluster/deployment"
	"meshnode/node/cluster/join"
	"meshnode/node/portable/api"
	"meshnode/node/portable/evidence"
	"meshnode/node/previews"
	"meshnode/node/traffic/dataplane/passwords"
	"meshnode/node/workers"
	"meshnode/node/workers/supervisor"
	"meshnode/store/fsm"
	"meshnode/store/spec"
)

// appController commits changes to apps, which the nodes apply later. In a response, Alone means that no old release is a fallback.
type appController struct {
	cluster     *cluster.View
	keys        *join.Keyring
	sup         *supervisor.Supervisor
	workers     *workers.Workers
	previews    *previews.Manager
	credentials *credentialChecker
	log         hclog.Logger
	view        *overview
	searches    map[int]fruitlessSearch // by the PID of a running worker; see hasWritten
}

func (c *appController) routes() []api.Route {
	return []api.Route{
		api.OpStart.Handle(func(ctx context.Context, _ api.Request, in api.StartRequest) (api.Change, error) {
			return c.createOrReplace(ctx, in)
		}),
		api.OpReload.Handle(c.handleReload), api.OpScale.Handle(c.handleScale), api.OpStop.Handle(c.handleStop),
		api.OpDelete.Handle(c.handleDelete), api.OpPurge.Handle(c.handlePurge),
		api.OpMatchSecrets.Handle(c.handleUnchangedSecrets), api.OpMatchProduction.Handle(c.handleMatchProduction),
		api.OpContested.Handle(c.handleContested),
		api.OpReleases.Handle(c.releases), api.OpRollback.Handle(c.rollback), api.OpPromote.Handle(c.promote),
		api.OpDeploy.Handle(c.handleDeploy), api.OpDeployment.Handle(c.handleDeployment).Watchable(watchConfig(c.cluster)),
		api.OpRollbackProject.Handle(c.handleProjectRollback), api.OpDrain.Handle(c.handleDrain), api.OpProjects.Handle(c.handleProjects),
	}
}

// updateApp commits an edited copy of the app. It tries up to five times if the app is modified concurrently.
func (c *appController) updateApp(ctx context.Context, name string, edit func(*spec.App) (newRelease bool, err error)) (api.Change, error) {
	c.catchUpIfBlocked(ctx, name)
	var err error
	for range 5 {
		app, ok := c.cluster.State().Apps.Lookup(name)
		if !ok {
			return api.Change{}, appNotFoundError(c.cluster.State(), name)
		}
		app = app.Clone()
		prev := app.Modified
		var isNew bool
		if isNew, err = edit(&app); err != nil {
			return api.Change{}, err
		}
		if active, locked := c.cluster.State().Deploying(name); isNew && locked {
			return api.Change{}, deployInProgressError(active)
		}
		if isNew && app.Rollout.Open() {
			return api.Change{}, rolloutInProgressError(app)
		}
		put := fsm.Put{App: app, PrevModified: prev, NewRelease: isNew, Serves: isNew && c.isServing(ctx, name), Time: time.Now().Unix()}
		var index uint64
		if index, err = c.cluster.Propose(ctx, fsm.Command{Put: &put}); err == nil {
			changed := c.newChange(name, index)
			changed.Alone, changed.Goal = isNew && !app.Stopped && !put.Serves, api.GoalOf(app)
			return changed, nil
		}
		if api.CodeOf(err) != api.CodeConflict {
			break
		}
	}
	return api.Change{}, err
}

func (c *appController) newChange(name string, index uint64) api.Change {
	app := c.cluster.State().Apps.Get(name)
	return api.Change{App: name, Index: index, Release: app.Release, Goal: api.GoalOf(app)}
}

func (c *appController) createOrReplace(ctx context.Context, r api.StartRequest) (api.Change, error) {
	if isChanging(c.cluster.State(), r.App.Name) {
		_ = c.cluster.CatchUp(ctx) // best effort: the local state may be stale
	}
	checkedBundles := make(map[string]bool)
	noFiles := c.lacksRestoredFiles(ctx, r, checkedBundles)
	if noFiles && !r.App.Stopped {
		r.App.Stopped, r.App.IsRemoved = true, true
	}
	var notes []string
	if r.Restored == nil {
		r.App, notes = c.restoreSecrets(ctx, r.App, r.App.ProjectName())
	}
	app, err := c.prepareStart(ctx, &r, checkedBundles)
	if err != nil {
		return api.Change{}, err
	}
	prev := uint64(0) // must not exist
	if r.Replace {
		prev = fsm.Any
	}
	if app.Modified != 0 {
		prev = app.Modified
	}
	old, ok := c.cluster.State().Apps.Lookup(app.Name)
	if active, locked := c.cluster.State().Deploying(app.Name); locked && !app.SameProcess(old) {
		return api.Change{}, deployInProgressError(active)
	}
	api.Note(ctx, "changed", strings.Join(changedIn(old, app), ","))
	canaryServers, err := c.planCanary(app, r)
	if err != nil {
		return api.Change{}, err
	}
	put := fsm.Put{App: app, PrevModified: prev, Time: time.Now().Unix(), Hold: canaryServers, Share: r.Share, Restored: r.Restored}
	startsWorkers := true
	if ok && prev != 0 {
		// Carry over the listen addresses that the workers have requested at run time.
		app.Learned = old.Learned
		isNew := !app.SameProcess(old)
		if isNew && old.Rollout.Open() {
			return api.Change{}, rolloutInProgressError(old)
		}
		put.Serves = isNew && c.isServing(ctx, app.Name)
		startsWorkers = isNew || old.Stopped
		put.NewRelease = old.Stopped && !app.Stopped && app.Job() // the times that it has slept through are not missed
	}
	index, err := c.cluster.Propose(ctx, fsm.Command{Put: &put})
	if err != nil {
		return api.Change{}, err
	}
	changed := c.newChange(app.Name, index)
	changed.Notes = notes
	changed.Alone, changed.AwaitsFiles, changed.Goal = startsWorkers && !app.Stopped && !put.Serves, noFiles, api.GoalOf(app)
	return changed, nil
}

// prepareStart returns the app as it will be stored, and adapts r.Restored to this cluster.
func (c *appController) prepareStart(ctx context.Context, r *api.StartRequest, checkedBundles map[string]bool) (spec.App, error) {
	app, err := c.prepareApp(ctx, r.App, c.cluster.State().Apps.Get(r.App.Name), checkedBundles)
	if err != nil {
		return app, err
	}
	if r.Restored != nil && r.Restored.Step == spec.Done && app.Placement.Total == 0 {
		r.Restored.Step = spec.Skipped // the step's runs are not restored, so every server would run it again
	}
	state := c.cluster.State()
	old, exists := state.Apps.Lookup(app.Name)
	if r.Restored == nil || exists {
		app = state.InheritProtection(app, old)
		app.Marks.IsDeploy = false
	}
	if r.Restored == nil { // a restore brings back what has run before
		err = cmp.Or(checkTrustedProxies(app, old), c.credentials.checkCredentials(ctx, app, false, false))
	}
	return app, cmp.Or(err, c.checkPlacement(ctx, app), c.checkNotDrained(app))
}

// prepareApp validates app, encrypts its secrets and hashes its passwords. Unchanged passwords keep their hashes from old.
func (c *appController) prepareApp(ctx context.Context, app, old spec.App, checkedBundles map[string]bool) (spec.App, error) {
	app = app.WithDefaults().WithEncodingOf(old)
	if old.IsDatabase() &&
		(app.Service != old.Service || !maps.Equal(app.Env, old.Env) || !slices.Equal(app.Listen, old.Listen) ||
			!reflect.DeepEqual(app.Placement, old.Placement)) {
		return app, managedDatabaseError(old.Name)
	}
	if app.StartsAlone() && old.Name != "" && !old.IsObserved() { // the client read the app before its other workers started
		app = app.WithObserving(false)
	}
	app = app.WithFormerServer(old)
	if err := app.Validate(); err != nil {
		return app, api.Errorf(api.CodeInvalid, "", "%s", strings.ReplaceAll(err.Error(), "\n", "; "))
	}
	if c.keys != nil { // encryption requires a cluster key
		app = app.MovePasswordToSecrets()
	}
	app, err := c.checkAppFiles(ctx, app, checkedBundles)
	if err == nil {
		app, err = c.keys.SealSecrets(app, c.cluster.State().Apps.Get(app.Name))
	}
	if err != nil {
		return app, err
	}
	return passwords.HashAll(app, old)
}

// checkBundle fails if no server has all of b, a release's packed files. It skips bundles in checkedBundles, and adds b to the set.
func (c *appController) checkBundle(ctx context.Context, b spec.Bundle, checkedBundles map[string]bool) error {
	if b.IsZero() || checkedBundles[b.Name] {
		return nil
	}
	checkedBundles[b.Name] = true
	return c.workers.Files.CheckAvailable(ctx, b)
}

// checkAppFiles fails if the app's folder or bundle is missing. For a bundle it also records the deploying operator.
func (c *appController) checkAppFiles(ctx context.Context, app spec.App, checkedBundles map[string]bool) (spec.App, error) {
	if app.Bundle.IsZero() {
		if fi, err := os.Stat(app.Dir); err != nil || !fi.IsDir() {
			return app, api.Errorf(api.CodeInvalid,
				"copy the app to the same path on every server, or set cwd to its path on the servers",
				"the app's folder %s is not on the server %s", app.Dir, c.cluster.Node)
		}
		return app, nil
	}
	if err := c.checkBundle(ctx, app.Bundle, checkedBundles); err != nil {
		return app, err
	}
	if prev := c.cluster.State().Apps.Get(app.Name).Bundle; prev.Name == app.Bundle.Name {
		app.Bundle.By = prev.By
	} else {
		app.Bundle.By = api.CallerOf(ctx).Name()
	}
	return app, nil
}

// planCanary returns how many servers run the release until it is promoted: r.Canary, or r.Share percent. 0 means no canary.
func (c *appController) planCanary(app spec.App, r api.StartRequest) (int, error) {
	canaryServers := c.countCanaryServers(r.Canary, r.Share)
	if canaryServers > 0 && (app.Placement.Total > 0 || c.cluster.CountAlive() < 2) {
		return 0, noCanaryError(app.Name)
	}
	return canaryServers, nil
}

func (c *appController) countCanaryServers(canary, percent int) int {
	if percent > 0 {
		return max(1, c.cluster.CountAlive()*percent/100)
	}
	return min(canary, c.cluster.CountAlive())
}

func noCanaryError(app string) error {
	return api.Errorf(api.CodeInvalid, "leave -canary out", "%s does not run on several servers, which a canary needs", app)
}

// handleReload replaces an app's workers by creating a new release. A step (a one-time task such as a migration) runs again.
func (c *appController) handleReload(ctx context.Context, r api.Request, in api.ReloadRequest) (api.Change, error) {
	c.catchUpIfBlocked(ctx, r.App)
	if state := c.cluster.State(); !state.Apps.Get(r.App).Step.IsZero() {
		step := state.Apps.Get(r.App).Clone()
		step.Stopped = false
		return c.renewStep(ctx, step, deployment.Request{RunsSteps: true, AllowProductionSecrets: in.AllowProductionSecrets}, state)
	}
	return c.updateApp(ctx, r.App, func(a *spec.App) (bool, error) {
		if a.Job() {
			*a = a.WithRequestedRun()
		}
		if in.SkipTrial {
			*a = a.WithoutTrial(*a)
		}
		startsWork := a.IsStaged() && (a.Stopped || a.Job())
		a.Order, a.Stopped = releaseOrder(a.Order, in.Order), false
		if startsWork && !in.AllowProductionSecrets {
			return true, c.credentials.checkStage(ctx, *a, spec.App{})
		}
		return true, nil
	})
}

// releaseOrder returns the worker replacement order for a reload; "" requests the app's own. OrderRestart means stop-first for one release
// only, and Lasting resets it to start-first.
func releaseOrder(configured, requested spec.Order) spec.Order {
	configured = configured.Lasting()
	if configured == spec.OrderStartFirst && requested == spec.OrderStopFirst {
		return spec.OrderRestart
	}
	return configured
}

func (c *appController) handleStop(ctx context.Context, r api.Request, _ api.None) (api.Change, error) {
	return c.updateApp(ctx, r.App, func(a *spec.App) (bool, error) {
		a.IsRemoved = a.HasLeftItsFile()
		a.Stopped = true
		return false, nil
	})
}

func managedDatabaseError(app string) error {
	return api.Errorf(api.CodeConflict, "to move or delete it, see: meshnode help db", "nothing was changed: %s is a database", app)
}

func (c *appController) handleScale(ctx context.Context, r api.Request, in api.ScaleRequest) (api.Change, error) {
	return c.updateApp(ctx, r.App, func(a *spec.App) (bool, error) {
		if a.IsDatabase() {
			return false, managedDatabaseError(a.Name)
		}
		total := a.Placement.Total
		_, isLocked := c.cluster.State().Deploying(r.App)
		if !isLocked &&
			((a.IsLimited() && in.Workers != "1") || a.StartsAlone()) {
			old := *a
			*a = evidence.Withdraw(*a).WithObserving(false)
			if total > 0 && in.Workers != "max" { // scaled back to one, it must again stay with its data
				a.Placement.Total = total
				*a = evidence.KeepPin(*a, old)
			}
		}
		if a.Placement.Total > 0 || (total > 0 && in.Workers != "max") {
			n, err := parseWorkerCount(total, in.Workers)
			if err == nil && n == 0 {
				err = api.Errorf(api.CodeInvalid,
					"give a number, +n or -n, or run: meshnode change "+api.ShellQuote(r.App)+" -total= -i max",
					"%s has %d workers in the whole cluster, so it cannot have one per CPU core", r.App, total)
			}
			a.Placement.Total = n
			return false, err
		}
		n, err := parseWorkerCount(c.workers.PerServerCount(*a), in.Workers)
		a.Workers = n
		return false, err
	})
}

// parseWorkerCount resolves "n", "+n", "-n" or "max" to a worker count. "max" yields 0, which means one worker per CPU core.
func parseWorkerCount(current int, target string) (int, error) {
	if target == "max" {
		return 0, nil
	}
	n, err := strconv.Atoi(target)
	if err != nil {
		return 0, api.Errorf(api.CodeInvalid, "give a number, +n, -n or max", "%q is not a valid number of workers", target)
	}
	if target[0] == '+' || target[0] == '-' {
		n += current
	}
	if n < 1 || n > spec.MaxWorkers {
		return 0, api.Errorf(api.CodeInvalid, "to run none, use: meshnode stop", "%d workers per node is not between 1 and %d", n,
			spec.MaxWorkers)
	}
	return n, nil
}

// checkTrustedProxies refuses settings that would let any client claim an address.
func checkTrustedProxies(app, old spec.App) error {
	trustsAll := func(a spec.App) bool { return len(a.Clients.ProxyProtocol) > 0 && len(a.Clients.TrustedProxies) == 0 }
	if trustsAll(app) &&
		!app.Stopped &&
		(!trustsAll(old) || app.Bundle.Name != old.Bundle.Name) {
		return api.Errorf(api.CodeInvalid,
			"name the load balancer's network: trusted_proxies in the app file, or -trusted-proxy 10.0.0.0/8",
			"%s: with proxy_protocol alone, anybody who reaches the port could claim any address", app.Name)
	}
	return nil
}
