package delivery

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"meshnode/node/portable/bundle"
	"meshnode/node/workers/appdata"
	"meshnode/node/workers/supervisor"
	"meshnode/store/spec"
)

// A release folder is retired (renamed for removal) as soon as no worker or rollback needs it. It may then act as a donor: the project's
// next release takes its unchanged files before the rest is removed.

// cleanupDelay is the time from a configuration change to the removal of old releases, and the retry interval while one is in use.
const cleanupDelay = 2 * time.Second

type collector struct {
	*Delivery
	collectMu sync.Mutex      // guards donors; held while folders are retired or removed
	donors    map[string]bool // retired folders from which files are being taken
}

func (gc *collector) cleanupLoop(ctx context.Context) {
	tick := time.NewTicker(collectInterval)
	defer tick.Stop()
	var due <-chan time.Time
	for changes := gc.opts.Cluster.Store.Watch(ctx); ; {
		select {
		case _, open := <-changes:
			if !open {
				return
			}
			if due == nil {
				due = time.After(cleanupDelay)
			}
		case <-due:
			if due = nil; !gc.removeUnneeded() {
				due = time.After(cleanupDelay)
			}
		case <-tick.C:
			gc.collectGarbage(gc.opts.Cluster.State())
		}
	}
}

// removeUnneeded removes the folders of previous releases. It returns false if a retry is needed.
func (gc *collector) removeUnneeded() (done bool) {
	gc.collectMu.Lock()
	defer gc.collectMu.Unlock()
	c := gc.opts.Cluster.State()
	done = !gc.hasOldWorkers(c)
	for _, app := range gc.listUnneeded(c) {
		if gc.isDownloading(app.Bundle.Project) { // the new release may take its files
			done = false
			continue
		}
		if dir := gc.Data.ReleaseDir(app); gc.tryRetire(dir) {
			gc.removeRetired(c, dir)
		}
	}
	return done
}

func (gc *collector) hasOldWorkers(c *spec.Cluster) bool {
	for name, app := range gc.Data.ListDeployed(c) {
		if slices.ContainsFunc(gc.opts.Running(name), func(r uint64) bool { return r != app.Release }) {
			return true
		}
	}
	return false
}

// listUnneeded returns the previous releases whose local folders can be removed, newest first for each app.
func (gc *collector) listUnneeded(c *spec.Cluster) (out []spec.App) {
	needed, _ := gc.listNeeded(c)
	for _, history := range c.History {
		for _, past := range slices.Backward(history) {
			if a := past.App; !a.Bundle.IsZero() && !needed[gc.Data.ReleaseDir(a)] && pathExists(gc.Data.ReleaseDir(a)) {
				out = append(out, a)
			}
		}
	}
	return out
}

func (gc *collector) isDownloading(project string) bool {
	gc.mu.Lock()
	defer gc.mu.Unlock()
	for _, dl := range gc.downloads {
		if dl.app.Bundle.Project == project && !dl.packedOnly && !dl.state.Ready {
			return true
		}
	}
	return false
}

func (gc *collector) hasDownload(dir string) bool {
	gc.mu.Lock()
	defer gc.mu.Unlock()
	return gc.downloads[dir] != nil || gc.inFlight[dir] != nil
}

// tryRetire retires a folder and reports success. It fails if a rollback has just requested the folder or app data cannot be moved out.
func (gc *collector) tryRetire(dir string) bool {
	if gc.Data.BeforeRetire(dir) != nil {
		return false
	}
	gc.mu.Lock()
	defer gc.mu.Unlock()
	return gc.downloads[dir] == nil && os.Rename(dir, dir+appdata.RetiredSuffix) == nil
}

// removeRetired deletes a retired folder, preserving the files that the app wrote there. The caller holds collectMu.
func (gc *collector) removeRetired(c *spec.Cluster, dir string) {
	if err := gc.Data.BeforeRemove(gc.describeFolder(c, dir)); err != nil {
		gc.log.Warn("a former release stays, because a file that an app wrote there cannot be kept", "path", dir, "err", err)
		return
	}
	gc.removeAll(dir + appdata.RetiredSuffix)
	gc.removeStaleManifests()
}

// describeFolder returns the details of a release folder, or only its path if the configuration no longer has the release.
func (d *Delivery) describeFolder(c *spec.Cluster, dir string) supervisor.Files {
	for name, app := range d.Data.ListDeployed(c) {
		for _, past := range append(slices.Clone(c.History[name]), spec.Past{App: app}) {
			if f := d.Data.Files(past.App); f.Folder == dir {
				return f
			}
		}
	}
	return supervisor.Files{Folder: dir}
}

func (gc *collector) removeAll(path string) {
	if err := os.RemoveAll(path); err != nil {
		gc.log.Warn("the files of a former release cannot be removed", "path", path, "err", err)
	}
}

func (gc *collector) removeStaleManifests() {
	gc.Data.AfterRemove()
	all, _ := filepath.Glob(filepath.Join(gc.opts.Folder, appdata.ManifestsFolder, "*", "*"))
	for _, manifest := range all {
		dir := gc.Data.ParallelPath(manifest, appdata.ReleasesFolder)
		if !gc.hasDownload(dir) && !pathExists(dir) && !pathExists(dir+appdata.RetiredSuffix) {
			gc.removeAll(manifest)
		}
	}
}

// acquireDonors returns a new release's donors: the running folder, and one retired for this purpose. Call done after unpacking.
func (gc *collector) acquireDonors(project, running string) (donors []bundle.Donor, done func()) {
	if running != "" {
		donors = []bundle.Donor{{Dir: running, Manifest: gc.Data.ParallelPath(running, appdata.ManifestsFolder)}}
	}
	gc.collectMu.Lock()
	defer gc.collectMu.Unlock()
	c := gc.opts.Cluster.State()
	unneeded := gc.listUnneeded(c)
	for _, app := range unneeded {
		dir := gc.Data.ReleaseDir(app)
		if app.Bundle.Project != project || dir == running || !gc.tryRetire(dir) {
			continue
		}
		gc.donors[dir] = true
		retired := bundle.Donor{Dir: dir + appdata.RetiredSuffix, Manifest: gc.Data.ParallelPath(dir, appdata.ManifestsFolder),
			Disposable: true}
		return append(donors, retired), func() {
			gc.collectMu.Lock()
			defer gc.collectMu.Unlock()
			delete(gc.donors, dir)
			gc.removeRetired(c, dir)
		}
	}
	return donors, func() {}
}

// makeRoom checks for free disk space, removing everything unneeded before it gives up.
func (gc *collector) makeRoom(dir string, bytes int64) error {
	if appdata.CheckDiskSpace(dir, bytes) == nil {
		return nil
	}
	c := gc.opts.Cluster.State()
	gc.collectGarbage(c)
	if appdata.CheckDiskSpace(dir, bytes) == nil {
		return nil
	}
	folders, kept := gc.listNeeded(c)
	if gc.hasLostIndex(c, folders) {
		return appdata.CheckDiskSpace(dir, bytes)
	}
	var dropped []bundle.Name
	for _, history := range c.History {
		for _, past := range history {
			if name, err := bundle.ParseName(past.App.Bundle.Name); err == nil && !slices.Contains(kept, name) {
				dropped = append(dropped, name)
			}
		}
	}
	assetBundles, chunks := gc.listAssets()
	if err := gc.chunks.Discard(dropped, append(kept, assetBundles...), chunks...); err != nil {
		gc.log.Warn("cannot remove the chunks of previous releases", "err", err)
	}
	return appdata.CheckDiskSpace(dir, bytes)
}
