package policy

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/fsnotify/fsnotify"
	"github.com/hashicorp/go-hclog"

	"meshnode/node/host/filewatch"
	"meshnode/node/host/rights"
	"meshnode/node/workers/supervisor/globs"
)

// Bounds of watching files.
const (
	maxWatched  = 4096                  // folders of one app (count); what is below further ones is not noticed, and counted
	leastQuiet  = 10 * time.Millisecond // after the last change of several
	returnEvery = time.Second           // how often it is looked whether what was to be watched, and is not there, has come (back)
)

// WatchOptions are what WatchFiles needs.
type WatchOptions struct {
	Dir            string
	Paths, Ignored []string
	Delay          time.Duration
	User           *rights.User // whose files they are
	Log            hclog.Logger
	OnChange       func(Round)
	OnUnwatched    func() // for each folder beyond a limit
}

// FileWatch follows the files of one app. Its run owns it.
type FileWatch struct {
	o       WatchOptions
	w       *filewatch.Watcher
	roots   []globs.Root
	ignored *globs.Patterns
	folders map[string]bool // that are watched
	missing []string        // of what is to be watched, what is not there
	full    bool            // the kernel watches no more, and that was said
	ending  sync.WaitGroup
}

// WatchFiles begins a round when a file changes.
func WatchFiles(o WatchOptions) (*FileWatch, error) {
	w, err := filewatch.Open()
	if errors.Is(err, syscall.EMFILE) {
		return nil, fmt.Errorf("%w: the kernel has no more for this user; raise fs.inotify.max_user_instances", err)
	}
	if err != nil {
		return nil, err
	}
	a := &FileWatch{o: o, w: w, folders: make(map[string]bool)}
	a.look(func() {
		a.roots = globs.ParseRoots(o.Paths)
		a.ignored = globs.New(o.Dir, globs.UniquePaths(a.roots), o.Ignored)
		for _, path := range globs.UniquePaths(a.roots) {
			a.addRoot(path)
		}
	})
	a.ending.Go(a.run)
	return a, nil
}

// look does what looks at files, with the rights of the app's user: a link must not tell them what happens in folders that are closed to them.
func (a *FileWatch) look(do func()) {
	err := a.o.User.Do(func() error {
		do()
		return nil
	})
	if err != nil {
		a.o.Log.Warn("files are not watched", "err", err)
	}
}

// Close ends the watch.
func (a *FileWatch) Close() {
	a.w.Close()
	a.ending.Wait()
}

// addRoot watches what the app asks for: a file, or a folder with all below it. What is not there is looked for again.
func (a *FileWatch) addRoot(root string) {
	fi, err := os.Stat(root)
	switch {
	case err != nil:
		if !slices.Contains(a.missing, root) {
			a.missing = append(a.missing, root)
		}
	case fi.IsDir():
		a.add(root)
	default:
		a.addFolder(filepath.Dir(root)) // editors replace a file; its folder stays
	}
}

// add watches a folder with all below it.
func (a *FileWatch) add(folder string) {
	// The dot has a link to a folder followed, where that is what is to be watched.
	_ = filepath.WalkDir(folder+"/.", func(path string, d fs.DirEntry, err error) error {
		switch path = filepath.Clean(path); {
		case err != nil || !d.IsDir():
			return nil //nolint:nilerr // what cannot be read is not watched
		case a.ignored.Fit(path):
			return filepath.SkipDir
		case !a.addFolder(path):
			return filepath.SkipAll
		}
		return nil
	})
}

// addFolder watches one folder, and reports whether there was room for it.
func (a *FileWatch) addFolder(path string) bool {
	if len(a.folders) >= maxWatched {
		a.o.OnUnwatched()
		return false
	}
	err := a.w.Add(path)
	if errors.Is(err, syscall.ENOSPC) {
		a.o.OnUnwatched()
		if !a.full {
			a.o.Log.Warn("the kernel watches no more folders for this user, and changes below the others are not noticed; "+
				"raise fs.inotify.max_user_watches", "path", path)
		}
		a.full = true
		return false
	}
	if err == nil {
		a.folders[path] = true
	}
	return true
}

