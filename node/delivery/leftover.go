package delivery

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"meshnode/node/api"
	"meshnode/node/supervisor"
)

// leftFolder keeps what apps have written and no release shows any more, in the data folder: by project and release.
const leftFolder = "left"

// maxNotices is how many paths of leftFolder status names at most.
const maxNotices = 16

// leftNotices are what the operator should know of leftFolder. The delivery's noticing lock guards them.
type leftNotices struct {
	superseded []string
	bytes      int64
}

// keepLeft moves a file or folder to leftFolder under a name that is free, and returns that.
func (d *Delivery) keepLeft(from, folder, rel string) (string, error) {
	to := filepath.Join(d.beside(folder, leftFolder), rel)
	for n := 2; exists(to); n++ {
		to = filepath.Join(fmt.Sprint(d.beside(folder, leftFolder), "-", n), rel)
	}
	return to, errors.Join(os.MkdirAll(filepath.Dir(to), 0o700), moveOut(from, to))
}

// keepSuperseded returns a function that keeps a home which gives way to the version of a release's folder.
func (d *Delivery) keepSuperseded(folder string) func(home string) error {
	return func(home string) error {
		rel := strings.TrimPrefix(home, filepath.Dir(d.beside(folder, sharedFolder))+"/")
		to, err := d.keepLeft(home, folder, rel)
		if err == nil {
			d.noteSuperseded(to)
		}
		return err
	}
}

func (d *Delivery) noteSuperseded(path string) {
	d.log.Warn("a shared path had two versions, and the one that gave way is kept", "path", path)
	d.noticing.Lock()
	defer d.noticing.Unlock()
	if d.notices.superseded = slices.DeleteFunc(d.notices.superseded, isGone); len(d.notices.superseded) < maxNotices {
		d.notices.superseded = append(d.notices.superseded, path)
	}
}

func isGone(path string) bool { return !exists(path) }

// rescuer returns a function that keeps the written files of what a link has replaced at the path inside.
func (d *Delivery) rescuer(s *place, f supervisor.Files, inside string) func(name string) error {
	return func(name string) (err error) {
		if !has(s.in, name) {
			return nil
		}
		isWritten := d.writtenIn(f)
		return eachFile(s.in, []string{name}, "", func(found string, at time.Time) error {
			if rel := inside + strings.TrimPrefix(found, name); isWritten(rel, at) {
				to, err := d.keepLeft(filepath.Join(s.in.Path(), found), f.Folder, rel)
				if err != nil {
					return err
				}
				d.noteSuperseded(to)
			}
			return nil
		})
	}
}

// leave takes the files that an app has written out of a retired folder.
func (d *Delivery) leave(f supervisor.Files) error {
	files, err := d.written(f, f.Folder+retiredSuffix)
	for _, rel := range files {
		_, failed := d.keepLeft(filepath.Join(f.Folder+retiredSuffix, rel), f.Folder, rel)
		err = errors.Join(err, failed)
	}
	if len(files) > 0 {
		d.log.Info("files that an app wrote into a former release are kept", "path", d.beside(f.Folder, leftFolder), "count", len(files))
	}
	return err
}

// moveOut moves a file or folder of an app, but not through a link of the app's user.
func moveOut(from, to string) error {
	return withPlace(filepath.Dir(from), filepath.Base(from), to, func(s *place) error { return s.in.Move(s.name, s.keeps, s.kept) })
}

// clearLeft removes the oldest of what was left, once all of it is more than is kept of former releases. The newest always stays.
func (d *Delivery) clearLeft() {
	dirs, _ := filepath.Glob(filepath.Join(d.o.Folder, leftFolder, "*", "*"))
	made := make(map[string]time.Time)
	for _, dir := range dirs {
		if info, err := os.Lstat(dir); err == nil {
			made[dir] = info.ModTime()
		}
	}
	slices.SortFunc(dirs, func(a, b string) int { return made[b].Compare(made[a]) })
	var sum int64
	for i, dir := range dirs {
		if sum += sizeOf(dir); sum > keptBytes && i > 0 {
			d.log.Warn("old files that apps wrote into former releases are removed", "path", dir)
			_ = os.RemoveAll(dir) // the next round tries again
		}
	}
	d.noticing.Lock()
	defer d.noticing.Unlock()
	d.notices.bytes = sum
}

func sizeOf(dir string) (bytes int64) {
	_ = filepath.WalkDir(dir, func(_ string, entry fs.DirEntry, _ error) error { // what cannot be read counts for nothing
		if entry != nil && entry.Type().IsRegular() {
			if info, err := entry.Info(); err == nil {
				bytes += info.Size()
			}
		}
		return nil
	})
	return bytes
}

// Warnings name the versions of shared files that gave way, and say when leftFolder is nearly full.
func (d *Delivery) Warnings() (out []api.Warning) {
	d.noticing.Lock()
	defer d.noticing.Unlock()
	for _, path := range slices.DeleteFunc(slices.Clone(d.notices.superseded), isGone) {
		out = append(out, api.Warning{What: fmt.Sprintf("a shared path on %s had two versions; the one that gave way is %s", d.o.Cluster.Node, path),
			Remedy: "take from it what you need, and remove it"})
	}
	if d.notices.bytes > keptBytes/5*4 {
		out = append(out, api.Warning{What: fmt.Sprintf("apps have left %d MiB in former releases on %s; above %d MiB the oldest files are removed",
			d.notices.bytes>>20, d.o.Cluster.Node, keptBytes>>20),
			Remedy: "take what you need from " + filepath.Join(d.o.Folder, leftFolder) + " and empty it; list what is to stay in shared_paths"})
	}
	return out
}
