package appdata

import (
	"crypto/sha256"
	"errors"
	"io"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"meshnode/node/host/rights"
	"meshnode/node/portable/bundle"
	"meshnode/node/workers/appdata/datascan"
	"meshnode/node/workers/supervisor"
	"meshnode/store/spec"
)

// A kept path may hold files of the release too. They follow the running release, unless the app has changed them. Callers hold mu.

// deployedVersion is a release's version of a file in a kept path.
type deployedVersion struct {
	ID  bundle.Name `json:"id"` // saves reading a file whose chunks are the same
	Sum bundle.Name `json:"sum"`
	// IsData is set once the app's version has prevailed. It then stays, even if some release happens to have the same contents.
	IsData bool `json:"is_data,omitempty"`
}

// addKept records kept paths, and the files that they began with in a bundle.
func (h *Handovers) addKept(u *usage, bundleName string, paths []string) error {
	files, _ := h.selectFiles(bundleName, paths) // without the bundle, every file counts as the app's
	if u.Deployed == nil {
		u.Deployed = make(map[string]deployedVersion)
	}
	for _, f := range files {
		_, isKnown := u.Deployed[f.Path]
		if !f.Mode.IsRegular() || isKnown {
			continue
		}
		if isInAny(f.Path, u.Kept) && !pathExists(h.homePath(u, f.Path)) {
			continue
		}
		sum, err := f.Sum()
		if err == nil {
			u.Deployed[f.Path] = deployedVersion{ID: f.ID(), Sum: sum}
		}
	}
	for _, name := range paths {
		u.Kept = withPath(u.Kept, name)
		if bundleName == "" {
			u.Restored = withPath(u.Restored, name)
		}
	}
	u.DeployedFrom = ""
	return h.saveUsage(u)
}

// updateDeployed adds, replaces and removes the deployed files in kept paths, so that they are those of a release. A step runs while
// the previous release serves, so it gets its files, but takes away no file or page of that.
func (h *Handovers) updateDeployed(u *usage, release supervisor.Files, isStep bool) error {
	folder := u.findFolder(release.Folder)
	if len(u.Kept) == 0 || u.DeployedFrom == release.Bundle || folder == nil {
		return nil
	}
	links := slices.DeleteFunc(slices.Clone(folder.Shared), func(name string) bool { return !u.isUndeclared(name) })
	files, err := h.selectFiles(release.Bundle, links)
	st, statErr := rights.Lstat(release.Folder)
	if err != nil || statErr != nil {
		return errors.Join(err, statErr)
	}
	up := fileUpdater{h: h, u: u, folder: release.Folder, owner: int(st.Uid), group: int(st.Gid)}
	dropped := maps.Clone(u.Deployed)
	u.Deployed, u.Seeded = maps.Collect(maps.All(u.Deployed)), maps.Collect(maps.All(u.Seeded)) // not nil, and not shared with readers
	for _, f := range files {
		delete(dropped, f.Path)
	}
	for rel, version := range dropped {
		if isInAny(rel, links) && !u.isDeclared(rel) && !isStep {
			err = errors.Join(err, up.removeFile(rel, version))
		}
	}
	for _, f := range files {
		switch {
		case u.isDeclared(f.Path), datascan.TrimJournal(f.Path) != f.Path: // a laptop's journal would damage the database
		case isStep && datascan.IsCode(f.Path):
		case f.Mode.IsRegular():
			err = errors.Join(err, up.updateFile(f))
		case f.Mode.IsDir():
			_ = makeFolders(h.homePath(u, ""), f.Path, up.owner, up.group) // the app may have a file there
		}
	}
	u.DeployedFrom = ""
	if err == nil && !isStep {
		u.DeployedFrom, u.Restored = release.Bundle, nil
	}
	return errors.Join(err, h.saveUsage(u))
}

const (
	releaseWins = "the app and the release have both changed %s: the release's version is used, and the app's is %s"
	// unusedSuffix marks the leftover folders with a release's versions of the files that the app has changed.
	unusedSuffix = ".deployed"
)