// relevant reports whether a changed path is, or is below, what is watched, and not ignored.
func (a *FileWatch) relevant(path string) bool {
	return !a.ignored.Fit(path) && slices.ContainsFunc(a.roots, func(r globs.Root) bool { return r.Matches(path) })
}

// run waits for changes, and for the quiet after them.
func (a *FileWatch) run() {
	quiet, back := time.NewTimer(time.Hour), time.NewTicker(returnEvery)
	quiet.Stop()
	defer quiet.Stop()
	defer back.Stop()
	changed := ""
	note := func(what string) {
		changed = what
		quiet.Reset(max(a.o.Delay, leastQuiet))
	}
	for {
		select {
		case e, ok := <-a.w.Events:
			if !ok {
				return
			}
			a.look(func() {
				if a.take(e) {
					note(e.Name)
				}
			})
		case <-a.w.Overflow:
			note("too many at once")
		case <-back.C:
			if len(a.missing) == 0 {
				continue
			}
			a.look(func() {
				if root := a.comeBack(); root != "" {
					note(root)
				}
			})
		case <-quiet.C:
			a.o.OnChange(Round{Since: time.Now(), Reason: "a file changed: " + changed})
		}
	}
}

// take follows a change, and reports whether it is one of interest.
func (a *FileWatch) take(e fsnotify.Event) bool {
	if e.Op == fsnotify.Chmod {
		return false
	}
	if e.Has(fsnotify.Remove) || e.Has(fsnotify.Rename) {
		delete(a.folders, e.Name)
		if slices.Contains(globs.UniquePaths(a.roots), e.Name) {
			a.addRoot(e.Name) // it may be there again already
		}
	}
	if a.ignored.Fit(e.Name) || !slices.ContainsFunc(a.roots, func(r globs.Root) bool { return r.Contains(e.Name) }) {
		return false
	}
	if fi, err := os.Stat(e.Name); err == nil && fi.IsDir() && e.Has(fsnotify.Create) {
		a.add(e.Name)
		return a.relevant(e.Name) || a.filled(e.Name)
	}
	return a.relevant(e.Name)
}

// comeBack watches what was missing and has come, and returns one such path.
func (a *FileWatch) comeBack() (root string) {
	missing := a.missing
	a.missing = nil
	for _, path := range missing {
		if a.addRoot(path); !slices.Contains(a.missing, path) {
			root = path
		}
	}
	return root
}

// filled reports whether a new folder holds something whose change would have counted: it may have come before the folder was watched.
func (a *FileWatch) filled(folder string) bool {
	found := false
	_ = filepath.WalkDir(folder, func(path string, _ fs.DirEntry, err error) error {
		if err == nil && a.relevant(path) {
			found = true
			return filepath.SkipAll
		}
		return nil
	})
	return found
}

// CatchUp looks for changes after a time, which no process of the node may have seen.
func (a *FileWatch) CatchUp(oldest time.Time) {
	var changed string
	var at time.Time
	for _, root := range globs.UniquePaths(a.roots) {
		_ = filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
			switch {
			case err != nil:
				return nil //nolint:nilerr // what cannot be read is not watched
			case d.IsDir() && a.ignored.Fit(path):
				return filepath.SkipDir
			case d.IsDir() || !a.relevant(path):
				return nil
			}
			if fi, err := d.Info(); err == nil && fi.ModTime().After(oldest) && fi.ModTime().After(at) && fi.ModTime().Before(time.Now()) {
				changed, at = path, fi.ModTime()
			}
			return nil
		})
	}
	if changed != "" {
		a.o.OnChange(Round{Since: at, Reason: "a file changed: " + changed})
	}
}
