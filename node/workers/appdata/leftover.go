package appdata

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

	"meshnode/node/portable/api/findings"

	"meshnode/node/host/rights"
	"meshnode/node/portable/api"
	"meshnode/node/workers/appdata/datascan"
	"meshnode/node/workers/supervisor"
)

// leftoverFolder, in the data folder, preserves app-written files from removed releases, by project and release.
const leftoverFolder = "left"

// supersededSuffix marks folders with overwritten versions of shared paths (data kept across releases). Only the operator removes them.
const supersededSuffix = ".shared"

const (
	maxLeftoverBytes  = 5 << 30
	leftoverWarnBytes = maxLeftoverBytes / 5 * 4
)

const maxPathWarnings = 16

type leftoverStore struct {
	layout *Layout

	mu            sync.Mutex // guards the fields below, which feed the warnings
	superseded    []string   // paths of recently preserved versions
	bytes         int64      // total size, without superseded versions
	hasSuperseded bool       // includes versions from before the node started
}

// moveIn moves a file or folder into leftoverFolder under an unused name, and returns the new path.
func (l *leftoverStore) moveIn(from, folder, rel string) (string, error) {
	return l.moveInWith(moveSafely, from, folder, rel)
}

func (l *leftoverStore) moveInWith(move func(from, to string) error, from, folder, rel string) (string, error) {
	to := filepath.Join(l.layout.ParallelPath(folder, leftoverFolder), rel)
	for n := 2; pathExists(to); n++ {
		to = filepath.Join(fmt.Sprint(l.layout.ParallelPath(folder, leftoverFolder), "-", n), rel)
	}
	parent, err := rights.OpenFolder(filepath.Dir(to), 0o700) // earlier leftovers may contain an app's symlinks
	if err != nil {
		return to, err
	}
	defer parent.Close()
	return to, move(from, to)
}

// setAsideFunc returns a function that preserves a shared file before the version from the release folder replaces it.
func (l *leftoverStore) setAsideFunc(folder string) func(sharedFile string) error {
	return func(sharedFile string) error {
		rel := strings.TrimPrefix(sharedFile, filepath.Dir(l.layout.ParallelPath(folder, sharedFolder))+"/")
		return l.supersede(sharedFile, folder, rel)
	}
}

// supersede preserves the version of a file that another has replaced. Nobody is told of a log, which two releases rotate at once.
func (l *leftoverStore) supersede(from, folder, rel string) error {
	isLog := datascan.IsNamedLocal(rel) || datascan.IsCache(rel)
	if isLog && !isRealFolder(from) && !datascan.MayBeSQLite(from) {
		_, err := l.moveIn(from, folder, rel)
		return err
	}

	to, err := l.moveIn(from, folder+supersededSuffix, rel)
	if err == nil {
		l.recordSuperseded(to)
	}
	return err
}

func (l *leftoverStore) recordSuperseded(path string) {
	l.layout.log.Warn("a shared path had two versions; keeping a copy of the replaced one", "path", path)
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.superseded = slices.DeleteFunc(l.superseded, isGone); len(l.superseded) < maxPathWarnings {
		l.superseded = append(l.superseded, path)
	}
}

func isGone(path string) bool { return !pathExists(path) }

// rescueFunc returns a function that preserves app-written files from the file or folder that a symlink has replaced at linkPath.
func (l *leftoverStore) rescueFunc(s *sharedPath, f supervisor.Files, linkPath string) func(name string) error {
	return func(name string) (err error) {
		if !hasEntry(s.dir, name) {
			return nil
		}
		isWritten := l.layout.newWrittenFunc(f)
		return walkFiles(s.dir, []string{name}, "", func(found string, mtime time.Time) error {
			if rel := linkPath + strings.TrimPrefix(found, name); isWritten(rel, mtime) {
				return l.supersede(filepath.Join(s.dir.Path(), found), f.Folder, rel)
			}
			return nil
		})
	}
}

