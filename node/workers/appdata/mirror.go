package appdata

import (
	"errors"
	"path/filepath"
	"slices"

	"github.com/fsnotify/fsnotify"

	"meshnode/node/host/filewatch"
	"meshnode/node/host/rights"
	"meshnode/node/workers/supervisor"
)

// A shared file is a symlink from a release folder to its home in the project's shared folder. When an app replaces that link by renaming,
// the new file is hard-linked to the home, for backups and other apps. Switching releases does not depend on this.

// watchShared starts watching a project's shared files for saves. The caller holds mu.
func (h *Handovers) watchShared(u *usage) {
	for _, f := range u.Folders {
		for _, name := range f.Shared {
			rel, err := resolveParents(f.Folder, name)
			if err != nil || h.watched == nil {
				continue
			}
			if h.watcher == nil {
				if h.watcher, err = filewatch.Open(); err == nil {
					watcher := h.watcher
					h.work.Go(func() { h.mirrorSaves(watcher) })
				}
			}
			if path := filepath.Join(f.Folder, rel); err == nil {
				h.watched[path], err = f.Folder, h.watcher.Add(filepath.Dir(path))
			}
			if err != nil {
				h.log.Warn("a shared file cannot be watched; its copy in the shared folder may lag until a worker ends",
					"err", err)
			}
		}
	}
}

func (h *Handovers) mirrorSaves(watcher *filewatch.Watcher) {
	for e := range watcher.Events {
		h.mu.Lock()
		if folder := h.watched[e.Name]; folder != "" && e.Has(fsnotify.Create) {
			h.mirrorProject(h.usages[filepath.Base(filepath.Dir(folder))])
		}
		h.mu.Unlock()
	}
}

// mirrorProject hard-links saved files to their homes. It skips a file saved by two releases: syncToShared keeps both versions.
func (h *Handovers) mirrorProject(u *usage) {
	for _, f := range u.Folders {
		for _, name := range f.Shared {
			rel, mode := findUnshared(f.Folder, name)
			savedToo := func(other supervisor.Files) bool {
				otherRel, _ := findUnshared(other.Folder, name)
				return other.Folder != f.Folder && otherRel != "" && slices.Contains(other.Shared, name)
			}
			if mode.IsDir() { // folders cannot be hard-linked, so move it
				h.logError(h.syncToShared(u))
			}
			if rel == "" || !mode.IsRegular() || slices.ContainsFunc(u.Folders, savedToo) {
				continue
			}
			h.logError(h.followRotation(u, f, name))
			_ = editSharedPath(f.Folder, rel, h.homePath(u, name), func(s *sharedPath) error { // fails if the app saved again
				// Keep the original as NAME.older: an app that renames the file as a backup has only renamed the symlink.
				if !h.mirrored[s.homePath] && !s.isHardLinked() && hasEntry(s.homeDir, s.homeName) {
					if err := linkIntoHome(s, s.homeDir, s.homeName, s.homeName+".older"); err != nil {
						return err
					}
				}
				h.mirrored[s.homePath] = true
				return linkIntoHome(s, s.dir, s.name, s.homeName)
			})
		}
	}
}

// linkIntoHome hard-links a file into the home's folder as newName, atomically replacing any existing file.
func linkIntoHome(s *sharedPath, from *rights.Folder, name, newName string) error {
	tmp := tempName(s.homeName, "new")
	return errors.Join(from.Link(name, s.homeDir, tmp), s.homeDir.Rename(tmp, newName), s.homeDir.RemoveAll(tmp))
}

// Close stops watching shared files.
func (h *Handovers) Close() (err error) {
	h.mu.Lock()
	watcher := h.watcher
	h.watched = nil
	h.mu.Unlock()
	if watcher != nil {
		err = watcher.Close()
	}
	h.work.Wait()
	return err
}
