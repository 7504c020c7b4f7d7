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

	"meshnode/node/cluster"
	"meshnode/node/portable/api"
	"meshnode/node/portable/bundle"
	"meshnode/node/portable/text/foldername"
	"meshnode/store/spec"
	"meshnode/store/wholefile"
)

// Options configures New.
type Options struct {
	Folder  string // where ledgers are stored
	Cluster *cluster.View
	Chunks  Chunks
	// Running returns the releases of an app that have processes on this server.
	Running func(app string) []uint64
	// AppVersion returns the Raft index of an app's last change, so that requests can detect an outdated table.
	AppVersion func(app string) uint64
	Logger     hclog.Logger
}

// Manager serves the assets of all sites. For each site it maintains a ledger (the list of serving and previous releases), loads each
// release's manifest (the list of its assets), and publishes an immutable table for requests.
type Manager struct {
	opts                            Options
	tables                          sync.Map      // *table by app
	idle                            idleFlags     // marks the sites that need no asset lookups
	waiting                         atomic.Int32  // requests waiting for a table or chunks
	stopped                         chan struct{} // closed when Run returns and tables stop updating
	counts                          struct{ served, failed, dropped atomic.Uint64 }
	wake                            chan struct{} // signals that due is not empty
	work                            sync.WaitGroup
	servingLoadSem, previousLoadSem chan struct{}

	// empty stands in for the apps without a table. Its appVersion is the index of the last configuration.
	empty atomic.Pointer[table]

	mu    sync.Mutex // guards the fields below
	sites map[string]*site
	due   []string // apps whose timers have fired
	// caughtUp is set once the sites reflect everything committed before this node started.
	caughtUp bool
}

type ledgerFile struct {
	App string `json:"app"`
	api.AssetLedger
}

// New loads the ledgers saved by the previous node process. Requests for their assets wait for Run.
func New(opts Options) *Manager {
	mgr := &Manager{opts: opts, sites: make(map[string]*site), wake: make(chan struct{}, 1), stopped: make(chan struct{}),
		servingLoadSem: make(chan struct{}, maxLoading), previousLoadSem: make(chan struct{}, maxLoading)}
	mgr.empty.Store(&table{replaced: make(chan struct{})})
	wholefile.Sweep(opts.Folder)
	entries, _ := os.ReadDir(opts.Folder) // missing until the first ledger is saved
	for _, entry := range entries {
		var file ledgerFile
		text, err := os.ReadFile(filepath.Join(opts.Folder, entry.Name()))
		if err == nil && json.Unmarshal(text, &file) == nil && foldername.Of(file.App) == entry.Name() { // else recovered from peers
			mgr.sites[file.App] = &site{name: file.App, ledger: file.AssetLedger, saved: text, loads: make(map[string]*loadState)}
			// After a node upgrade, requests arrive before Run starts. This placeholder makes them wait for the first real table.
			mgr.tables.Store(file.App, &table{pending: true, replaced: make(chan struct{})})
		}
	}
	return mgr
}

// Run applies configuration changes until ctx ends.
func (mgr *Manager) Run(ctx context.Context) {
	defer mgr.work.Wait()
	defer close(mgr.stopped)
	var prev *spec.Cluster
	catchingUp := mgr.opts.Cluster.Store.CaughtUp()
	for changes := mgr.opts.Cluster.Store.Watch(ctx); ; {
		select {
		case _, open := <-changes:
			if !open {
				return
			}
		case <-catchingUp:
			catchingUp, prev = nil, nil
		case <-mgr.wake:
		}
		if c := mgr.opts.Cluster.State(); c.ID != "" {
			mgr.applyConfig(ctx, prev, c, catchingUp == nil)
			prev = c
		}
	}
}

