package workers

import (
	"context"
	"path/filepath"
	"sync"

	"github.com/hashicorp/go-hclog"

	"meshnode/node/cluster"
	"meshnode/node/config"
	"meshnode/node/dataplane"
	"meshnode/node/reconcile"
	"meshnode/node/workers/assets"
	"meshnode/node/workers/delivery"
	"meshnode/store/spec"
)

// Options are what New needs.
type Options struct {
	Settings config.Settings
	Folder   string // Folder is the data folder.
	Cores    int    // Cores of this server that the workers may use (count).
	Cluster  *cluster.View
	Plane    *dataplane.Plane
	Files    *delivery.Delivery // Files are those of what is deployed.
	Assets   *assets.Keeper
	Secrets  func(spec.App) ([]string, error)  // Secrets are an app's secret variables as a worker gets them, "NAME=value".
	Renew    func(node string) (uint64, error) // Renew is how this server asks itself for a lease, where it leads.
	Logger   hclog.Logger
}

// Workers are those that this server has.
type Workers struct {
	// Files are those of what is deployed, which workers run on.
	Files *delivery.Delivery
	// Assets are the files of other releases that open pages ask for.
	Assets *assets.Keeper

	o       Options
	cluster *cluster.View
	plane   *dataplane.Plane
	log     hclog.Logger
	lease   lease
	ended   endedRuns // only the reconcile loop uses it
	review  review
	steps   *stepRunner
	former  formerRun
	noted   spec.Selection // the apps whose last run the cluster notes
	once    spec.Selection // the apps that are to run once in the cluster
}

// New returns the workers of this server, of which none is started yet.
func New(o Options) *Workers {
	steps := newStepRunner()
	if o.Cluster.IsTemporary() {
		steps.folder = filepath.Join(o.Folder, "steps", o.Cluster.ID)
	}
	return &Workers{Files: o.Files, Assets: o.Assets, o: o, cluster: o.Cluster, plane: o.Plane, log: o.Logger, ended: make(endedRuns),
		steps: steps}
}

// Run makes the workers follow the configuration until ctx ends. The lease is kept until leased ends: a stop may take longer than it holds.
func (w *Workers) Run(ctx, leased context.Context) {
	w.recallLease() // before the first look at what is wanted: what is to run once would be ended and started anew
	var wait sync.WaitGroup
	defer wait.Wait()
	changed := make(chan struct{}, 1)
	wait.Go(func() { w.pokeLoop(ctx, changed) })
	loop := reconcile.NewLoop(w, changed, w.plane.Supervisor.Changed(), w.Files.Arrived())
	wait.Go(func() { w.keepLease(leased) })
	for _, run := range []func(context.Context){w.keepRuns, w.keepClaims} {
		wait.Go(func() { run(ctx) })
	}
	w.cluster.AwaitCurrent(ctx) // what runs already goes on meanwhile
	for _, run := range []func(context.Context){w.Files.Run, loop.Run} {
		wait.Go(func() { run(ctx) })
	}
}

// Wanted is how many workers of an app this node should have now.
func (w *Workers) Wanted(app spec.App) int {
	if app.Placement.Once() && !w.mayRunOnce() {
		return 0
	}
	return w.Given(app)
}

// Given is how many workers of an app the configuration gives this node. One that is to run once in the cluster is among them while it has to wait for the lease.
func (w *Workers) Given(app spec.App) int {
	switch p := app.Placement; {
	case w.o.Settings.NoWorkers, w.cluster.IsTemporary() && app.NeedsPermanentServer():
		return 0
	// The leader moves the other apps.
	case (p.Total == 0 || p.Pinned || len(app.Placed) == 0) && w.cluster.State().IsDrained(w.cluster.Node):
		return 0
	case p.Total > 1 && len(app.Placed) == 0: // a moment ago it ran on every server: nobody stops before it is known who goes on
		return min(len(w.plane.Supervisor.StatusOf(app.Name)), p.Total)
	case p.Total > 0:
		return app.Placed[w.cluster.Node]
	case !p.Allows(w.cluster.Node, w.o.Settings.Zone, w.o.Settings.Tags):
		return 0
	}
	return w.Elsewhere(app)
}

// copies is how many servers have the files of an app that fewer may run (count): such a server may be lost for good, and a new one take its name.
const copies = 2

// Holds reports whether this server keeps the files of an app for the day on which it has to run it, or another server needs them.
func (w *Workers) Holds(app spec.App) bool {
	switch {
	case w.cluster.IsTemporary(): // it fetches what it runs
		return false
	case w.cluster.HasTemporary(): // they may be the only servers that run the app
		return true
	case w.o.Settings.NoWorkers:
		return false
	case app.Placement.Allows(w.cluster.Node, w.o.Settings.Zone, w.o.Settings.Tags):
		return true
	}
	members := w.cluster.Members()
	before := 0 // servers that keep them rather than this one
	for name, m := range members {
		if app.Placement.Allows(name, m.Zone, m.Tags) || name < w.cluster.Node {
			before++
		}
	}
	return before < copies
}

// Elsewhere is how many workers of an app a node like this one has if it runs any.
func (w *Workers) Elsewhere(app spec.App) int {
	if app.Workers == 0 {
		return w.o.Cores
	}
	return app.Workers
}
