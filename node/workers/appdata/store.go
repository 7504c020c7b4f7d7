package appdata

import (
	"errors"
	"os"
	"path/filepath"
	"slices"

	"github.com/hashicorp/go-hclog"

	"meshnode/node/host/isolation"
	"meshnode/node/portable/api"
	"meshnode/node/portable/bundle"
	"meshnode/node/workers/supervisor"
	"meshnode/store/spec"
)

// Options configures NewStore.
type Options struct {
	Folder string // the data folder
	Node   string
	Chunks *bundle.ChunkStore // tells which files came with a release
	Logger hclog.Logger
	// Isolation manages per-project system users. It may be nil.
	Isolation *isolation.Manager
	// AssignedCount returns how many workers of an app are assigned to this server.
	AssignedCount func(spec.App) int
	// Config returns the local copy of the cluster configuration.
	Config func() *spec.Cluster
}

// Store keeps the data of deployed apps on this server. It alone changes the folders shared, usage and left. Each of its parts uses only
// those before it, and it adds the steps around a release's folder.
type Store struct {
	*Layout
	*Accounts
	*Handovers
	*Inventory
	*Transfers
}

// NewStore returns a store that reads each project's record on first use. It needs Close.
func NewStore(opts Options) *Store {
	layout := &Layout{opts: opts, chunks: opts.Chunks, log: opts.Logger.Named("appdata")}
	accounts := &Accounts{Layout: layout}
	handovers := newHandovers(accounts)
	inventory := &Inventory{Accounts: accounts, handovers: handovers, scans: handovers.scans}
	transfers := &Transfers{Inventory: inventory, leftovers: handovers.leftovers}
	return &Store{layout, accounts, handovers, inventory, transfers}
}

// WatchProjects begins to watch the shared files of all projects that have a release here.
func (d *Store) WatchProjects() {
	folders, _ := filepath.Glob(filepath.Join(d.opts.Folder, ReleasesFolder, "*", "*"))
	for _, folder := range folders { // loading a project's record starts the watch
		d.Handovers.logError(d.Handovers.withUsage(folder, func(*usage) error { return nil }))
	}
}

// Unpacking describes where a release is about to be unpacked.
type Unpacking struct {
	Owner, Group int      // of its files; -1 for the node's own
	Previous     string   // the folder in which the app has last run, if any
	Lost         []string // data in that folder which the release will not get
}

// BeforeUnpack prepares the user and the parent folder of an app's release.
func (d *Store) BeforeUnpack(app spec.App) (out Unpacking, err error) {
	out.Owner, out.Group, err = d.prepareOwner(app)
	if err != nil {
		return out, err
	}
	dir := d.ReleaseDir(app)
	err = os.MkdirAll(filepath.Dir(dir), traverseOnly)
	if err != nil {
		return out, err
	}
	last, err := d.Handovers.beginUnpacking(app.Name, dir)
	if err != nil || last.Folder == "" {
		return out, err
	}
	out.Previous, out.Lost = last.Folder, d.listLostPaths(last, app.Bundle.SharedPaths)
	return out, nil
}

// AfterUnpack links an app's shared paths in dir, which is about to become its release folder.
func (d *Store) AfterUnpack(app spec.App, dir string, u Unpacking) (err error) {
	if !d.Isolates(app) { // otherwise it exists, and its owner marks a pending chown
		err = createSharedDir(d.SharedDir(app), u.Owner, u.Group)
	}
	return errors.Join(err, d.linkExisting(app, dir, u.Owner, u.Group))
}

// linkExisting symlinks the shared paths (data kept across releases) that already exist, without changing the shared folder. Doing this at
// worker start could add downtime, as deleting the deployed copies is slow. A path that escapes the project is thus rejected early.
func (d *Store) linkExisting(app spec.App, dir string, owner, group int) error {
	for _, name := range app.Bundle.SharedPaths {
		rel, err := resolveParents(dir, name)
		if target := filepath.Join(d.SharedDir(app), name); err == nil && pathExists(target) {
			err = errors.Join(makeFolders(dir, filepath.Dir(rel), owner, group),
				withSharedPath(dir, rel, target, func(s *sharedPath) error { return s.replaceWithLink(func(string) error { return nil }) }))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// ListNotes returns what the deploy of a release folder should be told about its files.
func (d *Store) ListNotes(folder string) []string { return d.Handovers.scans.listNotes(folder) }

// AddUsedFolders adds the release folders that may still have a worker, or that still hold the data of a newly shared path.
func (d *Store) AddUsedFolders(c *spec.Cluster, folders map[string]bool) {
	d.Handovers.addUsedFolders(c, folders)
}

// BeforeRetire moves the data out of a release folder that is about to be removed.
func (d *Store) BeforeRetire(dir string) error {
	h := d.Handovers
	return h.withUsage(dir, func(u *usage) error {
		if slices.Contains(h.listWritable(u), u.findFolder(dir)) {
			return h.keepAllData(u)
		}
		return h.syncToShared(u)
	})
}

// BeforeRemove takes whatever else the app has written out of a retired release folder.
func (d *Store) BeforeRemove(f supervisor.Files) error {
	return d.Handovers.leftovers.saveWrittenFiles(f)
}

// AfterRemove forgets the release folders that are gone.
func (d *Store) AfterRemove() { d.Handovers.scans.forgetRemoved() }

// Warnings reports superseded versions of shared files, a nearly full leftover folder, and large logs.
func (d *Store) Warnings() []api.Warning {
	return append(d.Handovers.leftovers.listWarnings(), d.listLocalWarnings()...)
}

// PruneLeftovers removes the oldest files of former releases beyond the limit.
func (d *Store) PruneLeftovers() { d.Handovers.leftovers.pruneOldest() }
