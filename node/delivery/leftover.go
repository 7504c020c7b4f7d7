package delivery

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"meshnode/node/rights"
	"meshnode/store/spec"
)

// What an app has written into the folder of a release is removed with the folder, unless the operator saw the warning and named it in shared_paths. So it is kept when the folder is
// removed, for whoever misses it later.

// leftFolder is where, in the data folder: by project and release.
const leftFolder = "left"

// leave takes the files out of a folder that is to be removed that an app has written there.
func (d *Delivery) leave(c *spec.Cluster, dir string) {
	r, shared, ok := d.madeOf(c, dir)
	if !ok {
		return
	}
	to := d.beside(dir, leftFolder)
	kept := 0
	for _, rel := range d.written(r, shared) {
		if err := moveOut(filepath.Join(r.dir, rel), filepath.Join(to, rel)); err != nil {
			d.log.Warn("a file that an app wrote into a former release cannot be kept", "path", filepath.Join(r.dir, rel), "err", err)
			continue
		}
		kept++
	}
	if kept > 0 {
		d.log.Info("files that an app wrote into a former release are kept", "path", to, "count", kept)
	}
}

// moveOut moves a file of an app to the node's own ground.
func moveOut(from, to string) error {
	if err := os.MkdirAll(filepath.Dir(to), 0o700); err != nil {
		return err
	}
	in, err := rights.OpenFolder(filepath.Dir(from), 0)
	if err != nil {
		return err
	}
	defer in.Close()
	into, err := rights.OpenFolder(filepath.Dir(to), 0)
	if err != nil {
		return err
	}
	defer into.Close()
	if !in.Trusted() {
		return fs.ErrPermission
	}
	return in.Move(filepath.Base(from), into, filepath.Base(to))
}

// madeOf finds the release of a retired folder.
func (d *Delivery) madeOf(c *spec.Cluster, dir string) (r release, shared []string, ok bool) {
	for name, app := range d.deployedIn(c) {
		for _, past := range append(slices.Clone(c.History[name]), spec.Past{App: app}) {
			if past.App.Bundle.IsZero() || d.folder(past.App) != dir {
				continue
			}
			r, ok = releaseIn(dir+retiredSuffix, past.App)
			return r, past.App.Bundle.SharedPaths, ok
		}
	}
	return r, nil, false
}

// clearLeft removes the oldest of what was left, once all of it is more than is kept of former releases.
func (d *Delivery) clearLeft() {
	type left struct {
		dir   string
		time  int64
		bytes int64
	}
	var all []left
	dirs, _ := filepath.Glob(filepath.Join(d.o.Folder, leftFolder, "*", "*"))
	for _, dir := range dirs {
		one := left{dir: dir}
		_ = filepath.WalkDir(dir, func(_ string, entry fs.DirEntry, _ error) error { // what cannot be read counts for nothing
			if entry == nil || !entry.Type().IsRegular() {
				return nil
			}
			if info, err := entry.Info(); err == nil {
				one.bytes, one.time = one.bytes+info.Size(), max(one.time, info.ModTime().Unix())
			}
			return nil
		})
		all = append(all, one)
	}
	slices.SortFunc(all, func(a, b left) int { return int(b.time - a.time) })
	var sum int64
	for _, one := range all {
		if sum += one.bytes; sum > keptBytes {
			d.log.Warn("old files that apps wrote into former releases are removed", "path", one.dir)
			_ = os.RemoveAll(one.dir) // the next round tries again
		}
	}
}