// saveWrittenFiles moves app-written files out of a release folder that is about to be removed.
func (l *leftoverStore) saveWrittenFiles(f supervisor.Files) error {
	files, err := l.layout.listWritten(f, f.Folder+RetiredSuffix)
	for _, rel := range files {
		_, moveErr := l.moveIn(filepath.Join(f.Folder+RetiredSuffix, rel), f.Folder, rel)
		err = errors.Join(err, moveErr)
	}
	if len(files) > 0 {
		l.layout.log.Info("files that an app wrote into a former release are kept", "path",
			l.layout.ParallelPath(f.Folder, leftoverFolder),
			"count", len(files))
	}
	return err
}

// moveSafely moves a file or folder, but refuses to follow symlinks owned by the app's user.
func moveSafely(from, to string) error {
	return withSharedPath(filepath.Dir(from), filepath.Base(from), to, (*sharedPath).moveWithoutLink)
}

// pruneOldest removes the oldest leftovers beyond maxLeftoverBytes, but only after a status warning. The newest always stays.
func (l *leftoverStore) pruneOldest() {
	dirs, _ := filepath.Glob(filepath.Join(l.layout.opts.Folder, leftoverFolder, "*", "*"))
	mtimes := make(map[string]time.Time)
	for _, dir := range dirs {
		if info, err := os.Lstat(dir); err == nil {
			mtimes[dir] = info.ModTime()
		}
	}
	slices.SortFunc(dirs, func(a, b string) int { return mtimes[b].Compare(mtimes[a]) })
	l.mu.Lock()
	warned := l.bytes > leftoverWarnBytes
	l.mu.Unlock()
	var sum int64
	hasSuperseded := false
	for _, dir := range dirs {
		_, size := measureTree(dir)
		if strings.Contains(filepath.Base(dir), supersededSuffix) {
			hasSuperseded = hasSuperseded || size > 0
		} else if !warned || sum == 0 || sum+size <= maxLeftoverBytes {
			sum += size
		} else {
			l.layout.log.Warn("old files that apps wrote into former releases are removed", "path", dir)
			_ = os.RemoveAll(dir) // the next round tries again
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.bytes, l.hasSuperseded = sum, hasSuperseded
}

func measureTree(dir string) (files int, bytes int64) {
	_ = filepath.WalkDir(dir, func(_ string, entry fs.DirEntry, _ error) error { // unreadable entries count as zero
		if entry != nil && entry.Type().IsRegular() {
			if info, err := entry.Info(); err == nil {
				files, bytes = files+1, bytes+info.Size()
			}
		}
		return nil
	})
	return files, bytes
}

func (l *leftoverStore) listWarnings() (out []api.Warning) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, path := range slices.DeleteFunc(slices.Clone(l.superseded), isGone) {
		out = append(out, findings.SharedConflict.New(findings.Subject(l.layout.opts.Node), path))
	}
	if l.hasSuperseded && len(l.superseded) == 0 {
		out = append(out, findings.SharedVersions.New(findings.Subject(l.layout.opts.Node),
			filepath.Join(l.layout.opts.Folder, leftoverFolder, "*", "*"+supersededSuffix+"*")))
	}
	if l.bytes > leftoverWarnBytes {
		out = append(out, findings.LeftoversFull.New(findings.Subject(l.layout.opts.Node), l.bytes>>20, maxLeftoverBytes>>20,
			filepath.Join(l.layout.opts.Folder, leftoverFolder)))
	}
	return out
}

// moveWithJournals is moveSafely for a path that may be a SQLite database. That moves last, so it never arrives without its journals.
func moveWithJournals(from, to string) error {
	for _, suffix := range journalSuffixes() {
		if _, err := os.Lstat(from + suffix); err != nil || !datascan.IsSQLite(from) {
			continue
		}
		if err := moveSafely(from+suffix, to+suffix); err != nil {
			return err
		}
	}
	return moveSafely(from, to)
}
