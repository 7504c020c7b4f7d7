package control

import (
	"cmp"
	"context"
	"os"
	"strconv"
	"strings"
	"time"

	"meshnode/node/api"
	"meshnode/node/cluster/deployment"
	"meshnode/node/dataplane/passwords"
	"meshnode/store/fsm"
	"meshnode/store/spec"
)

// apps are the operator's changes of apps. Each is answered once the change is committed; the nodes follow on their own.
type apps struct {
	base
	all *overview
}

func (c *apps) routes() []api.Route {
	return []api.Route{
		api.OpStart.By(func(ctx context.Context, _ api.Request, in api.StartRequest) (api.Change, error) {
			return c.start(ctx, in)
		}),
		api.OpReload.By(c.reload), api.OpScale.By(c.scale), api.OpStop.By(c.stop), api.OpDelete.By(c.delete), api.OpKept.By(c.kept),
		api.OpReleases.By(c.releases), api.OpRollback.By(c.rollback), api.OpPromote.By(c.promote),
		api.OpDeploy.By(c.deploy), api.OpDeployment.By(c.deployment).Watchable(c.watchConfig),
		api.OpRollbackProject.By(c.rollbackProject), api.OpDrain.By(c.drain), api.OpProjects.By(c.projects),
	}
}

// update changes an app from its present version, again if somebody else was faster.
func (c *apps) update(ctx context.Context, name string, change func(*spec.App) (newRelease bool, err error)) (api.Change, error) {
	c.catchUpOn(ctx, name)
	var err error
	for range 5 {
		app, ok := c.cluster.State().Apps.Lookup(name)
		if !ok {
			return api.Change{}, c.notFound(name)
		}
		app = app.Clone()
		prev := app.Modified
		var fresh bool
		if fresh, err = change(&app); err != nil {
			return api.Change{}, err
		}
		if open, locked := c.cluster.State().Deploying(name); fresh && locked {
			return api.Change{}, stillDeploying(open)
		}
		if fresh && app.Rollout.Open() {
			return api.Change{}, still(app)
		}
		put := fsm.Put{App: app, PrevModified: prev, NewRelease: fresh, Serves: fresh && c.serves(ctx, name), Time: time.Now().Unix()}
		var index uint64
		if index, err = c.cluster.Propose(ctx, fsm.Command{Put: &put}); err == nil {
			changed := c.changed(name, index)
			changed.Alone, changed.Goal = fresh && !app.Stopped && !put.Serves, api.GoalOf(app)
			return changed, nil
		}
		if api.CodeOf(err) != api.CodeConflict {
			break
		}
	}
	return api.Change{}, err
}

func (c *apps) changed(name string, index uint64) api.Change {
	app := c.cluster.State().Apps.Named(name)
	return api.Change{App: name, Index: index, Release: app.Release, Goal: api.GoalOf(app)}
}

