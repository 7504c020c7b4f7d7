package delivery

import (
	"context"
	"iter"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"meshnode/node/api"
	"meshnode/node/bundle"
	"meshnode/node/supervisor"
	"meshnode/store/spec"
)

// The folder of a former release is retired as soon as no worker and no rollback needs it. The next release of the
// project takes its unchanged files, and the rest is removed.

// retiredSuffix ends the name of a retired folder, so that no worker starts in what may be incomplete.
const retiredSuffix = ".old"

// ledgersFolder has a file for each folder of a release, in the data folder: see bundle.Target.Ledger.
const ledgersFolder = "ledgers"

// tidyAfter is how soon after a change former releases are removed, and how often that is tried while one is in use.
const tidyAfter = 2 * time.Second

// collector removes the files of former releases.
type collector struct {
	*Delivery
	collecting sync.Mutex      // collecting is held while folders are retired or removed, and guards donors.
	donors     map[string]bool // donors are the retired folders from which files are being taken.
}

// keepTidy removes files that are not needed any more, until ctx ends.
func (d *collector) keepTidy(ctx context.Context) {
	tick := time.NewTicker(collectEvery)
	defer tick.Stop()
	var due <-chan time.Time
	for changes := d.o.Cluster.Store.Watch(ctx); ; {
		select {
		case _, open := <-changes:
			if !open {
				return
			}
			if due == nil {
				due = time.After(tidyAfter)
			}
		case <-due:
			if due = nil; !d.tidy() {
				due = time.After(tidyAfter)
			}
		case <-tick.C:
			d.collect(d.o.Cluster.State())
		}
	}
}

// tidy removes the folders of former releases. It reports false if it has to look again.
func (d *collector) tidy() (done bool) {
	d.collecting.Lock()
	defer d.collecting.Unlock()
	c := d.o.Cluster.State()
	done = !d.draining(c)
	for _, app := range d.unneeded(c) {
		if d.arriving(app.Bundle.Project) { // the new release may take its files
			done = false
			continue
		}
		if dir := d.folder(app); d.retire(dir) {
			d.remove(c, dir)
		}
	}
	return done
}

// draining reports whether a deployed app has workers of another release than its newest.
func (d *collector) draining(c *spec.Cluster) bool {
	for name, app := range d.deployedIn(c) {
		if slices.ContainsFunc(d.o.Running(name), func(r uint64) bool { return r != app.Release }) {
			return true
		}
	}
	return false
}

// deployedIn yields the apps of which any known release was deployed.
func (d *Delivery) deployedIn(c *spec.Cluster) iter.Seq2[string, spec.App] {
	return api.Only(d.deployed.In(c, hasBundles)...).In(c)
}

// hasBundles reports whether any known release of an app was deployed.
func hasBundles(c *spec.Cluster, app spec.App) bool {
	return !app.Bundle.IsZero() ||
		slices.ContainsFunc(c.History[app.Name], func(p spec.Past) bool { return !p.App.Bundle.IsZero() })
}

// unneeded returns the former releases whose folders are here and may go, newest first for each app.
func (d *collector) unneeded(c *spec.Cluster) (out []spec.App) {
	needed, _ := d.needed(c)
	for _, history := range c.History {
		for _, past := range slices.Backward(history) {
			if a := past.App; !a.Bundle.IsZero() && !needed[d.folder(a)] && exists(d.folder(a)) {
				out = append(out, a)
			}
		}
	}
	return out
}

// arriving reports whether a folder of the project is being made.
func (d *collector) arriving(project string) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, p := range d.parcels {
		if p.app.Bundle.Project == project && !p.packed && !p.state.Ready {
			return true
		}
	}
	return false
}

func (d *collector) wanted(dir string) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.parcels[dir] != nil || d.making[dir] != nil
}

