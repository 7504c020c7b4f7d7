package assets

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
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
	"meshnode/node/config/foldername"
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
	Logger  hclog.Logger
}

// Keeper has the assets of all sites.
type Keeper struct {
	o       Options
	tables  sync.Map // *table by app
	waiting atomic.Int32
	counts  struct{ served, failed, dropped atomic.Uint64 }
	loading chan struct{} // has a value for each manifest that is being loaded
	checks  chan struct{} // has a value when due has names
	work    sync.WaitGroup

	mu    sync.Mutex // guards all below
	sites map[string]*site
	due   []string // apps whose timers have fired
}

// maxLoading is how many manifests are loaded at a time: the index of a bundle may have 300,000 files.
const maxLoading = 4

// ledgerFile is a ledger on disk.
type ledgerFile struct {
	App string `json:"app"`
	api.AssetLedger
}

// New reads the ledgers of the former run. Nothing is served before Run.
func New(o Options) *Keeper {
	k := &Keeper{o: o, sites: make(map[string]*site), loading: make(chan struct{}, maxLoading), checks: make(chan struct{}, 1)}
	wholefile.Sweep(o.Folder)
	entries, _ := os.ReadDir(o.Folder) // the first ledger makes the folder
	for _, entry := range entries {
		var file ledgerFile
		text, err := os.ReadFile(filepath.Join(o.Folder, entry.Name()))
		if err == nil && json.Unmarshal(text, &file) == nil && foldername.Of(file.App) == entry.Name() { // else the peers are asked
			k.sites[file.App] = &site{name: file.App, ledger: file.AssetLedger, saved: text, loads: make(map[string]*load)}
		}
	}
	return k
}

// Run follows the configuration until ctx ends.
func (k *Keeper) Run(ctx context.Context) {
	defer k.work.Wait()
	var before *spec.Cluster
	catchingUp := k.o.Cluster.Store.Current()
	for changes := k.o.Cluster.Store.Watch(ctx); ; {
		witnessed := catchingUp == nil
		select {
		case _, open := <-changes:
			if !open {
				return
			}
		case <-catchingUp:
			catchingUp = nil
		case <-k.checks:
		}
		if c := k.o.Cluster.State(); c.ID != "" {
			k.follow(ctx, before, c, witnessed)
			before = c
		}
	}
}

// follow updates the sites that have changed, or all if before is nil. witnessed says that the changes have just happened.
func (k *Keeper) follow(ctx context.Context, before, c *spec.Cluster, witnessed bool) {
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
	if witnessed {
		now = time.Now()
	}
	for _, name := range names {
		app, s := c.Apps.Named(name), k.sites[name]
		switch {
		case keepsAssets(app):
			if s == nil {
				s = &site{name: name, loads: make(map[string]*load)}
				k.sites[name] = s
			}
			var missed bool
			view := appView{c, app, k.o.Running(name)}
			if s.ledger, missed = followApp(s.ledger, view, now); missed {
				s.asks = maxAsks
			}
			s.keep, s.lingers = app.Web.Assets.KeepTime(), view.isLingering()
		case s != nil:
			s.ledger, s.asks, s.lingers = api.AssetLedger{}, 0, false
		default:
			continue
		}
		k.publish(s)
		k.startWork(ctx, s)
	}
}

// publish gives requests the site as it is now. The lock is held.
func (k *Keeper) publish(s *site) {
	t, dropped := s.settle(time.Now())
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
	if old != nil {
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
			signal(k.checks)
		})
	}
}

func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// save writes a ledger that has changed, or removes an empty one.
func (k *Keeper) save(s *site) error {
	k.mu.Lock()
	file, saved := ledgerFile{s.name, s.ledger}, s.saved
	k.mu.Unlock()
	path := filepath.Join(k.o.Folder, foldername.Of(s.name))
	text, err := json.Marshal(file)
	switch {
	case err != nil || slices.Equal(text, saved):
		return err
	case len(file.Releases) == 0:
		if err = os.Remove(path); errors.Is(err, fs.ErrNotExist) {
			err = nil
		}
	default:
		err = errors.Join(os.MkdirAll(k.o.Folder, 0o700), wholefile.Write(path, text, 0o600))
	}
	if err == nil {
		k.mu.Lock()
		defer k.mu.Unlock()
		s.saved = text
	}
	return err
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
