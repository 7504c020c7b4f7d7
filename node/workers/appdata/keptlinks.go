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

	"meshnode/node/host/rights"
	"meshnode/node/portable/bundle/backup"
	"meshnode/node/workers/appdata/datascan"
	"meshnode/node/workers/supervisor"
	"meshnode/store/spec"
)

// These functions choose and remove the links of kept paths in one release folder. Callers hold mu.

// listLinks returns the kept paths as a release folder links them. Where it has programs in a kept folder, it links the data one by one.
// If the project's apps have different users, each gets only its own data.
func (h *Handovers) listLinks(u *usage, f supervisor.Files) (links []string) {
	if len(u.Kept) == 0 {
		return nil
	}
	baseline := cmp.Or(h.scans.loadBaseline(f), &datascan.Baseline{})
	seeds := sharedState{seeded: u.Seeded}
	for queue := slices.Clone(u.Kept); len(queue) > 0; queue = queue[1:] {
		name := queue[0]
		switch {
		case h.isOtherUsers(f, name):
		case baseline.HasProgram(name) && !isInAny(name, f.Shared):
			h.scans.addNote(f.Folder, "the release has a program %s, so it does not see the one that the app has written, %s", name,
				h.homePath(u, name))
		case !baseline.HasPrograms(name) || isInAny(name, f.Shared):
			links = append(links, name)
		default:
			entries, _ := rights.Names(h.homePath(u, name)) // a file has none
			if len(links)+len(queue)+len(entries) > maxKeptPaths {
				links = append(links, name)
				continue
			}
			for _, entry := range entries {
				isSideFile := datascan.TrimJournal(entry) != entry || strings.HasSuffix(entry, ".older")
				if !isSideFile && backup.HasData(h.homePath(u, ""), name+"/"+entry, seeds.isSeeded) {
					queue = append(queue, name+"/"+entry)
				}
			}
		}
	}
	return links
}

func haveSameOwner(a, b string) bool {
	statA, _ := rights.Lstat(a)
	statB, err := rights.Lstat(b)
	return err == nil && statA.Uid == statB.Uid
}

// moveWritten moves the written files at a path into its existing home, unless another worker has written them there too. The home of a
// new path is from a time when it was declared, and so gives way.
func (p releasePath) moveWritten(s *sharedPath, isNew bool) error {
	h, u := p.h, p.u
	baseline := h.scans.loadBaseline(p.release)
	seeds := sharedState{seeded: u.Seeded}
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
		file := datascan.TrimJournal(found)
		rel := p.name + strings.TrimPrefix(file, s.name)
		isWritten := baseline.IsWritten(p.name+strings.TrimPrefix(found, s.name), mtime)
		if !isWritten || !pathExists(filepath.Join(s.dir.Path(), file)) {
			return nil
		}
		homeHasData := backup.HasData(h.homePath(u, ""), rel, seeds.isSeeded)
		isHomeInUse := !isNew || u.isDeclared(rel)
		if homeHasData && isHomeInUse {
			return nil
		}
		if isInOtherDatabase(rel) {
			return nil
		}
		setAside := rights.Remove
		if homeHasData {
			setAside = h.leftovers.setAsideFunc(p.release.Folder)
		}
		if err := h.makeHomeParents(u, rel, int(st.Uid), int(st.Gid)); err != nil {
			return err
		}
		return editSharedPath(s.dir.Path(), file, h.homePath(u, rel), func(inner *sharedPath) error { return inner.moveToHome(setAside) })
	})
}

// forgetRemoved follows an app that has deleted or renamed a kept path, and thereby only its link. links are those in the folder. Neither a
// build that empties its output folder nor a release that was refused means to take data away.
func (h *Handovers) forgetRemoved(u *usage, f *supervisor.Files, links map[string]string) (hasRenamed bool, err error) {
	folder := filepath.Base(f.Folder)
	isRefused := !slices.Contains(h.listActive(u), folder) && slices.Index(u.Unscanned, folder) == len(u.Unscanned)-1
	for _, name := range slices.Clone(f.Shared) {
		home := h.homePath(u, name)
		if pathExists(filepath.Join(f.Folder, name)) || !u.isUndeclared(name) {
			continue
		}
		if isRefused || datascan.IsInOutput(name) {
			f.Shared = withoutPath(f.Shared, name) // it is linked again
			continue
		}
		err = moveToLink(home, f.Folder, links)
		hasRenamed = hasRenamed || !pathExists(home)
		if err == nil && pathExists(home) {
			_, err = h.leftovers.moveInWith(moveWithJournals, home, f.Folder, name)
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
func (h *Handovers) followRotation(u *usage, f supervisor.Files, name string) error {
	if h.mirrored[h.homePath(u, name)] || !u.isUndeclared(name) {
		return nil
	}
	return moveToLink(h.homePath(u, name), f.Folder, h.scans.scan(f).Links)
}

func (h *Handovers) unlinkEverywhere(u *usage, name string) {
	u.Kept = withoutPath(u.Kept, name)
	maps.DeleteFunc(u.Deployed, func(rel string, _ deployedVersion) bool { return spec.Within(rel, name) })
	for i, f := range u.Folders {
		u.Folders[i].Shared = withoutPath(f.Shared, name)
		_ = withSharedPath(f.Folder, name, h.homePath(u, name), func(s *sharedPath) error { // a link that stays leads nowhere
			if s.isLinked() {
				return s.dir.Remove(s.name)
			}
			return nil
		})
	}
}
