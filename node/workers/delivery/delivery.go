package delivery

import (
	"context"
	"fmt"
	"path/filepath"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"golang.org/x/time/rate"

	"meshnode/node/cluster"
	"meshnode/node/host/isolation"
	"meshnode/node/portable/api"
	"meshnode/node/portable/bundle"
	"meshnode/node/workers/appdata"
	"meshnode/store/spec"
)

// Options configures Open.
type Options struct {
	Folder  string // the data folder
	Cores   int    // CPU cores available to workers
	Cluster *cluster.View
	Logger  hclog.Logger
	// Isolation manages per-project system users. It may be nil.
	Isolation *isolation.Manager
	// AssignedCount returns how many workers of an app are assigned to this server.
	AssignedCount func(spec.App) int
	// ShouldStore reports whether to keep an app's bundle for later, although the app has no workers here.
	ShouldStore func(spec.App) bool
	// Running returns the releases of an app that have local processes.
	Running func(app string) []uint64
	// Config returns the local copy of the cluster configuration.
	Config func() *spec.Cluster
	// Sources returns the source bundles of the latest local builds, kept so that a deploy sends only changes. It may be nil.
	Sources func() []bundle.Name
	// Assets returns the bundles and chunks still needed by pages open in browsers. It may be nil.
	Assets func() (bundles, chunks []bundle.Name)
}

// Delivery manages the deployed files on this server: bundles (packed releases, stored as chunks) and release folders.
type Delivery struct {
	// Data keeps what the apps write.
	Data *appdata.Store

	opts      Options
	chunks    *bundle.ChunkStore
	log       hclog.Logger
	limiter   *rate.Limiter // bytes per second sent to peers
	uploadSem chan struct{} // limits concurrent responses to peers
	arrived   chan struct{} // signaled when a release folder is ready

	mu          sync.Mutex
	downloads   map[string]*download // by destination folder
	inFlight    map[string]*download // the latest download still running for each folder, even if cancelled
	configIndex uint64               // Raft index of the configuration that downloads reflects

	collector *collector // removes old releases
}

const chunksFolder = "chunks" // in the data folder

// Open returns a Delivery that can serve API requests. Downloads begin with Run. Its Data needs Close.
func Open(opts Options) (*Delivery, error) {
	codec, err := bundle.NewCodec(max(opts.Cores, 1))
	if err != nil {
		return nil, err
	}
	chunks, err := bundle.OpenChunkStore(filepath.Join(opts.Folder, chunksFolder), codec)
	if err != nil {
		return nil, fmt.Errorf("open the files of releases: %w", err)
	}
	d := &Delivery{opts: opts, chunks: chunks, log: opts.Logger.Named("delivery"), limiter: rate.NewLimiter(rate.Inf, minBurstBytes),
		uploadSem: make(chan struct{}, maxUploads),
		arrived:   make(chan struct{}, 1), downloads: make(map[string]*download), inFlight: make(map[string]*download)}
	d.Data = appdata.NewStore(appdata.Options{Folder: opts.Folder, Node: opts.Cluster.Node, Chunks: chunks, Logger: opts.Logger,
		Isolation: opts.Isolation, AssignedCount: opts.AssignedCount, Config: opts.Config})
	d.collector = &collector{Delivery: d, donors: make(map[string]bool)}
	return d, nil
}

// Arrived is signaled whenever a release folder becomes ready, so that its workers can start.
func (d *Delivery) Arrived() <-chan struct{} { return d.arrived }

const collectInterval = 10 * time.Minute

// Run downloads and removes releases as the configuration changes, until ctx ends.
func (d *Delivery) Run(ctx context.Context) {
	var work sync.WaitGroup
	defer work.Wait()
	work.Go(func() { d.collector.cleanupLoop(ctx) })
	d.Data.WatchProjects()
	for changes := d.opts.Cluster.Store.Watch(ctx); ; {
		select {
		case c, open := <-changes:
			if !open {
				return
			}
			d.syncDownloads(ctx, c, &work)
		case <-d.opts.Cluster.TemporaryJoined: // a temporary server has joined, which affects ShouldStore
			d.syncDownloads(ctx, d.opts.Cluster.State(), &work)
		}
	}
}

