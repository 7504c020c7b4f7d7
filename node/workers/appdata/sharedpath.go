package appdata

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"meshnode/node/host/rights"
)

// sharedPath is a file or folder that outlasts releases. It has two locations: an entry in a release folder, normally a symlink, and the
// link's target in the project's shared folder, called its home.
type sharedPath struct {
	dir      *rights.Folder // parent folder in the release
	name     string
	homeDir  *rights.Folder // parent folder of the home
	homeName string
	homePath string
}

// editSharedPath is withSharedPath for operations that may change the home; it first repairs an interrupted move. The caller holds
// Handovers.mu, because a move in progress looks the same as an interrupted one.
func editSharedPath(dir, rel, home string, fn func(*sharedPath) error) error {
	return withSharedPath(dir, rel, home, func(s *sharedPath) error {
		if err := s.undoPartialMove(); err != nil {
			return err
		}
		return fn(s)
	})
}

// withSharedPath opens the parent folders of dir/rel and home, which must exist, and calls fn. It refuses parents reached through a symlink
// owned by the app's user, which could point to another user's folder.
func withSharedPath(dir, rel, home string, fn func(*sharedPath) error) error {
	folder, err := rights.OpenFolder(filepath.Dir(filepath.Join(dir, rel)), 0)
	if err != nil {
		return err
	}
	defer folder.Close()
	homeDir, err := rights.OpenFolder(filepath.Dir(home), 0)
	if err != nil {
		return err
	}
	defer homeDir.Close()
	if !folder.IsTrusted() || !homeDir.IsTrusted() {
		return &fs.PathError{Op: "share", Path: home, Err: fs.ErrPermission}
	}
	return fn(&sharedPath{dir: folder, name: filepath.Base(rel), homeDir: homeDir, homeName: filepath.Base(home), homePath: home})
}

// undoPartialMove removes the self-referencing link that a crash in moveToHome leaves at the home. The data is still in the release.
func (s *sharedPath) undoPartialMove() error {
	if s.homeDir.LinkTarget(s.homeName) == s.homePath {
		return s.homeDir.Remove(s.homeName)
	}
	return nil
}

func (s *sharedPath) isLinked() bool { return s.dir.LinkTarget(s.name) == s.homePath }

func (s *sharedPath) isInRelease() bool { return hasEntry(s.dir, s.name) }

func (s *sharedPath) hasHome() bool { return hasEntry(s.homeDir, s.homeName) }

func (s *sharedPath) isHardLinked() bool {
	st, err := s.dir.Stat(s.name)
	homeSt, homeErr := s.homeDir.Stat(s.homeName)
	if err != nil || homeErr != nil {
		return false
	}
	return st.Ino == homeSt.Ino && st.Dev == homeSt.Dev
}

// journalSuffixes identify the SQLite side files that must move together with their database.
func journalSuffixes() []string { return []string{"-wal", "-shm", "-journal"} }

// moveToHome moves the release's file or folder to its home. It creates the link at the home and atomically swaps the two, so a running app
// never finds the path missing. setAside is called to move any existing home out of the way.
func (s *sharedPath) moveToHome(setAside func(home string) error) error {
	for _, ext := range append(journalSuffixes(), "") { // the database last, so it never arrives without its journals
		entry := *s
		entry.name += ext
		entry.homeName += ext
		entry.homePath += ext
		if ext != "" && fileType(s.dir, s.name) != unix.S_IFREG {
			continue
		}
		// A commit would remove only the link to its journal, and the next reader would roll the commit back.
		if ext == "-journal" && hasEntry(s.dir, entry.name) && hasWriter(filepath.Join(s.dir.Path(), s.name)) {
			continue
		}
		if err := errors.Join(entry.undoPartialMove(), entry.moveEntry(setAside)); err != nil {
			return err
		}
	}
	return nil
}

// collectJournals brings home the journals of a crashed process that had opened a database before it moved.
func (s *sharedPath) collectJournals() (err error) {
	for _, ext := range []string{"-wal", "-journal"} {
		if s.isLinked() && fileType(s.dir, s.name+ext) == unix.S_IFREG && !hasEntry(s.homeDir, s.homeName+ext) {
			err = errors.Join(err, moveSafely(filepath.Join(s.dir.Path(), s.name+ext), s.homePath+ext))
		}
	}
	return err
}

func hasWriter(path string) bool {
	file, err := rights.Open(path)
	if err != nil {
		return false
	}
	defer file.Close()
	return rights.HasWriter(file)
}

func (s *sharedPath) moveEntry(setAside func(home string) error) error {
	switch {
	case s.isLinked():
		return nil
	case !s.isInRelease() && s.hasHome(): // a journal of the database being replaced
		return setAside(s.homePath)
	case !s.isInRelease():
		return nil
	}
	link := tempName(s.homeName, "link")
	if err := errors.Join(s.homeDir.RemoveAll(link), s.homeDir.Symlink(s.homePath, link)); err != nil { // first, as it fails on a full disk
		return err
	}
	hasOtherVersion := s.hasHome() && !s.isHardLinked()
	if hasOtherVersion && s.homeDir.RemoveEmpty(s.homeName) != nil {
		if err := setAside(s.homePath); err != nil {
			return err
		}
	}
	if err := s.homeDir.Rename(link, s.homeName); err != nil {
		return err
	}
	if s.dir.Exchange(s.name, s.homeDir, s.homeName) == nil {
		return nil
	}
	if err := s.homeDir.Remove(s.homeName); err != nil {
		return err
	}
	// The exchange failed, so move and link in two steps.
	if err := s.dir.Move(s.name, s.homeDir, s.homeName); errors.Is(err, unix.EXDEV) {
		return s.moveToOtherDisk()
	} else if err != nil {
		return err
	}
	return s.dir.Symlink(s.homePath, s.name)
}

