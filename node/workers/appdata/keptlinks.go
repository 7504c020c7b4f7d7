package appdata

import (
	"cmp"
	"errors"
	"maps"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"meshnode/node/host/rights"
	"meshnode/node/portable/bundle/backup"
	"meshnode/node/workers/supervisor"
	"meshnode/store/spec"
)

// These functions make and remove the links of kept paths in one release folder. Callers hold mu.

// listLinks returns the kept paths as a release folder links them. Where it has programs in a kept folder, it links the data one by one.
// If the project's apps have different users, each gets only its own data.
func (h *handoverManager) listLinks(u *usage, f supervisor.Files) (links []string) {
	if len(u.Kept) == 0 {
		return nil
	}
	baseline, seeds := cmp.Or(h.store.scans.loadBaseline(f), &Baseline{}), sharedState{seeded: u.Seeded}
	for queue := slices.Clone(u.Kept); len(queue) > 0; queue = queue[1:] {
		name := queue[0]
		switch {
		case h.store.isOtherUsers(f, name):
		case !baseline.HasPrograms(name) || isInAny(name, f.Shared):
			links = append(links, name)
		default:
			entries, _ := rights.Names(h.homePath(u, name)) // a file has none
			if len(links)+len(queue)+len(entries) > maxKeptPaths {
				links, entries = append(links, name), nil
			}
			for _, entry := range entries {
				isSideFile := TrimJournal(entry) != entry || strings.HasSuffix(entry, ".older")
				if !isSideFile && backup.HasData(h.homePath(u, ""), name+"/"+entry, seeds.isSeeded) {
					queue = append(queue, name+"/"+entry)
				}
			}
		}
	}
	return links
}

// isOtherUsers reports whether an app with another user than the folder's has data at the same path.
func (d *Store) isOtherUsers(f supervisor.Files, name string) bool {
	project := filepath.Base(filepath.Dir(f.Folder))
	home := filepath.Join(d.opts.Folder, sharedFolder, project, name)
	return pathExists(home) && !haveSameOwner(f.Folder, home) && d.hasSeveralUsers(project)
}

func haveSameOwner(a, b string) bool {
	statA, _ := rights.Lstat(a)
	statB, err := rights.Lstat(b)
	return err == nil && statA.Uid == statB.Uid
}

// linkKept moves what the app has written at a path to its home, and leaves a link. A new path takes its deployed files along.
func (h *handoverManager) linkKept(u *usage, f *supervisor.Files, name string, isNew bool) error {
	st, err := rights.Lstat(f.Folder)
	if err != nil {
		return err
	}
	owner, group := int(st.Uid), int(st.Gid)
	rel, err := resolveParents(f.Folder, name)
	if err == nil {
		err = makeFolders(f.Folder, filepath.Dir(rel), owner, group)
	}
	if rel == "" || errors.Is(err, unix.ENOTDIR) {
		h.store.scans.addNote(f.Folder, "the release has a file in place of the folder of %s, and does not see that data", name)
		return nil
	}
	if err = errors.Join(err, makeFolders(h.homePath(u, ""), filepath.Dir(name), owner, group)); err != nil {
		return err
	}
	return editSharedPath(f.Folder, rel, h.homePath(u, name), func(s *sharedPath) (err error) {
		hasHome := hasEntry(s.homeDir, s.homeName)
		if hasHome {
			err = h.moveWritten(u, *f, *s, name, isNew)
		}
		switch {
		case err != nil:
		case isNew || !hasHome:
			err = h.mergeAndLink(u, s, *f, rel)
		default:
			err = s.replaceWithLink(func(displaced string) error {
				late := *s
				late.name = displaced
				return errors.Join(h.moveWritten(u, *f, late, name, false), h.store.leftovers.rescueFunc(s, *f, rel)(displaced))
			})
		}
		if err != nil {
			return err
		}
		f.Shared = withPath(f.Shared, name)
		return s.chownRootFiles(owner, group)
	})
}

