package assets

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"meshnode/node/api"
	"meshnode/node/bundle"
	"meshnode/node/cluster"
	"meshnode/node/text/foldername"
	"meshnode/store/spec"
	"meshnode/store/wholefile"
)

// Options are what New needs.
type Options struct {
	Folder  string // Folder holds the ledgers.
	Cluster *cluster.View
	Chunks  Chunks
	// Running returns the releases of an app that have processes on this server.
	Running func(app string) []uint64
	// Modified returns the present spec.App.Modified of an app. Its guards, folder and workers may follow a change before its table does.
	Modified func(app string) uint64
	Logger   hclog.Logger
}

// Keeper has the assets of all sites.
type Keeper struct {
	o       Options
	tables  sync.Map // *table by app
	idle    idleFlags
	waiting atomic.Int32
	stopped chan struct{} // closed when Run has ended, so no table will catch up
	counts  struct{ served, failed, dropped atomic.Uint64 }
	checks  chan struct{} // has a value when due has names
	work    sync.WaitGroup
	// These have a value for each manifest that is being loaded.
	loadingServing, loadingFormer chan struct{}

	mu    sync.Mutex // guards all below
	sites map[string]*site
	due   []string // apps whose timers have fired
	// current is set once the sites follow all that was committed before this server started.
	current bool
}

// ledgerFile is a ledger on disk.
type ledgerFile struct {
	App string `json:"app"`
	api.AssetLedger
}

// New reads the ledgers of the former run. Requests for their assets wait for Run.
func New(o Options) *Keeper {
	k := &Keeper{o: o, sites: make(map[string]*site), checks: make(chan struct{}, 1), stopped: make(chan struct{}),
		loadingServing: make(chan struct{}, maxLoading), loadingFormer: make(chan struct{}, maxLoading)}
	wholefile.Sweep(o.Folder)
	entries, _ := os.ReadDir(o.Folder) // the first ledger makes the folder
	for _, entry := range entries {
		var file ledgerFile
		text, err := os.ReadFile(filepath.Join(o.Folder, entry.Name()))
		if err == nil && json.Unmarshal(text, &file) == nil && foldername.Of(file.App) == entry.Name() { // else the peers are asked
			k.sites[file.App] = &site{name: file.App, ledger: file.AssetLedger, saved: text, loads: make(map[string]*load)}
			// After an upgrade, clients come as soon as the workers are adopted. They wait for the first table.
			k.tables.Store(file.App, &table{pending: true, replaced: make(chan struct{})})
		}
	}
	return k
}

// Run follows the configuration until ctx ends.
func (k *Keeper) Run(ctx context.Context) {
	defer k.work.Wait()
	defer close(k.stopped)
	var before *spec.Cluster
	catchingUp := k.o.Cluster.Store.Current()
	for changes := k.o.Cluster.Store.Watch(ctx); ; {
		select {
		case _, open := <-changes:
			if !open {
				return
			}
		case <-catchingUp:
			catchingUp, before = nil, nil
		case <-k.checks:
		}
		if c := k.o.Cluster.State(); c.ID != "" {
			k.follow(ctx, before, c, catchingUp == nil)
			before = c
		}
	}
}

// follow updates the sites that have changed, or all if before is nil. current says that c has all that was committed before this
// server started.
func (k *Keeper) follow(ctx context.Context, before, c *spec.Cluster, current bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	var names []string
	if before != nil {
		names = append(k.due, c.ChangedApps(before)...)
	} else {
		names = slices.Collect(c.Apps.Names())
		for name := range k.sites {
			if !c.Apps.Has(name) {
				names = append(names, name)
			}
		}
	}
	k.due = nil
	var now time.Time
	if k.current { // so the changes have just happened
		now = time.Now()
	}
	k.current = current
	for _, name := range names {
		app, s := c.Apps.Named(name), k.sites[name]
		switch {
		case app.KeepsAssets():
			if s == nil {
				s = &site{name: name, loads: make(map[string]*load)}
				k.sites[name] = s
			}
			view := appView{c, app, k.o.Running(name)}
			seen := s.ledger.Seen
			s.ledger = followApp(s.ledger, view, now)
			k.startAsking(ctx, s, s.ledger.Seen != seen)
			s.keep, s.lingers, s.modified = app.Web.Assets.KeepTime(), view.isLingering(), app.Modified
		case s != nil:
			s.ledger, s.lingers = api.AssetLedger{}, false
		default:
			continue
		}
		k.publish(ctx, s)
	}
}

// publish gives requests the site as it is now, and starts the work that follows from it. The lock is held.
func (k *Keeper) publish(ctx context.Context, s *site) {
	t, dropped := s.settle(time.Now())
	k.startLoads(ctx, s)
	if !s.saving {
		s.saving = true
		k.work.Go(func() { k.saveLedger(s) })
	}
	if dropped > 0 {
		k.counts.dropped.Add(uint64(dropped))
		k.o.Logger.Warn("the assets of the oldest releases are dropped early, because there are too many", "app", s.name, "count", dropped)
	}
	old := k.tableOf(s.name)
	if len(s.ledger.Releases) == 0 {
		k.tables.Delete(s.name)
	} else {
		k.tables.Store(s.name, t)
	}
	if k.updateIdle(s.name); old != nil {
		close(old.replaced)
	}
	if s.timer != nil {
		s.timer.Stop()
	}
	if wait, ok := s.nextCheck(); ok {
		s.timer = time.AfterFunc(wait, func() {
			k.mu.Lock()
			defer k.mu.Unlock()
			k.due = append(k.due, s.name)
			select {
			case k.checks <- struct{}{}:
			default:
			}
		})
	}
}

// saveLedger writes a ledger until its file is up to date, outside the lock: a disk may hang. It forgets a site that has no releases.
func (k *Keeper) saveLedger(s *site) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for {
		var text []byte
		var err error
		if len(s.ledger.Releases) > 0 {
			text, err = json.Marshal(ledgerFile{s.name, s.ledger})
		}
		if err == nil {
			if slices.Equal(text, s.saved) {
				break
			}
			k.mu.Unlock()
			err = writeOrRemove(filepath.Join(k.o.Folder, foldername.Of(s.name)), text)
			k.mu.Lock()
		}
		if err != nil { // the next change tries again, and a restart asks the peers
			k.o.Logger.Warn("the list of releases whose assets are kept cannot be saved", "app", s.name, "err", err)
			break
		}
		s.saved = text
	}
	if s.saving = false; len(s.ledger.Releases) == 0 {
		delete(k.sites, s.name)
	}
}

func writeOrRemove(path string, text []byte) error {
	if text == nil {
		return os.RemoveAll(path)
	}
	return errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), wholefile.Write(path, text, 0o600))
}

// ListNeeded returns what the collector must leave: the chunks of loaded releases, and the whole bundles of the others.
func (k *Keeper) ListNeeded() (bundles, chunks []bundle.Name) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, s := range k.sites {
		for _, r := range s.ledger.Releases {
			if l := s.loads[keyOf(r)]; l != nil && l.manifest != nil {
				chunks = append(append(append(chunks, l.manifest.bundle), l.manifest.sources...), l.manifest.pieces.names()...)
			} else if name, err := bundle.ParseName(r.Bundle); err == nil && !isServing(r) { // the collector keeps those that serve
				bundles = append(bundles, name)
			}
		}
	}
	return bundles, chunks
}