// start creates or replaces an app.
func (c *apps) start(ctx context.Context, r api.StartRequest) (api.Change, error) {
	if isChanging(c.cluster.State(), r.App.Name) {
		_ = c.cluster.CatchUp(ctx) // if it fails, the refusal stands
	}
	checked := make(map[string]bool)
	waits := c.awaitsFiles(ctx, r, checked)
	r.App.Stopped = r.App.Stopped || waits
	app, err := c.prepare(ctx, r.App, c.cluster.State().Apps.Named(r.App.Name), checked)
	if err == nil {
		r.Restored, err = c.readableRestored(ctx, r.Restored)
	}
	if r.Restored != nil && r.Restored.Step == spec.Done && app.Placement.Total == 0 {
		r.Restored.Step = spec.Skipped // without its runs it would be due on every server
	}
	if err == nil {
		app, err = c.readable(ctx, app)
	}
	if err == nil {
		err = cmp.Or(c.placeable(ctx, app), c.checkNotDrained(app))
	}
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
	if open, locked := c.cluster.State().Deploying(app.Name); locked && !app.SameProcess(old) {
		return api.Change{}, stillDeploying(open)
	}
	api.Note(ctx, "changed", strings.Join(changedIn(old, app), ","))
	hold, err := c.canaries(app, r)
	if err != nil {
		return api.Change{}, err
	}
	put := fsm.Put{App: app, PrevModified: prev, Time: time.Now().Unix(), Hold: hold, Share: r.Share, Restored: r.Restored}
	begins := true
	if ok && prev != 0 {
		app.Learned = old.Learned
		fresh := !app.SameProcess(old)
		if fresh && old.Rollout.Open() {
			return api.Change{}, still(old)
		}
		put.Serves = fresh && c.serves(ctx, app.Name)
		begins = fresh || old.Stopped
		put.NewRelease = old.Stopped && !app.Stopped && app.Job() // it is to run, and not only by the clock
	}
	index, err := c.cluster.Propose(ctx, fsm.Command{Put: &put})
	if err != nil {
		return api.Change{}, err
	}
	changed := c.changed(app.Name, index)
	changed.Alone, changed.AwaitsFiles, changed.Goal = begins && !app.Stopped && !put.Serves, waits, api.GoalOf(app)
	return changed, nil
}

// prepare returns an app as the configuration holds it: checked, and with its secrets sealed. checked holds the bundles that are complete.
// old has the passwords that it keeps.
func (c *apps) prepare(ctx context.Context, app, old spec.App, checked map[string]bool) (spec.App, error) {
	app = app.WithDefaults()
	if err := app.Validate(); err != nil {
		return app, api.Errorf(api.CodeInvalid, "", "%s", strings.ReplaceAll(err.Error(), "\n", "; "))
	}
	if c.keys != nil { // without a cluster key nothing can be sealed
		app = app.MovePasswordToSecrets()
	}
	app, err := c.withFiles(ctx, app, checked)
	if err == nil {
		app, err = c.keys.SealSecrets(app, c.cluster.State().Apps.Named(app.Name))
	}
	if err != nil {
		return app, err
	}
	return passwords.Hashed(app, old)
}

// checkFiles refuses a bundle that no server has in full.
func (c *apps) checkFiles(ctx context.Context, b spec.Bundle, checked map[string]bool) error {
	if b.IsZero() || checked[b.Name] {
		return nil
	}
	checked[b.Name] = true
	return c.o.Workers.Files.Complete(ctx, b)
}

// withFiles refuses an app whose files are not there. For a deployed app it records the operator.
func (c *apps) withFiles(ctx context.Context, app spec.App, checked map[string]bool) (spec.App, error) {
	if app.Bundle.IsZero() {
		if fi, err := os.Stat(app.Dir); err != nil || !fi.IsDir() {
			return app, api.Errorf(api.CodeInvalid, "copy the app to the same path on every server, or name the one where it lies there as cwd",
				"the app's folder %s is not on the server %s", app.Dir, c.cluster.Node)
		}
		return app, nil
	}
	if err := c.checkFiles(ctx, app.Bundle, checked); err != nil {
		return app, err
	}
	if was := c.cluster.State().Apps.Named(app.Name).Bundle; was.Name == app.Bundle.Name {
		app.Bundle.By = was.By
	} else {
		app.Bundle.By = api.CallerOf(ctx).Name()
	}
	return app, nil
}

// canaries is on how many servers a release runs until it is promoted; 0 = it goes on by itself.
func (c *apps) canaries(app spec.App, r api.StartRequest) (int, error) {
	hold := c.canaryServers(r.Canary, r.Share)
	if hold > 0 && (app.Placement.Total > 0 || c.cluster.Alive() < 2) {
		return 0, noCanary(app.Name)
	}
	return hold, nil
}

// canaryServers is the number of servers for a canary. For a share of the connections those are as large a part of them.
func (c *apps) canaryServers(canary, share int) int {
	if share > 0 {
		return max(1, c.cluster.Alive()*share/100)
	}
	return min(canary, c.cluster.Alive())
}