// mergeIntoHome moves only the entries that the home lacks. setAside receives orphaned SQLite journals.
func (s *sharedPath) mergeIntoHome(setAside func(home string) error) error {
	st, err := s.dir.Stat(s.name)
	switch homeType := fileType(s.homeDir, s.homeName); {
	case errors.Is(err, fs.ErrNotExist), s.isLinked():
		return nil
	case err != nil:
		return err
	case homeType == unix.S_IFDIR && st.Mode&unix.S_IFMT == unix.S_IFDIR:
		return s.mergeFolder(setAside)
	case homeType == 0:
		return s.moveToHome(setAside)
	}
	return nil
}

func (s *sharedPath) mergeFolder(setAside func(string) error) error {
	folder, err := s.dir.OpenFolder(s.name)
	if err != nil {
		return err
	}
	defer folder.Close()
	names, err := folder.Names()
	for _, name := range names {
		isJournal := func(ext string) bool {
			return strings.HasSuffix(name, ext) && hasEntry(folder, strings.TrimSuffix(name, ext))
		}
		if err == nil && !slices.ContainsFunc(journalSuffixes(), isJournal) { // journals move with their database
			err = editSharedPath(folder.Path(), name, filepath.Join(s.homePath, name), func(inner *sharedPath) error {
				return inner.mergeIntoHome(setAside)
			})
		}
	}
	return err
}

// replaceWithLink atomically turns the path into a symlink to its home. The displaced entry is passed to rescue and then removed.
func (s *sharedPath) replaceWithLink(rescue func(name string) error) error {
	displaced := tempName(s.name, "former")
	discard := func() error {
		if err := rescue(displaced); err != nil {
			return err
		}
		return s.dir.RemoveAll(displaced)
	}
	if err := discard(); err != nil || s.isLinked() {
		return err
	}
	if !s.isInRelease() {
		return s.dir.Symlink(s.homePath, s.name)
	}
	if err := s.dir.Symlink(s.homePath, displaced); err != nil {
		return err
	}
	if s.dir.Exchange(displaced, s.dir, s.name) != nil { // the file system has no atomic exchange
		if err := errors.Join(s.dir.Remove(displaced), s.dir.Rename(s.name, displaced), s.dir.Symlink(s.homePath, s.name)); err != nil {
			return err
		}
	}
	return discard()
}

// createSharedDir creates a project's shared folder, writable by the app because databases create side files next to the shared file.
func createSharedDir(root string, owner, group int) error {
	if err := os.MkdirAll(root, traverseOnly); err != nil || owner <= 0 {
		return err
	}
	var s unix.Stat_t
	if err := unix.Lstat(root, &s); err != nil || s.Uid != 0 {
		return err
	}
	return os.Lchown(root, owner, group)
}

// chownRootFiles transfers files that an app wrote as root to its new user. Root keeps access; other users' files are left alone.
func (s *sharedPath) chownRootFiles(owner, group int) error {
	if owner <= 0 {
		return nil
	}
	if st, err := s.homeDir.Stat(s.homeName); err == nil {
		leadsElsewhere := filepath.IsAbs(s.homeDir.LinkTarget(s.homeName))
		if st.Uid != 0 || leadsElsewhere {
			return nil
		}
	}
	return s.homeDir.ChangeOwner(s.homeName, rights.OwnerChange{From: []uint32{0}, UID: owner, GID: group})
}

// resolveParents resolves symlinks in the existing parent folders of name. The result is relative to dir and must not escape it.
func resolveParents(dir, name string) (string, error) {
	realDir, err := filepath.EvalSymlinks(dir)
	if err != nil {
		return "", err
	}
	rest := filepath.Base(name)
	for parent := filepath.Dir(name); parent != "."; parent = filepath.Dir(parent) {
		full, err := filepath.EvalSymlinks(filepath.Join(dir, parent))
		if err != nil {
			rest = filepath.Join(filepath.Base(parent), rest)
			continue
		}
		rel, err := filepath.Rel(realDir, full)
		if err != nil || !filepath.IsLocal(rel) {
			return "", &fs.PathError{Op: "share", Path: name,
				Err: errors.New("it leads out of the project: name the folder itself, or leave it out of shared_paths")}
		}
		return filepath.Join(rel, rest), nil
	}
	return rest, nil
}

// createFolder makes a folder of the node's own, with its parents.
func createFolder(path string, mode fs.FileMode) error {
	folder, err := rights.OpenFolder(path, mode)
	if err != nil {
		return err
	}
	return folder.Close()
}

func makeFolders(root, path string, owner, group int) error {
	d, err := rights.OpenFolder(root, 0)
	if err != nil {
		return err
	}
	defer d.Close()
	folder, err := d.MkdirAll(path, 0o755, owner, group)
	if err != nil {
		return err
	}
	return folder.Close()
}

// fileType returns the S_IFMT bits of an entry, or 0 if it cannot be found.
func fileType(folder *rights.Folder, name string) uint32 {
	st, err := folder.Stat(name)
	if err != nil {
		return 0
	}
	return st.Mode & unix.S_IFMT
}

func hasEntry(folder *rights.Folder, name string) bool { return fileType(folder, name) != 0 }

func tempName(name, suffix string) string { return "." + strings.TrimPrefix(name, ".") + "." + suffix }
