package delivery

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"golang.org/x/time/rate"

	"meshnode/node/api"
	"meshnode/node/bundle"
	"meshnode/node/cluster"
	"meshnode/node/host/isolation"
	"meshnode/node/host/rights"
	"meshnode/node/supervisor"
	"meshnode/store/spec"
)

// Options are what Open needs.
type Options struct {
	Folder  string // Folder is the data folder.
	Cores   int    // Cores of this server that the workers may use (count).
	Cluster *cluster.View
	Logger  hclog.Logger
	// Isolation may be nil.
	Isolation *isolation.Manager
	// Given is how many workers of an app this server is to have.
	Given func(spec.App) int
	// Holds reports whether this server is to have an app's files, packed, though it runs none of its workers now: it may have to one day.
	Holds func(spec.App) bool
	// Running are the releases of an app that have processes here.
	Running func(app string) []uint64
	// Config is the configuration as this server has it.
	Config func() *spec.Cluster
	// Sources are the bundles that this server has last built from. They are kept, so that a deploy sends only changes. It may be nil.
	Sources func() []bundle.Name
	// Assets are the whole bundles and the single chunks that open pages still need. It may be nil.
	Assets func() (bundles, chunks []bundle.Name)
}

// Delivery has the files of what is deployed.
type Delivery struct {
	o       Options
	depot   *bundle.Depot
	log     hclog.Logger
	rate    *rate.Limiter // of what is given to other servers (bytes per second)
	places  chan struct{} // one for each server that is given something
	arrived chan struct{} // has one when a folder is ready

	mu       sync.Mutex
	parcels  map[string]*parcel // by the path of their folder
	making   map[string]*parcel // the latest that works on each folder, also if it is cancelled
	followed uint64             // the index of the configuration that parcels are for

	collector *collector
	handOvers *handOvers
	left      *leftovers
	deployed  spec.Selection

	restoring sync.Mutex
	owning    sync.Map // a *sync.Mutex by project, held while its files change their owner
}

// Names in the data folder.
const (
	chunksFolder   = "chunks"
	releasesFolder = "releases"
	sharedFolder   = "shared"
)

// Open returns a delivery that does nothing yet but answer.
func Open(o Options) (*Delivery, error) {
	codec, err := bundle.NewCodec(max(o.Cores, 1))
	if err != nil {
		return nil, err
	}
	depot, err := bundle.OpenDepot(filepath.Join(o.Folder, chunksFolder), codec)
	if err != nil {
		return nil, fmt.Errorf("open the files of releases: %w", err)
	}
	d := &Delivery{o: o, depot: depot, log: o.Logger.Named("delivery"), rate: rate.NewLimiter(rate.Inf, leastPiece), places: make(chan struct{}, maxGiven),
		arrived: make(chan struct{}, 1), parcels: make(map[string]*parcel), making: make(map[string]*parcel)}
	d.left = &leftovers{d: d}
	d.handOvers = &handOvers{d: d, usages: make(map[string]*usage), watched: make(map[string]string),
		running: make(map[string][]supervisor.Files), copied: make(map[string]bool)}
	d.collector = &collector{Delivery: d, donors: make(map[string]bool)}
	return d, nil
}

// Arrived has a value each time when files are ready: a release may start that could not before.
func (d *Delivery) Arrived() <-chan struct{} { return d.arrived }

// collectEvery is how often files are looked for that nobody needs.
const collectEvery = 10 * time.Minute

// Run follows the configuration until ctx ends.
func (d *Delivery) Run(ctx context.Context) {
	var work sync.WaitGroup
	defer work.Wait()
	work.Go(func() { d.collector.keepTidy(ctx) })
	folders, _ := filepath.Glob(filepath.Join(d.o.Folder, releasesFolder, "*", "*"))
	for _, folder := range folders { // that also begins to watch their shared files
		d.handOvers.report(d.handOvers.update(folder, func(*usage) error { return nil }))
	}
	for changes := d.o.Cluster.Store.Watch(ctx); ; {
		select {
		case c, open := <-changes:
			if !open {
				return
			}
			d.follow(ctx, c, &work)
		case <-d.o.Cluster.TemporaryJoined: // Holds changes with that
			d.follow(ctx, d.o.Cluster.State(), &work)
		}
	}
}

