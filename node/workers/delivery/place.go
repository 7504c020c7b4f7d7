package delivery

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

// place is a shared path: in the folder of one release, and at its home in the shared folder.
type place struct {
	in    *rights.Folder
	name  string // in that folder
	keeps *rights.Folder
	kept  string // in that one
	stays string // the whole path of the home
}

// withPlace is openPlace for an operation that may change the home. The caller holds the lock of the hand-overs, because a move that is
// under way looks like one that a crash has interrupted.
func withPlace(dir, inside, home string, do func(*place) error) error {
	return openPlace(dir, inside, home, func(s *place) error {
		if err := s.undoHalfMove(); err != nil {
			return err
		}
		return do(s)
	})
}

// openPlace opens a path of dir and its home for one operation. Both parent folders must exist. It refuses where a link of
// the app's user leads to them: that may be a folder which is not the user's.
func openPlace(dir, inside, home string, do func(*place) error) error {
	in, err := rights.OpenFolder(filepath.Dir(filepath.Join(dir, inside)), 0)
	if err != nil {
		return err
	}
	defer in.Close()
	keeps, err := rights.OpenFolder(filepath.Dir(home), 0)
	if err != nil {
		return err
	}
	defer keeps.Close()
	if !in.Trusted() || !keeps.Trusted() {
		return &fs.PathError{Op: "share", Path: home, Err: fs.ErrPermission}
	}
	return do(&place{in: in, name: filepath.Base(inside), keeps: keeps, kept: filepath.Base(home), stays: home})
}

// undoHalfMove removes the link that a crash in the middle of moveHome has left at the home. The files are still in the release then.
func (s *place) undoHalfMove() error {
	if s.keeps.Leads(s.kept) == s.stays {
		return s.keeps.Remove(s.kept)
	}
	return nil
}

func (s *place) isLinked() bool { return s.in.Leads(s.name) == s.stays }

// isAtHome reports whether the release's file and the home are two names of one file.
func (s *place) isAtHome() bool {
	own, err := s.in.Stat(s.name)
	kept, errKept := s.keeps.Stat(s.kept)
	return err == nil && errKept == nil && own.Ino == kept.Ino && own.Dev == kept.Dev
}

// journals are the ends of the names of files that SQLite has beside a database, which is not whole without them.
func journals() []string { return []string{"-wal", "-shm", "-journal"} }

// moveHome moves the release's file or folder to its home, and leaves a link. The two change places in one step, so an app that runs
// misses nothing. setAside takes away what is at the home.
func (s *place) moveHome(setAside func(home string) error) error {
	for _, end := range append(journals(), "") { // the database last, so that it is never there without them
		one := *s
		one.name, one.kept, one.stays = s.name+end, s.kept+end, s.stays+end
		if end != "" && kind(s.in, s.name) != unix.S_IFREG {
			continue
		}
		if err := errors.Join(one.undoHalfMove(), one.moveOne(setAside)); err != nil {
			return err
		}
	}
	return nil
}

func (s *place) moveOne(setAside func(home string) error) error {
	switch {
	case s.isLinked():
		return nil
	case !has(s.in, s.name) && has(s.keeps, s.kept): // the journal of the database that gives way
		return setAside(s.stays)
	case !has(s.in, s.name):
		return nil
	}
	link := beside(s.kept, "link")
	if err := errors.Join(s.keeps.RemoveAll(link), s.keeps.Symlink(s.stays, link)); err != nil { // first, as it fails on a full disk
		return err
	}
	if has(s.keeps, s.kept) && !s.isAtHome() && s.keeps.RemoveEmpty(s.kept) != nil {
		if err := setAside(s.stays); err != nil {
			return err
		}
	}
	if err := s.keeps.Rename(link, s.kept); err != nil || s.in.Exchange(s.name, s.keeps, s.kept) == nil {
		return err
	}
	if err := s.keeps.Remove(s.kept); err != nil {
		return err
	}
	if err := s.in.Move(s.name, s.keeps, s.kept); errors.Is(err, unix.EXDEV) {
		return s.moveToOtherDisk()
	} else if err != nil { // the disk cannot exchange names
		return err
	}
	return s.in.Symlink(s.stays, s.name)
}