type fileUpdater struct {
	h            *Handovers
	u            *usage
	folder       string // of the release
	owner, group int
}

// isAsDeployed reports whether a file is still a release's version. A database may have its changes in other files.
func (up fileUpdater) isAsDeployed(rel string, version deployedVersion) bool {
	home := up.h.homePath(up.u, rel)
	if isBeingWritten(home) || version.IsData {
		return false
	}
	return !isInDatabaseFolder(up.h.homePath(up.u, ""), rel) && hasSum(home, version.Sum)
}

// isBeingWritten reports whether a SQLite database has, or may soon have, changes in its WAL or journal.
func isBeingWritten(name string) bool {
	wal, err := rights.Lstat(name + "-wal")
	if err == nil && (wal.Size > 0 || hasWriter(name)) {
		return true
	}
	return pathExists(name+"-journal") && datascan.IsSQLite(name)
}

func (up fileUpdater) removeFile(rel string, version deployedVersion) (err error) {
	if up.isAsDeployed(rel, version) && !slices.Contains(up.u.Kept, rel) {
		_, err = up.h.leftovers.moveIn(up.h.homePath(up.u, rel), up.folder, rel)
	}
	if err == nil && !version.IsData {
		delete(up.u.Deployed, rel)
	}
	return err
}

func (up fileUpdater) updateFile(f bundle.PackedFile) (err error) {
	home := up.h.homePath(up.u, f.Path)
	old, isKnown := up.u.Deployed[f.Path]
	next := deployedVersion{ID: f.ID(), Sum: old.Sum, IsData: old.IsData}
	if next.ID != old.ID {
		next.Sum, err = f.Sum()
	}
	var other string
	side := up.h.findPreferred(up.u.project, f.Path)
	prefersRelease := side == spec.SideRelease && !isDatabase(up.h.homePath(up.u, ""), f.Path)
	isOverdue := prefersRelease && old.IsData && up.h.wasPassedOver(up.u.project, f.Path)
	switch {
	case err != nil, next.Sum == old.Sum && !isOverdue:
	case hasSum(home, next.Sum): // the operator has copied the app's file into the project
		next.IsData = !datascan.IsCode(f.Path) && !isInAny(f.Path, up.u.Restored) && !prefersRelease
	case up.isAsDeployed(f.Path, old), !pathExists(home) && !isInDatabaseFolder(up.h.homePath(up.u, ""), f.Path):
		_, err = up.replaceFile(f, up.folder)
	case !isKnown && isEmptyFile(home): // the app has made it for lack of this one
		_, err = up.replaceFile(f, up.folder)
	case prefersRelease:
		next.IsData = false
		other, err = up.replaceFile(f, up.folder)
		up.h.scans.addNote(up.folder, releaseWins, f.Path, other)
	case datascan.IsCode(f.Path) &&
		isKnown &&
		!datascan.HoldsUploads(f.Path) &&
		side == "":
		other, err = up.replaceFile(f, up.folder+supersededSuffix)
		up.h.scans.addNote(up.folder, releaseWins, f.Path, other)
	default:
		next.IsData, other = isKnown, filepath.Join(up.h.ParallelPath(up.folder, leftoverFolder)+unusedSuffix, f.Path)
		err = errors.Join(createFolder(filepath.Dir(other), 0o700), up.writeFile(f, other))
		up.h.scans.addNote(up.folder, "the app and the release have both changed %s: the app's version is used, and the release's is %s",
			f.Path, other)
	}
	if err == nil {
		up.u.Deployed[f.Path] = next
	}
	return err
}

func isEmptyFile(path string) bool {
	st, err := rights.Lstat(path)
	if err != nil {
		return false
	}
	return st.Mode&unix.S_IFMT == unix.S_IFREG && st.Size == 0 && !pathExists(path+"-wal")
}

