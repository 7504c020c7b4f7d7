package appdata

import (
	"errors"
	"maps"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"meshnode/node/host/rights"
	"meshnode/node/workers/appdata/datascan"
	"meshnode/node/workers/supervisor"
	"meshnode/store/spec"
)

// releasePath is a shared path in one release folder, whether an app declares it or a scan has found it. Both become links by the same
// steps. They differ only in which version prevails, and the three link functions below decide that. Callers hold mu.
type releasePath struct {
	h       *Handovers
	u       *usage
	release supervisor.Files
	name    string // as the usage records it, and as its home is called
	rel     string // where it is in the release folder, whose own symlinks may lead elsewhere
}

// resolvePath fails if the path leads out of the release folder, as it does when one of its parents is shared.
func (h *Handovers) resolvePath(u *usage, f supervisor.Files, name string) (releasePath, error) {
	rel, err := resolveParents(f.Folder, name)
	return releasePath{h: h, u: u, release: f, name: name, rel: rel}, err
}

func (p releasePath) fullPath() string { return filepath.Join(p.release.Folder, p.rel) }

func (p releasePath) makeParents(owner, group int) error {
	return makeFolders(p.release.Folder, filepath.Dir(p.rel), owner, group)
}

func (p releasePath) edit(fn func(*sharedPath) error) error {
	return editSharedPath(p.release.Folder, p.rel, p.h.homePath(p.u, p.name), fn)
}

func (h *Handovers) makeHomeParents(u *usage, name string, owner, group int) error {
	return makeFolders(h.homePath(u, ""), filepath.Dir(name), owner, group)
}

// link puts a link in the place of the release's entry. A running app may have written there since the caller's last move, so moveLate,
// if any, gets the displaced entry. What it leaves of the app's files goes to the leftover folder.
func (p releasePath) link(s *sharedPath, moveLate func(displaced *sharedPath) error) error {
	rescue := p.h.leftovers.rescueFunc(s, p.release, p.rel)
	if moveLate == nil {
		return s.replaceWithLink(rescue)
	}
	return s.replaceWithLink(func(name string) error {
		displaced := *s
		displaced.name = name
		return errors.Join(moveLate(&displaced), rescue(name))
	})
}

// mergeAndLink moves files that the home lacks into it, and links the path. Conflicting app-written files go to the leftover folder.
func (p releasePath) mergeAndLink(s *sharedPath) error {
	movesOpenDatabase := !s.hasHome() && datascan.IsSQLite(p.fullPath()) && hasWriter(p.fullPath())
	if movesOpenDatabase {
		p.u.MovedInUse = maps.Collect(maps.All(p.u.MovedInUse))
		p.u.MovedInUse[p.name] = p.release.Folder
		if err := p.h.saveUsage(p.u); err != nil { // first, as only this record leads back to the journal
			return err
		}
	}
	setAside := p.h.leftovers.setAsideFunc(p.release.Folder)
	merge := func(from *sharedPath) error { return from.mergeIntoHome(setAside) }
	if err := merge(s); err != nil {
		return err
	}
	return p.link(s, merge)
}

// linkInOldFolder links a newly declared path in an old release folder, even if it has no data yet, in case of a rollback.
func (h *Handovers) linkInOldFolder(u *usage, f *supervisor.Files, name string) error {
	p, err := h.resolvePath(u, *f, name)
	if err != nil || slices.Contains(f.Shared, name) { // already shared, perhaps through a parent, or outside the release
		return nil //nolint:nilerr // there is nothing to take
	}
	var st unix.Stat_t
	err = unix.Stat(f.Folder, &st)
	if err == nil {
		err = p.makeParents(int(st.Uid), int(st.Gid))
	}
	if errors.Is(err, unix.ENOTDIR) {
		return nil
	}
	if err != nil {
		return err
	}
	return p.edit(func(s *sharedPath) error {
		if s.dir.LinkTarget(s.name) != "" && !s.isLinked() { // the project's or app's own symlink
			return nil
		}
		if err := p.mergeAndLink(s); err != nil {
			return err
		}
		h.recordSeeded(u, *f, name)
		f.Shared = append(withoutPathsIn(f.Shared, name), name)
		return h.saveUsage(u)
	})
}

// linkInNewFolder links a declared path in a release folder that has not run yet. Deployed files only seed a home that does not exist.
func (h *Handovers) linkInNewFolder(u *usage, f supervisor.Files, name string, owner, group int) error {
	p, err := h.resolvePath(u, f, name)
	if err != nil {
		return err
	}
	if err := p.makeParents(owner, group); err != nil {
		return err
	}
	return p.edit(func(s *sharedPath) (err error) {
		target := s.dir.LinkTarget(s.name)
		isLinkInProject := target != "" && !filepath.IsAbs(target)
		hasNoSeed := s.isLinked() || !s.isInRelease()
		switch {
		case s.hasHome():
			err = p.link(s, nil)
		case isLinkInProject: // it leads to the same files in each release
		case hasNoSeed && !spec.LooksLikeFile(name):
			err = errors.Join(s.homeDir.Mkdir(s.homeName, 0o755, owner, group), p.mergeAndLink(s))
		default:
			err = p.mergeAndLink(s)
			h.recordSeeded(u, f, name)
		}
		if err != nil {
			return err
		}
		return s.chownRootFiles(owner, group)
	})
}

// linkKept moves what the app has written at a found path to its home, and leaves a link. A new path takes its deployed files along.
func (h *Handovers) linkKept(u *usage, f *supervisor.Files, name string, isNew bool) error {
	st, err := rights.Lstat(f.Folder)
	if err != nil {
		return err
	}
	owner, group := int(st.Uid), int(st.Gid)
	p, err := h.resolvePath(u, *f, name)
	leadsOut := err != nil
	if !leadsOut {
		err = p.makeParents(owner, group)
	}
	if leadsOut || errors.Is(err, unix.ENOTDIR) {
		h.scans.addNote(f.Folder, "the release has a file in place of the folder of %s, and does not see that data", name)
		return nil //nolint:nilerr // the note reports it, and the release can start
	}
	err = errors.Join(err, h.makeHomeParents(u, name, owner, group))
	if err != nil {
		return err
	}
	return p.edit(func(s *sharedPath) error {
		if err := p.moveWrittenAndLink(s, isNew); err != nil {
			return err
		}
		f.Shared = withPath(f.Shared, name)
		return s.chownRootFiles(owner, group)
	})
}

func (p releasePath) moveWrittenAndLink(s *sharedPath, isNew bool) error {
	if !s.hasHome() {
		return p.mergeAndLink(s)
	}
	if err := p.moveWritten(s, isNew); err != nil {
		return err
	}
	if isNew {
		return p.mergeAndLink(s)
	}
	return p.link(s, func(displaced *sharedPath) error { return p.moveWritten(displaced, false) })
}