// moveWritten moves the written files at a path into its existing home, unless another worker has written them there too. The home of a
// new path is from a time when it was declared, and so gives way.
func (h *handoverManager) moveWritten(u *usage, f supervisor.Files, s sharedPath, name string, isNew bool) error {
	baseline, seeds := h.store.scans.loadBaseline(f), sharedState{seeded: u.Seeded}
	st, err := s.dir.Stat(".")
	if err != nil || baseline == nil || fileType(s.dir, s.name) != fileType(s.homeDir, s.homeName) {
		return err
	}
	wasDatabase := make(map[string]bool) // by folder in the home, before any file arrived there
	isInOtherDatabase := func(rel string) (isInside bool) {
		for dir := path.Dir(rel); dir != "."; dir = path.Dir(dir) {
			_, isKnown := wasDatabase[dir]
			if !isKnown {
				wasDatabase[dir] = isDatabaseFolder(h.homePath(u, dir))
			}
			isInside = isInside || wasDatabase[dir]
		}
		return isInside
	}
	return walkFiles(s.dir, []string{s.name}, "", func(found string, mtime time.Time) error {
		file := TrimJournal(found)
		rel := name + strings.TrimPrefix(file, s.name)
		if !baseline.IsWritten(name+strings.TrimPrefix(found, s.name), mtime) || !pathExists(filepath.Join(s.dir.Path(), file)) {
			return nil
		}
		setAside, hasData := h.store.leftovers.setAsideFunc(f.Folder), backup.HasData(h.homePath(u, ""), rel, seeds.isSeeded)
		if hasData && (!isNew || u.isDeclared(rel)) || isInOtherDatabase(rel) {
			return nil
		} else if !hasData {
			setAside = rights.Remove
		}
		if err := makeFolders(h.homePath(u, ""), path.Dir(rel), int(st.Uid), int(st.Gid)); err != nil {
			return err
		}
		return editSharedPath(s.dir.Path(), file, h.homePath(u, rel), func(inner *sharedPath) error { return inner.moveToHome(setAside) })
	})
}

// forgetRemoved follows an app that has deleted or renamed a kept path, and thereby only its link. links are those in the folder. Neither a
// build that empties its output folder nor a release that was refused means to take data away.
func (h *handoverManager) forgetRemoved(u *usage, f *supervisor.Files, links map[string]string) (hasRenamed bool, err error) {
	folder := filepath.Base(f.Folder)
	isRefused := !slices.Contains(h.listActive(u), folder) && slices.Index(u.Unscanned, folder) == len(u.Unscanned)-1
	for _, name := range slices.Clone(f.Shared) {
		home := h.homePath(u, name)
		if pathExists(filepath.Join(f.Folder, name)) || !u.isUndeclared(name) {
			continue
		}
		if isRefused || IsInOutput(name) {
			f.Shared = slices.DeleteFunc(slices.Clone(f.Shared), func(other string) bool { return other == name }) // it is linked again
			continue
		}
		err = moveToLink(home, f.Folder, links)
		hasRenamed = hasRenamed || !pathExists(home)
		if err == nil && pathExists(home) {
			_, err = h.store.leftovers.moveInWith(moveWithJournals, home, f.Folder, name)
		}
		if err != nil {
			return hasRenamed, err
		}
		h.unlinkEverywhere(u, name)
	}
	return hasRenamed, nil
}

// moveToLink puts a home in the place of a link to it that the app has renamed. The next scan finds it under its new name.
func moveToLink(home, folder string, links map[string]string) error {
	for link, target := range links {
		if target == home && pathExists(home) {
			return errors.Join(rights.Remove(filepath.Join(folder, link)), moveWithJournals(home, filepath.Join(folder, link)))
		}
	}
	return nil
}

// followRotation is called before a new file replaces a home. The app may have renamed the old one, as to orders-january.csv.
func (h *handoverManager) followRotation(u *usage, f supervisor.Files, name string) error {
	if h.mirrored[h.homePath(u, name)] || !u.isUndeclared(name) {
		return nil
	}
	return moveToLink(h.homePath(u, name), f.Folder, h.store.scans.scan(f).Links)
}

func (h *handoverManager) unlinkEverywhere(u *usage, name string) {
	isName := func(other string) bool { return other == name }
	u.Kept = slices.DeleteFunc(slices.Clone(u.Kept), isName)
	maps.DeleteFunc(u.Deployed, func(rel string, _ deployedVersion) bool { return spec.Within(rel, name) })
	for i, f := range u.Folders {
		u.Folders[i].Shared = slices.DeleteFunc(slices.Clone(f.Shared), isName)
		_ = withSharedPath(f.Folder, name, h.homePath(u, name), func(s *sharedPath) error { // a link that stays leads nowhere
			if s.isLinked() {
				return s.dir.Remove(s.name)
			}
			return nil
		})
	}
}