// follow begins what is wanted here, and ends what is not wanted any more.
func (d *Delivery) follow(ctx context.Context, c *spec.Cluster, work *sync.WaitGroup) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.followed = c.Index
	wanted := make(map[string]bool)
	want := func(a spec.App, dir string, packed bool) {
		if wanted[dir] = true; d.parcels[dir] != nil {
			return
		}
		inner, cancel := context.WithCancel(ctx)
		p := &parcel{d: d, app: a, dir: dir, packed: packed, cancel: cancel, state: api.Delivery{Bundle: a.Bundle.Name}}
		p.state.Ready = !packed && exists(dir)
		if unpacked := d.parcels[d.folder(a)]; packed && unpacked != nil { // its fetch has checked every chunk
			p.state.Ready = unpacked.state.Ready && unpacked.state.Total > 0
		}
		if d.parcels[dir] = p; !p.state.Ready {
			before := d.making[dir]
			d.making[dir], p.done = p, make(chan struct{})
			work.Go(func() { p.runAfter(inner, before) })
		}
	}
	for name, app := range d.deployedIn(c) {
		present, _ := c.For(app, d.o.Cluster.Node)
		both := []spec.App{present, app} // what is to run now comes first
		for _, a := range both {
			if !a.Bundle.IsZero() && !a.Stopped && d.o.Given(a) > 0 {
				want(a, d.folder(a), false)
			}
		}
		if last, ok := c.Served(name); ok { // to go back to
			both = append(both, last.App)
		}
		for _, a := range both {
			if !a.Bundle.IsZero() && !wanted[d.folder(a)] && d.o.Holds(a) {
				want(a, filepath.Join(d.o.Folder, chunksFolder, a.Bundle.Name), true)
			}
		}
	}
	for dir, p := range d.parcels {
		if !wanted[dir] {
			p.cancel()
			delete(d.parcels, dir)
		}
	}
}

// Prepared returns an app as a worker that is to start now runs it here: with the paths of its files on this server. ok is false until the files have arrived.
func (d *Delivery) Prepared(app spec.App) (_ spec.App, ok bool) {
	if app.Bundle.IsZero() {
		return app, true
	}
	dir := d.folder(app)
	return app.Moved(spec.InRelease, dir).Moved(spec.InShared, d.shared(app)), exists(dir)
}

// Files says where an app's files are on this server; zero for one that is not deployed.
func (d *Delivery) Files(app spec.App) supervisor.Files {
	if app.Bundle.IsZero() {
		return supervisor.Files{}
	}
	return supervisor.Files{Folder: d.folder(app), Bundle: app.Bundle.Name, Shared: slices.Clone(app.Bundle.SharedPaths),
		AppDir: strings.TrimPrefix(strings.TrimPrefix(app.Dir, spec.InRelease), "/")}
}

// Located is a text of an app with the paths of its files on this server.
func (d *Delivery) Located(app spec.App, text string) string {
	if app.Bundle.IsZero() {
		return text
	}
	return spec.MovePaths(spec.MovePaths(text, spec.InRelease, d.folder(app)), spec.InShared, d.shared(app))
}

// State is how far the files of an app are here; nil where there is nothing to be brought.
func (d *Delivery) State(app spec.App) *api.Delivery {
	if app.Bundle.IsZero() || app.Stopped {
		return nil
	}
	if d.o.Given(app) == 0 {
		return d.awaitedCopy(app)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	dir := d.folder(app)
	out := api.Delivery{Bundle: app.Bundle.Name}
	if p := d.parcels[dir]; p != nil {
		out = p.state
	} else { // it is about to begin
		out.Ready = exists(dir)
	}
	out.Folder, out.Shared = dir, d.shared(app)
	return &out
}

// awaitedCopy is how far the packed files of an app are, while they are still on their way and the servers that run it may be temporary.
// A copy that cannot be made does not stop a deploy.
func (d *Delivery) awaitedCopy(app spec.App) *api.Delivery {
	if !d.o.Cluster.HasTemporary() || !d.o.Holds(app) {
		return nil
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	switch p := d.parcels[filepath.Join(d.o.Folder, chunksFolder, app.Bundle.Name)]; {
	case p == nil && d.followed < app.Modified:
		return &api.Delivery{Bundle: app.Bundle.Name}
	case p == nil || p.state.Ready || p.state.Error != "":
		return nil
	default:
		return new(p.state)
	}
}

// SharedFolders names the folders of projects in which this server keeps shared files.
func (d *Delivery) SharedFolders() (names []string) {
	all, _ := filepath.Glob(filepath.Join(d.o.Folder, sharedFolder, "*"))
	for _, path := range all {
		if hasEntries(path) {
			names = append(names, filepath.Base(path))
		}
	}
	return names
}

func hasEntries(path string) bool {
	folder, err := rights.OpenFolder(path, 0)
	if err != nil {
		return false
	}
	defer folder.Close()
	names, _ := folder.Names() // what cannot be read is not there for a worker either
	return len(names) > 0
}