// retire renames a folder, unless a rollback has just asked for it or it still has a shared file. It reports whether it did.
func (d *collector) retire(dir string) bool {
	if d.handOvers.update(dir, d.handOvers.collectReplaced) != nil {
		return false
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.parcels[dir] == nil && os.Rename(dir, dir+retiredSuffix) == nil
}

// remove removes a retired folder, and keeps what the app has written there. The caller holds collecting.
func (d *collector) remove(c *spec.Cluster, dir string) {
	if err := d.left.leave(d.madeOf(c, dir)); err != nil {
		d.log.Warn("a former release stays, because a file that an app wrote there cannot be kept", "path", dir, "err", err)
		return
	}
	d.removeAll(dir + retiredSuffix)
	d.clearLedgers()
}

// madeOf finds the bundle of a folder, if the configuration still knows it.
func (d *Delivery) madeOf(c *spec.Cluster, dir string) supervisor.Files {
	for name, app := range d.deployedIn(c) {
		for _, past := range append(slices.Clone(c.History[name]), spec.Past{App: app}) {
			if f := d.Files(past.App); f.Folder == dir {
				return f
			}
		}
	}
	return supervisor.Files{Folder: dir}
}

func (d *collector) removeAll(path string) {
	if err := os.RemoveAll(path); err != nil {
		d.log.Warn("the files of a former release cannot be removed", "path", path, "err", err)
	}
}

// beside returns the path that has the same project and name as path, in another part of the data folder.
func (d *Delivery) beside(path, part string) string {
	return filepath.Join(d.o.Folder, part, filepath.Base(filepath.Dir(path)), filepath.Base(path))
}

// clearLedgers removes the ledgers of folders that are gone.
func (d *collector) clearLedgers() {
	all, _ := filepath.Glob(filepath.Join(d.o.Folder, ledgersFolder, "*", "*"))
	for _, ledger := range all {
		dir := d.beside(ledger, releasesFolder)
		if !d.wanted(dir) && !exists(dir) && !exists(dir+retiredSuffix) {
			d.removeAll(ledger)
		}
	}
}

// donorsOf returns the folders from which a project's new release takes files: one that is retired for it, and the one
// that runs. The caller calls done afterwards.
func (d *collector) donorsOf(project, running string) (donors []bundle.Donor, done func()) {
	if running != "" {
		donors = []bundle.Donor{{Dir: running, Ledger: d.beside(running, ledgersFolder)}}
	}
	d.collecting.Lock()
	defer d.collecting.Unlock()
	c := d.o.Cluster.State()
	unneeded := d.unneeded(c)
	for _, app := range unneeded {
		dir := d.folder(app)
		if app.Bundle.Project != project || dir == running || !d.retire(dir) {
			continue
		}
		d.donors[dir] = true
		spent := bundle.Donor{Dir: dir + retiredSuffix, Ledger: d.beside(dir, ledgersFolder), Spent: true}
		return append(donors, spent), func() {
			d.collecting.Lock()
			defer d.collecting.Unlock()
			delete(d.donors, dir)
			d.remove(c, dir)
		}
	}
	return donors, func() {}
}

// makeRoom is roomFor, but removes all that is not needed before it refuses.
func (d *collector) makeRoom(dir string, bytes int64) error {
	if roomFor(dir, bytes) == nil {
		return nil
	}
	c := d.o.Cluster.State()
	d.collect(c)
	if roomFor(dir, bytes) == nil {
		return nil
	}
	_, kept := d.needed(c)
	var dropped []bundle.Name
	for _, history := range c.History {
		for _, past := range history {
			if name, err := bundle.ParseName(past.App.Bundle.Name); err == nil && !slices.Contains(kept, name) {
				dropped = append(dropped, name)
			}
		}
	}
	whole, chunks := d.listAssets()
	if err := d.depot.Discard(dropped, append(kept, whole...), chunks...); err != nil {
		d.log.Warn("the chunks of former releases are not removed", "err", err)
	}
	return roomFor(dir, bytes)
}