// replaceFile puts a release's file into its home in one step. The previous one goes to the leftovers of folder, as a worker may have
// just written to it.
func (up fileUpdater) replaceFile(f bundle.PackedFile, folder string) (previous string, err error) {
	home := up.h.homePath(up.u, f.Path)
	temp := filepath.Join(filepath.Dir(home), ".meshnode-update.tmp")
	if err := makeFolders(up.h.homePath(up.u, ""), path.Dir(f.Path), up.owner, up.group); err != nil {
		return "", err
	}
	err = withSharedPath(filepath.Dir(temp), filepath.Base(temp), home, func(s *sharedPath) (err error) {
		if err := up.writeFile(f, temp); err != nil {
			return errors.Join(err, s.dir.RemoveAll(s.name))
		}
		if s.dir.Exchange(s.name, s.homeDir, s.homeName) == nil {
			previous, err = up.h.leftovers.moveIn(temp, folder, f.Path)
			return err
		}
		if hasEntry(s.homeDir, s.homeName) { // the file system has no atomic exchange
			previous, err = up.h.leftovers.moveIn(home, folder, f.Path)
		}
		if err != nil {
			return err
		}
		return s.dir.Rename(s.name, s.homeName)
	})
	if err == nil && len(up.u.Seeded) < maxSeeded {
		up.u.Seeded[f.Path] = f.Time
	}
	return previous, err
}

func (up fileUpdater) writeFile(f bundle.PackedFile, name string) error {
	_ = rights.Remove(name) // left by a crash; anything else fails the next line
	file, err := rights.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	mtime := unix.NsecToTimeval(f.Modified().UnixNano())
	return errors.Join(f.CopyTo(file), file.Chown(up.owner, up.group), file.Chmod(f.Mode.Perm()),
		unix.Futimes(int(file.Fd()), []unix.Timeval{mtime, mtime}), file.Sync(), file.Close())
}

// noteIgnoredCode tells the deploy of code that the next release does not get: what the app has changed in the last one, and what the
// next one has changed in a declared shared path.
func (h *Handovers) noteIgnoredCode(u *usage, last, next supervisor.Files) {
	found := h.scans.scan(last)
	for _, rel := range found.ChangedCode {
		if !isInAny(rel, found.ListKept()) {
			h.scans.addNote(next.Folder, "the app has written code, %s: only the release's version is used, and the app's moves to %s",
				rel, h.ParallelPath(last.Folder, leftoverFolder))
		}
	}
	if i := slices.IndexFunc(found.Local, datascan.IsCache); i >= 0 && !slices.ContainsFunc(u.Kept, datascan.IsCache) {
		h.scans.addNote(next.Folder, "the cache %s is kept; if each release needs an empty one, list it under scratch_paths",
			found.Local[i])
	}

	files, _ := h.selectFiles(next.Bundle, next.Shared) // best effort
	files = slices.DeleteFunc(files, func(f bundle.PackedFile) bool { return !f.Mode.IsRegular() || !datascan.IsCode(f.Path) })
	for _, f := range files[:min(len(files), maxKeptPaths)] {
		sum, err := f.Sum()
		if err == nil && !hasSum(h.homePath(u, f.Path), sum) {
			h.scans.addNote(next.Folder, "the release's %s is not used, because it is in a shared path; share only the data in it", f.Path)
		}
	}
}

func isInDatabaseFolder(root, rel string) bool {
	for dir := path.Dir(rel); dir != "."; dir = path.Dir(dir) {
		if isDatabaseFolder(filepath.Join(root, dir)) {
			return true
		}
	}
	return false
}

func isDatabaseFolder(dir string) bool {
	return datascan.IsDatabaseFolder(func(name string) bool { _, err := os.Lstat(filepath.Join(dir, name)); return err == nil })
}

func hasSum(name string, want bundle.Name) bool {
	sum, err := sumFile(name)
	return err == nil && sum == want
}

func sumFile(name string) (bundle.Name, error) {
	file, err := rights.Open(name)
	if err != nil {
		return bundle.Name{}, err
	}
	defer file.Close()
	sum := sha256.New()
	_, err = io.Copy(sum, file)
	return bundle.Name(sum.Sum(nil)), err
}