// merge moves home what the home lacks. setAside is for journals that have lost their database.
func (s *place) merge(setAside func(home string) error) error {
	own, err := s.in.Stat(s.name)
	switch kept := kind(s.keeps, s.kept); {
	case errors.Is(err, fs.ErrNotExist), s.isLinked():
		return nil
	case err != nil:
		return err
	case kept == unix.S_IFDIR && own.Mode&unix.S_IFMT == unix.S_IFDIR:
		return s.mergeFolder(setAside)
	case kept == 0:
		return s.moveHome(setAside)
	}
	return nil
}

func (s *place) mergeFolder(setAside func(string) error) error {
	in, err := s.in.Below(s.name)
	if err != nil {
		return err
	}
	defer in.Close()
	names, err := in.Names()
	for _, name := range names {
		isJournal := func(end string) bool { return strings.HasSuffix(name, end) && has(in, strings.TrimSuffix(name, end)) }
		if err == nil && !slices.ContainsFunc(journals(), isJournal) { // that goes with its database
			err = withPlace(in.Path(), name, filepath.Join(s.stays, name), func(inner *place) error { return inner.merge(setAside) })
		}
	}
	return err
}

// link makes the path a link to its home in one step. It passes the name of what was there to rescue, and then removes it.
func (s *place) link(rescue func(name string) error) error {
	former := beside(s.name, "former")
	clear := func() error {
		if err := rescue(former); err != nil {
			return err
		}
		return s.in.RemoveAll(former)
	}
	if err := clear(); err != nil || s.isLinked() {
		return err
	}
	if !has(s.in, s.name) {
		return s.in.Symlink(s.stays, s.name)
	}
	if err := s.in.Symlink(s.stays, former); err != nil {
		return err
	}
	if s.in.Exchange(former, s.in, s.name) != nil { // the disk cannot exchange names
		if err := errors.Join(s.in.Remove(former), s.in.Rename(s.name, former), s.in.Symlink(s.stays, s.name)); err != nil {
			return err
		}
	}
	return clear()
}

// openShared makes the folder that has the shared paths of a project. It is the app's to write in: databases have files of their own beside the one that is named.
func openShared(root string, owner, group int) error {
	if err := os.MkdirAll(root, passable); err != nil || owner <= 0 {
		return err
	}
	var s unix.Stat_t
	if err := unix.Lstat(root, &s); err != nil || s.Uid != 0 {
		return err
	}
	return os.Lchown(root, owner, group)
}

// giveRootFiles gives what an app has written as root to the user that it runs as from now on. Root can go on with it; what belongs to
// another user stays theirs.
func (s *place) giveRootFiles(owner, group int) error {
	if st, err := s.keeps.Stat(s.kept); owner <= 0 || err == nil && (st.Uid != 0 || filepath.IsAbs(s.keeps.Leads(s.kept))) {
		return nil
	}
	return s.keeps.ChangeOwner(s.kept, rights.OwnerChange{From: []uint32{0}, UID: owner, GID: group})
}

// resolved is a path below a folder that leads through no links, as far as it is there.
func resolved(dir, name string) (string, error) {
	real, err := filepath.EvalSymlinks(dir)
	if err != nil {
		return "", err
	}
	rest := filepath.Base(name)
	for at := filepath.Dir(name); at != "."; at = filepath.Dir(at) {
		full, err := filepath.EvalSymlinks(filepath.Join(dir, at))
		if err != nil {
			rest = filepath.Join(filepath.Base(at), rest)
			continue
		}
		inside, err := filepath.Rel(real, full)
		if err != nil || !filepath.IsLocal(inside) {
			return "", &fs.PathError{Op: "share", Path: name, Err: errors.New("it leads out of the project: name the folder itself, or leave it out of shared_paths")}
		}
		return filepath.Join(inside, rest), nil
	}
	return rest, nil
}

// makeFolders makes the folders of a path below root for the user that the app runs as.
func makeFolders(root, path string, owner, group int) error {
	d, err := rights.OpenFolder(root, 0)
	if err != nil {
		return err
	}
	defer d.Close()
	in, err := d.MakeAll(path, 0o755, owner, group)
	if err != nil {
		return err
	}
	return in.Close()
}

// kind is what a name stands for; 0 = nothing.
func kind(in *rights.Folder, name string) uint32 {
	st, err := in.Stat(name)
	if err != nil {
		return 0
	}
	return st.Mode & unix.S_IFMT
}

func has(in *rights.Folder, name string) bool { return kind(in, name) != 0 }

// beside is a name for what is on its way to or from a path. It begins with a dot, as the hidden files of apps do.
func beside(name, what string) string { return "." + strings.TrimPrefix(name, ".") + "." + what }