func noCanary(app string) error {
	return api.Errorf(api.CodeInvalid, "leave -canary out", "%s does not run on several servers, of which some could try the release", app)
}

// reload makes a new release of an app, and replaces its workers.
func (c *apps) reload(ctx context.Context, r api.Request, in api.ReloadRequest) (api.Change, error) {
	c.catchUpOn(ctx, r.App)
	if state := c.cluster.State(); !state.Apps.Named(r.App).Step.IsZero() {
		step := state.Apps.Named(r.App).Clone()
		step.Stopped = false
		return c.renewStep(ctx, step, deployment.Request{RunsSteps: true, AllowProductionSecrets: in.AllowProductionSecrets}, state)
	}
	return c.update(ctx, r.App, func(a *spec.App) (bool, error) {
		a.Order, a.Stopped = ordered(a.Order, in.Order), false
		return true, nil
	})
}

// ordered is the order of a new release when the app has one and the operator asks for another, this time only; "" asks for the app's own.
func ordered(own, asked spec.Order) spec.Order {
	own = own.Lasting()
	if own == spec.OrderStartFirst && asked == spec.OrderStopFirst {
		return spec.OrderRestart
	}
	return own
}

// stop ends the workers of an app, and keeps it.
func (c *apps) stop(ctx context.Context, r api.Request, _ api.None) (api.Change, error) {
	return c.update(ctx, r.App, func(a *spec.App) (bool, error) {
		a.Stopped = true
		return false, nil
	})
}

// delete ends the workers of an app, and forgets it.
func (c *apps) delete(ctx context.Context, r api.Request, _ api.None) (api.Change, error) {
	name := r.App
	if !c.cluster.State().Apps.Has(name) {
		return api.Change{}, c.notFound(name)
	}
	c.keepSourceOf(ctx, c.cluster.State().Apps.Named(name))
	index, err := c.cluster.Propose(ctx, fsm.Command{Delete: &fsm.Delete{Name: name, PrevModified: fsm.Any}})
	if err != nil {
		return api.Change{}, err
	}
	return api.Change{App: name, Index: index, Goal: api.GoalDeleted}, nil
}

// scale sets the number of workers, per node or in the whole cluster.
func (c *apps) scale(ctx context.Context, r api.Request, in api.ScaleRequest) (api.Change, error) {
	return c.update(ctx, r.App, func(a *spec.App) (bool, error) {
		if total := a.Placement.Total; total > 0 {
			k, err := scaled(total, in.Workers)
			if err == nil && k == 0 {
				err = api.Errorf(api.CodeInvalid, "give a number, +n or -n", "%s has %d workers in the whole cluster, and no number for each core", r.App, total)
			}
			a.Placement.Total = k
			return false, err
		}
		k, err := scaled(c.o.Workers.Elsewhere(*a), in.Workers)
		a.Workers = k
		return false, err
	})
}

// scaled is the new number of workers per node; "max" is 0, one per core.
func scaled(now int, to string) (int, error) {
	if to == "max" {
		return 0, nil
	}
	k, err := strconv.Atoi(to)
	if err != nil {
		return 0, api.Errorf(api.CodeInvalid, "give a number, +n, -n or max", "%q is no number of workers", to)
	}
	if to[0] == '+' || to[0] == '-' {
		k += now
	}
	if k < 1 || k > spec.MaxWorkers {
		return 0, api.Errorf(api.CodeInvalid, "to run none, use: meshnode stop", "%d workers per node is not between 1 and %d", k, spec.MaxWorkers)
	}
	return k, nil
}

// kept names the secret variables of an app whose value would stay the same, so that a change that is none can be told.
func (c *apps) kept(_ context.Context, r api.Request, in api.KeptRequest) (api.KeptAnswer, error) {
	app := c.cluster.State().Apps.Named(r.App)
	return api.KeptAnswer{Names: append(c.keys.Kept(app, in.Values), passwords.Kept(app, in.Values)...)}, nil
}
