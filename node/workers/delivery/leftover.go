package delivery

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"meshnode/node/api/findings"

	"meshnode/node/api"
	"meshnode/node/host/rights"
	"meshnode/node/supervisor"
)

// leftFolder keeps what apps have written and no release shows any more, in the data folder: by project and release.
const leftFolder = "left"

// supersededSuffix marks the folders there that hold versions of shared paths. Only the operator removes those.
const supersededSuffix = ".shared"

// leftWarning is the size of leftFolder from which status warns (bytes).
const leftWarning = keptBytes / 5 * 4

// maxNotices is how many paths of leftFolder status names at most.
const maxNotices = 16

// leftovers keep leftFolder.
type leftovers struct {
	d *Delivery

	mu         sync.Mutex // mu guards what the operator is told.
	superseded []string
	bytes      int64
	hasShared  bool // there are versions of shared paths, perhaps from before the node's start
}

// keepLeft moves a file or folder to leftFolder under a name that is free, and returns that.
func (l *leftovers) keepLeft(from, folder, rel string) (string, error) {
	to := filepath.Join(l.d.beside(folder, leftFolder), rel)
	for n := 2; exists(to); n++ {
		to = filepath.Join(fmt.Sprint(l.d.beside(folder, leftFolder), "-", n), rel)
	}
	parent, err := rights.OpenFolder(filepath.Dir(to), 0o700) // what was left before may hold an app's links
	if err != nil {
		return to, err
	}
	defer parent.Close()
	return to, moveOut(from, to)
}

// keepSuperseded returns a function that keeps a home which gives way to the version of a release's folder.
func (l *leftovers) keepSuperseded(folder string) func(home string) error {
	return func(home string) error {
		rel := strings.TrimPrefix(home, filepath.Dir(l.d.beside(folder, sharedFolder))+"/")
		to, err := l.keepLeft(home, folder+supersededSuffix, rel)
		if err == nil {
			l.noteSuperseded(to)
		}
		return err
	}
}

func (l *leftovers) noteSuperseded(path string) {
	l.d.log.Warn("a shared path had two versions, and the one that gave way is kept", "path", path)
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.superseded = slices.DeleteFunc(l.superseded, isGone); len(l.superseded) < maxNotices {
		l.superseded = append(l.superseded, path)
	}
}

func isGone(path string) bool { return !exists(path) }

// rescuer returns a function that keeps the written files of what a link has replaced at the path inside.
func (l *leftovers) rescuer(s *place, f supervisor.Files, inside string) func(name string) error {
	return func(name string) (err error) {
		if !has(s.in, name) {
			return nil
		}
		isWritten := l.d.writtenIn(f)
		return eachFile(s.in, []string{name}, "", func(found string, at time.Time) error {
			if rel := inside + strings.TrimPrefix(found, name); isWritten(rel, at) {
				to, err := l.keepLeft(filepath.Join(s.in.Path(), found), f.Folder+supersededSuffix, rel)
				if err != nil {
					return err
				}
				l.noteSuperseded(to)
			}
			return nil
		})
	}
}

// leave takes the files that an app has written out of a retired folder.
func (l *leftovers) leave(f supervisor.Files) error {
	files, err := l.d.written(f, f.Folder+retiredSuffix)
	for _, rel := range files {
		_, failed := l.keepLeft(filepath.Join(f.Folder+retiredSuffix, rel), f.Folder, rel)
		err = errors.Join(err, failed)
	}
	if len(files) > 0 {
		l.d.log.Info("files that an app wrote into a former release are kept", "path", l.d.beside(f.Folder, leftFolder),
			"count", len(files))
	}
	return err
}

// moveOut moves a file or folder of an app, but not through a link of the app's user.
func moveOut(from, to string) error {
	return openPlace(filepath.Dir(from), filepath.Base(from), to, (*place).moveAnywhere)
}

// clearLeft removes the older of what was left that exceeds keptBytes, but only after status has warned. The newest always stays.
func (l *leftovers) clearLeft() {
	dirs, _ := filepath.Glob(filepath.Join(l.d.o.Folder, leftFolder, "*", "*"))
	made := make(map[string]time.Time)
	for _, dir := range dirs {
		if info, err := os.Lstat(dir); err == nil {
			made[dir] = info.ModTime()
		}
	}
	slices.SortFunc(dirs, func(a, b string) int { return made[b].Compare(made[a]) })
	l.mu.Lock()
	warned := l.bytes > leftWarning
	l.mu.Unlock()
	var sum int64
	hasShared := false
	for _, dir := range dirs {
		if size := sizeOf(dir); strings.Contains(filepath.Base(dir), supersededSuffix) {
			hasShared = hasShared || size > 0
		} else if !warned || sum == 0 || sum+size <= keptBytes {
			sum += size
		} else {
			l.d.log.Warn("old files that apps wrote into former releases are removed", "path", dir)
			_ = os.RemoveAll(dir) // the next round tries again
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.bytes, l.hasShared = sum, hasShared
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
func (d *Delivery) Warnings() []api.Warning { return d.left.warnings() }

func (l *leftovers) warnings() (out []api.Warning) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, path := range slices.DeleteFunc(slices.Clone(l.superseded), isGone) {
		out = append(out, findings.SharedConflict.New(findings.Subject(l.d.o.Cluster.Node), path))
	}
	if l.hasShared && len(l.superseded) == 0 {
		out = append(out, findings.SharedVersions.New(findings.Subject(l.d.o.Cluster.Node),
			filepath.Join(l.d.o.Folder, leftFolder, "*", "*"+supersededSuffix+"*")))
	}
	if l.bytes > leftWarning {
		out = append(out, findings.LeftFull.New(findings.Subject(l.d.o.Cluster.Node), l.bytes>>20, keptBytes>>20,
			filepath.Join(l.d.o.Folder, leftFolder)))
	}
	return out
}
