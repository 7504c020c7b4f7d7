package workers

import (
	"context"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"meshnode/node/cluster"
	"meshnode/node/portable/api"
	"meshnode/node/portable/config"
	"meshnode/node/traffic/dataplane"
	"meshnode/node/workers/appdata"
	"meshnode/node/workers/assets"
	"meshnode/node/workers/delivery"
	"meshnode/node/workers/reconcile"
	"meshnode/store/spec"
)

// Options configures New.
type Options struct {
	Settings config.Settings
	Folder   string // the data folder
	Cores    int    // CPU cores available to workers
	Cluster  *cluster.View
	Plane    *dataplane.Plane   // owns the listeners and the process supervisor
	Files    *delivery.Delivery // downloads and unpacks releases
	Data     *appdata.Store
	Assets   *assets.Manager
	Secrets  func(spec.App) ([]string, error)  // returns an app's secret variables as "NAME=value"
	Renew    func(node string) (uint64, error) // grants a lease locally when this node is the leader
	Logger   hclog.Logger
	// GrantZero grants instance numbers locally when this node is the leader.
	GrantZero func(api.ZeroRequest) ([]string, error)
}

// Workers keeps this server's worker processes in line with the cluster configuration.
type Workers struct {
	Files *delivery.Delivery
	Data  *appdata.Store
	// Assets serves files of other releases to pages that are still open in browsers.
	Assets *assets.Manager

	opts       Options
	cluster    *cluster.View
	plane      *dataplane.Plane
	log        hclog.Logger
	lease      lease         // the leader's time-limited permission to run singletons
	completed  completedRuns // owned by the reconcile loop
	dirty      dirtySet
	zero       zeroClaims
	steps      *stepRunner    // starts run-once deploy steps, such as migrations
	tracked    spec.Selection // apps whose last run the cluster records
	singletons spec.Selection // apps with one worker in the whole cluster

	startedAt    time.Time
	postponed    postponedStops
	slotsChanged chan struct{} // has the start of a job recorded at once
	finish       sync.Once
	isFinishing  atomic.Bool // the server is about to stop
}

// New returns a Workers without starting any process.
func New(opts Options) *Workers {
	steps := newStepRunner()
	if opts.Cluster.IsTemporary() {
		steps.markerDir = filepath.Join(opts.Folder, "steps", opts.Cluster.ID)
	}
	return &Workers{Files: opts.Files, Data: opts.Data, Assets: opts.Assets, opts: opts, cluster: opts.Cluster, plane: opts.Plane,
		log: opts.Logger, completed: make(completedRuns),
		zero:  zeroClaims{wake: make(chan struct{}, 1), byApp: make(map[string]zeroClaim)},
		steps: steps, startedAt: time.Now(), postponed: make(postponedStops), slotsChanged: make(chan struct{}, 1)}
}

// Run reconciles workers until ctx ends. The lease is renewed until leaseCtx ends, because a shutdown may take longer than a lease lasts.
func (w *Workers) Run(ctx, leaseCtx context.Context) {
	w.plane.Supervisor.FilterSchedules(w.isScheduleOff)
	w.loadLease() // before the first round, or running singletons would be restarted
	var wg sync.WaitGroup
	defer wg.Wait()
	changed := make(chan struct{}, 1)
	wg.Go(func() { w.triggerLoop(ctx, changed) })
	loop := reconcile.NewLoop(w, changed, w.plane.Supervisor.Changed(), w.Files.Arrived())
	wg.Go(func() { w.leaseLoop(leaseCtx) })
	wg.Go(func() { w.claimZeroLoop(leaseCtx) })
	for _, run := range []func(context.Context){w.recordRunsLoop, w.proposeClaimsLoop} {
		wg.Go(func() { run(ctx) })
	}
	w.cluster.AwaitCurrent(ctx) // wait for an up-to-date configuration; running workers are unaffected
	for _, run := range []func(context.Context){w.Files.Run, loop.Run} {
		wg.Go(func() { run(ctx) })
	}
}

// WantedCount returns how many workers of an app this node should run right now.
func (w *Workers) WantedCount(app spec.App) int {
	if w.needsLease(app) && !w.canRunSingletons() {
		return 0
	}
	return w.AssignedCount(app)
}

// AssignedCount returns how many workers of an app the configuration assigns to this node, including a singleton awaiting its lease.
func (w *Workers) AssignedCount(app spec.App) int {
	switch p := app.Placement; {
	case app.IsDatabase() && slices.Contains(p.Nodes, w.cluster.Node): // also on a server without workers, or a drained one
		return 1
	case w.opts.Settings.NoWorkers, w.cluster.IsTemporary() && app.NeedsPermanentServer():
		return 0
	// A drained server stops the apps that the leader will not move. Total is the cluster-wide worker count; 0 means every server.
	case (p.Total == 0 || p.Pinned || len(app.Placed) == 0) &&
		w.cluster.State().IsDrained(w.cluster.Node):
		return 0
	case p.Pinned && len(p.Nodes) > 0 && !slices.Contains(p.Nodes, w.cluster.Node): // Placed may be from before its data moved
		return 0
	case p.Total > 1 && len(app.Placed) == 0: // not yet assigned to servers (Placed); keep the current workers
		return min(len(w.plane.Supervisor.StatusOf(app.Name)), p.Total)
	case p.Total > 0, app.StartsAlone():
		return app.Placed[w.cluster.Node]
	case !p.Allows(w.cluster.Node, w.opts.Settings.Zone, w.opts.Settings.Tags):
		return 0
	}
	return w.PerServerCount(app)
}

// FindAwaitedData returns the missing data without which the app does not start here, or the zero value.
func (w *Workers) FindAwaitedData(app spec.App) spec.MissingData {
	c := w.cluster.State()
	if len(c.Data[app.Bundle.Project]) == 0 {
		return spec.MissingData{}
	}
	return c.FindAwaitedData(app, w.cluster.Node, w.cluster.PermanentNames())
}

// minCopies is the minimum number of servers that store an app's files, so that a replacement for a lost server can fetch them.
const minCopies = 2

// ShouldStoreFiles reports whether this server stores an app's files in case it must run the app later or a peer needs them.
func (w *Workers) ShouldStoreFiles(app spec.App) bool {
	switch {
	case w.cluster.IsTemporary(): // fetches only the apps it runs
		return false
	case w.cluster.HasTemporary(): // temporary servers may be the only ones running the app
		return true
	case w.opts.Settings.NoWorkers:
		return false
	case app.Placement.Allows(w.cluster.Node, w.opts.Settings.Zone, w.opts.Settings.Tags):
		return true
	}
	members := w.cluster.Members()
	preferred := 0 // servers that rank ahead of this one
	for name, m := range members {
		if app.Placement.Allows(name, m.Zone, m.Tags) || name < w.cluster.Node {
			preferred++
		}
	}
	return preferred < minCopies
}

// PerServerCount returns how many workers of an app this server would run, ignoring placement.
func (w *Workers) PerServerCount(app spec.App) int {
	if app.Workers == 0 {
		return w.opts.Cores
	}
	return app.Workers
}