// applyConfig updates the changed sites, or all if prev is nil. caughtUp means that c has all commits from before this node started.
func (mgr *Manager) applyConfig(ctx context.Context, prev, c *spec.Cluster, caughtUp bool) {
	mgr.mu.Lock()
	defer mgr.mu.Unlock()
	var names []string
	if prev != nil {
		names = append(mgr.due, c.ChangedApps(prev)...)
	} else {
		names = slices.Collect(c.Apps.Names())
		for name := range mgr.sites {
			if !c.Apps.Has(name) {
				names = append(names, name)
			}
		}
	}
	mgr.due = nil
	var now time.Time
	if mgr.caughtUp { // the changes are live, not replayed
		now = time.Now()
	}
	mgr.caughtUp = caughtUp
	for _, name := range names {
		app, s := c.Apps.Get(name), mgr.sites[name]
		switch {
		case app.KeepsAssets():
			if s == nil {
				s = &site{name: name, loads: make(map[string]*loadState)}
				mgr.sites[name] = s
			}
			view := appView{c, app, mgr.opts.Running(name)}
			seen := s.ledger.Seen
			s.ledger = updateLedger(s.ledger, view, now)
			mgr.startSync(ctx, s, s.ledger.Seen != seen)
			s.retention, s.hasOldWorker, s.appVersion = app.Web.Assets.KeepTime(), view.hasObsoleteWorker(), app.Modified
		case s != nil:
			s.ledger, s.hasOldWorker = api.AssetLedger{}, false
		default:
			continue
		}
		mgr.publishSite(ctx, s)
	}
	close(mgr.empty.Swap(&table{appVersion: c.Index, replaced: make(chan struct{})}).replaced)
}

// publishSite replaces the site's table and starts any loads, saves and timers that it needs. The caller holds mu.
func (mgr *Manager) publishSite(ctx context.Context, s *site) {
	t, dropped := s.buildTable(time.Now())
	mgr.startLoads(ctx, s)
	if !s.saving {
		s.saving = true
		mgr.work.Go(func() { mgr.saveLedger(s) })
	}
	if dropped > 0 {
		mgr.counts.dropped.Add(uint64(dropped))
		mgr.opts.Logger.Warn("the assets of the oldest releases are dropped early, because there are too many", "app", s.name,
			"count", dropped)
	}
	old := mgr.tableOf(s.name)
	if len(s.ledger.Releases) == 0 {
		mgr.tables.Delete(s.name)
	} else {
		mgr.tables.Store(s.name, t)
	}
	if mgr.refreshIdleFlag(s.name); old != nil {
		close(old.replaced)
	}
	if s.timer != nil {
		s.timer.Stop()
	}
	if wait, ok := s.nextCheck(); ok {
		s.timer = time.AfterFunc(wait, func() {
			mgr.mu.Lock()
			defer mgr.mu.Unlock()
			mgr.due = append(mgr.due, s.name)
			select {
			case mgr.wake <- struct{}{}:
			default:
			}
		})
	}
}

// saveLedger writes a ledger until its file is current, unlocking meanwhile because the disk may hang. It drops a site with no releases.
func (mgr *Manager) saveLedger(s *site) {
	mgr.mu.Lock()
	defer mgr.mu.Unlock()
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
			mgr.mu.Unlock()
			err = writeOrRemove(filepath.Join(mgr.opts.Folder, foldername.Of(s.name)), text)
			mgr.mu.Lock()
		}
		if err != nil { // the next change tries again, and a restart asks the peers
			mgr.opts.Logger.Warn("the list of releases whose assets are kept cannot be saved", "app", s.name, "err", err)
			break
		}
		s.saved = text
	}
	if s.saving = false; len(s.ledger.Releases) == 0 {
		delete(mgr.sites, s.name)
	}
}

func writeOrRemove(path string, text []byte) error {
	if text == nil {
		return os.RemoveAll(path)
	}
	return errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), wholefile.Write(path, text, 0o600))
}

// ListNeeded returns the data that garbage collection must keep: the chunks of loaded releases and the whole bundles of the others.
func (mgr *Manager) ListNeeded() (bundles, chunks []bundle.Name) {
	mgr.mu.Lock()
	defer mgr.mu.Unlock()
	for _, s := range mgr.sites {
		for _, r := range s.ledger.Releases {
			if l := s.loads[releaseKey(r)]; l != nil && l.manifest != nil {
				chunks = append(append(append(chunks, l.manifest.bundle), l.manifest.sources...), l.manifest.refs.uniqueNames()...)
			} else if name, err := bundle.ParseName(r.Bundle); err == nil && !isServing(r) { // serving releases are kept anyway
				bundles = append(bundles, name)
			}
		}
	}
	return bundles, chunks
}