// syncDownloads starts the downloads that c requires and cancels the rest.
func (d *Delivery) syncDownloads(ctx context.Context, c *spec.Cluster, work *sync.WaitGroup) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.configIndex = c.Index
	wanted := make(map[string]bool)
	want := func(a spec.App, dir string, packedOnly bool) {
		if wanted[dir] = true; d.downloads[dir] != nil {
			return
		}
		dlCtx, cancel := context.WithCancel(ctx)
		dl := &download{delivery: d, app: a, dir: dir, packedOnly: packedOnly, cancel: cancel, state: api.Delivery{Bundle: a.Bundle.Name}}
		dl.state.Ready = !packedOnly && pathExists(dir)
		if unpacked := d.downloads[d.Data.ReleaseDir(a)]; packedOnly && unpacked != nil { // a completed download already has every chunk
			dl.state.Ready = unpacked.state.Ready && unpacked.state.Total > 0
		}
		if d.downloads[dir] = dl; !dl.state.Ready {
			prev := d.inFlight[dir]
			d.inFlight[dir], dl.done = dl, make(chan struct{})
			work.Go(func() { dl.runAfter(dlCtx, prev) })
		}
	}
	for name, app := range d.Data.ListDeployed(c) {
		current, _ := c.For(app, d.opts.Cluster.Node)
		releases := []spec.App{current, app} // mid-rollout, this server may still run the previous release
		for _, a := range releases {
			if !a.Bundle.IsZero() && !a.Stopped && d.opts.AssignedCount(a) > 0 {
				want(a, d.Data.ReleaseDir(a), false)
			}
		}
		if last, ok := c.Served(name); ok { // the previous release, for a rollback
			releases = append(releases, last.App)
		}
		for _, a := range releases {
			if !a.Bundle.IsZero() && !wanted[d.Data.ReleaseDir(a)] && d.opts.ShouldStore(a) {
				want(a, filepath.Join(d.opts.Folder, chunksFolder, a.Bundle.Name), true)
			}
		}
	}
	for dir, dl := range d.downloads {
		if !wanted[dir] {
			dl.cancel()
			delete(d.downloads, dir)
		}
	}
}

// ResolveApp returns app with its path placeholders replaced by local paths. ok is false until the files have arrived.
func (d *Delivery) ResolveApp(app spec.App) (_ spec.App, ok bool) {
	if app.Bundle.IsZero() {
		return app, true
	}
	dir := d.Data.ReleaseDir(app)
	return app.MovePaths(spec.InRelease, dir).MovePaths(spec.InShared, d.Data.SharedDir(app)), pathExists(dir)
}

// ResolvePaths replaces the path placeholders in text with the app's local paths.
func (d *Delivery) ResolvePaths(app spec.App, text string) string {
	if app.Bundle.IsZero() {
		return text
	}
	return spec.MovePaths(spec.MovePaths(text, spec.InRelease, d.Data.ReleaseDir(app)), spec.InShared, d.Data.SharedDir(app))
}

// State returns an app's download progress, or nil if there is nothing to download.
func (d *Delivery) State(app spec.App) *api.Delivery {
	if app.Bundle.IsZero() || app.Stopped {
		return nil
	}
	if d.opts.AssignedCount(app) == 0 {
		return d.standbyProgress(app)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	dir := d.Data.ReleaseDir(app)
	out := api.Delivery{Bundle: app.Bundle.Name}
	if dl := d.downloads[dir]; dl != nil {
		out = dl.state
	} else { // the download is about to start
		out.Ready = pathExists(dir)
	}
	out.Folder, out.Shared, out.Notes = dir, d.Data.SharedDir(app), d.Data.ListNotes(dir)
	return &out
}

// standbyProgress returns the progress of a bundle that is stored here but not run. A deploy waits for this copy, because the app may be
// running only on temporary servers. It returns nil once the download has finished or failed, so that the deploy continues.
func (d *Delivery) standbyProgress(app spec.App) *api.Delivery {
	if !d.opts.Cluster.HasTemporary() || !d.opts.ShouldStore(app) {
		return nil
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	switch dl := d.downloads[filepath.Join(d.opts.Folder, chunksFolder, app.Bundle.Name)]; {
	case dl == nil && d.configIndex < app.Modified:
		return &api.Delivery{Bundle: app.Bundle.Name}
	case dl == nil || dl.state.Ready || dl.state.Error != "":
		return nil
	default:
		return new(dl.state)
	}
}
