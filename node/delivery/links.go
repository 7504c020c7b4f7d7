package delivery

import (
	"errors"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"meshnode/node/rights"
	"meshnode/store/spec"
)

// In the folder of a release a shared path is a link to where its files stay. Apps that save by a rename put a new file in the place of the link: renamed.go brings it back.

// link has the shared paths of a new release lead to where they stay. What was there before is taken along the first time: what the app has written into the release
// before, else what came with the new one.
func (p *parcel) link(dir, former string, owner, group int) error {
	p.d.sharing.Lock()
	defer p.d.sharing.Unlock()
	root := p.d.shared(p.app)
	if err := openShared(root, owner, group); err != nil {
		return err
	}
	for _, name := range p.app.Bundle.SharedPaths {
		inside, err := resolved(dir, filepath.FromSlash(name))
		if err != nil {
			return err
		}
		if err := errors.Join(makeFolders(dir, filepath.Dir(inside), owner, group), makeFolders(root, filepath.Dir(name), owner, group)); err != nil {
			return err
		}
		s, err := openPlace(dir, inside, root, name)
		if err != nil {
			return err
		}
		if p.was.Name != "" {
			err = s.follow(root, name, formerName(p.was, p.app, name))
		}
		err = errors.Join(err, s.begin(former, name, owner, group))
		if err = errors.Join(err, s.close(), handOver(s.stays, owner, group)); err != nil {
			return err
		}
	}
	return nil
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

// handOver gives what an app has written as root to the user that it runs as from now on. Root can go on with it; what belongs to another user stays theirs. A folder is
// given last: from then on its user can put links there.
func handOver(path string, owner, group int) error {
	var st unix.Stat_t
	if err := unix.Lstat(path, &st); owner <= 0 || errors.Is(err, unix.ENOENT) {
		return nil
	} else if err != nil {
		return &fs.PathError{Op: "stat", Path: path, Err: err}
	}
	switch kind := st.Mode & unix.S_IFMT; {
	case st.Uid != 0, kind == unix.S_IFREG && st.Nlink > 1: // it has a name elsewhere too
		return nil
	case kind == unix.S_IFDIR:
		inner, err := os.ReadDir(path)
		if err != nil {
			return err
		}
		for _, entry := range inner {
			if err := handOver(filepath.Join(path, entry.Name()), owner, group); err != nil {
				return err
			}
		}
	}
	return os.Lchown(path, owner, group)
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

// place is a shared path: in the folder of one release, and where its files stay.
type place struct {
	in    *rights.Folder
	name  string // in that folder
	keeps *rights.Folder
	kept  string // in that one
	stays string // the whole path
}

// openPlace opens both folders, which must be there. Where a link of the app's user leads, nothing is moved to or from: it may be a folder that is not the user's.
func openPlace(dir, inside, root, name string) (*place, error) {
	in, err := rights.OpenFolder(filepath.Dir(filepath.Join(dir, inside)), 0)
	if err != nil {
		return nil, err
	}
	keeps, err := rights.OpenFolder(filepath.Dir(filepath.Join(root, name)), 0)
	if err != nil {
		return nil, errors.Join(err, in.Close())
	}
	s := &place{in: in, name: filepath.Base(inside), keeps: keeps, kept: filepath.Base(name), stays: filepath.Join(root, name)}
	if !in.Trusted() || !keeps.Trusted() {
		return nil, errors.Join(&fs.PathError{Op: "share", Path: s.stays, Err: fs.ErrPermission}, s.close())
	}
	return s, nil
}

func (s *place) close() error { return errors.Join(s.in.Close(), s.keeps.Close()) }

// journals are the ends of the names of files that SQLite has beside a database, which is not whole without them.
func journals() []string { return []string{"-wal", "-shm", "-journal"} }

// begin is for a release that has not run yet.
func (s *place) begin(former, name string, owner, group int) error {
	if err := s.unfinished(); err != nil {
		return err
	}
	if !has(s.keeps, s.kept) {
		if _, err := os.Lstat(filepath.Join(former, name)); former != "" && err != nil {
			former = "" // what came with the new release is the first
		}
		for _, end := range append(journals(), "") { // the database last, so that it is never there without them
			one := *s
			one.name, one.kept, one.stays = s.name+end, s.kept+end, s.stays+end
			if err := one.first(former, name+end, end == ""); err != nil {
				return err
			}
		}
	}
	if to := s.in.Leads(s.name); to != "" && !filepath.IsAbs(to) && !has(s.keeps, s.kept) {
		return nil // within the project, where it leads to the same files in each release
	}
	if !has(s.keeps, s.kept) && isFolder(s.kept) {
		if err := s.keeps.Make(s.kept, 0o755, owner, group); err != nil {
			return err
		}
	}
	if err := s.in.RemoveAll(s.name); err != nil {
		return err
	}
	return s.in.Symlink(s.stays, s.name)
}

// first brings what is there at the beginning to where it stays: from the release before, or from the new one, where either will do.
func (s *place) first(former, name string, either bool) error {
	if err := s.unfinished(); err != nil {
		return err
	}
	if former != "" {
		if err := s.take(former, name); err != nil || !either {
			return err
		}
	}
	if to := s.in.Leads(s.name); has(s.keeps, s.kept) || !has(s.in, s.name) || to != "" && !filepath.IsAbs(to) {
		return nil
	}
	return s.in.Move(s.name, s.keeps, s.kept)
}

// isFolder guesses the type of a path that does not exist yet: one with an ending is a file, and the app's to make.
func isFolder(name string) bool {
	return filepath.Ext(strings.TrimPrefix(name, ".")) == "" && !strings.HasPrefix(name, ".env")
}

// formerName is where a shared path was when the app had another folder in the project: all of a workspace may be deployed now, or its own folder alone again.
func formerName(before, now spec.App, name string) string {
	inside := func(app spec.App) string { return strings.TrimPrefix(strings.TrimPrefix(app.Dir, spec.InRelease), "/") }
	rest, ok := strings.CutPrefix("/"+name, strings.TrimSuffix("/"+inside(now), "/")+"/")
	if !ok {
		return name
	}
	return path.Join(inside(before), rest)
}

// follow moves what stays at a former name, for which a link is left there.
func (s *place) follow(root, name, former string) error {
	if err := s.unfinished(); err != nil || former == name || has(s.keeps, s.kept) {
		return err
	}
	return s.take(root, former)
}

// take moves what the app has written into the release before, if anything.
func (s *place) take(former, name string) error {
	inside, err := resolved(former, name)
	if err != nil {
		return nil // what lies elsewhere is not the release's
	}
	in, err := rights.OpenFolder(filepath.Dir(filepath.Join(former, inside)), 0)
	if err != nil {
		if errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) || errors.Is(err, unix.ENOTDIR) {
			return nil
		}
		return err
	}
	defer in.Close()
	was := *s
	was.in, was.name = in, filepath.Base(inside)
	if what := kind(in, was.name); in.Trusted() && (what == unix.S_IFREG || what == unix.S_IFDIR) { // a link does not tell which app owns the files
		return was.adopt()
	}
	return nil
}

// adopt moves what an app has in a release to where it stays, and leaves a link to it there. The two change places in one step, so that an app that runs misses nothing.
// Nothing must be where it stays.
func (s *place) adopt() error {
	if err := s.keeps.Symlink(s.stays, s.kept); err != nil { // it leads to itself until it is elsewhere
		return err
	}
	err := s.in.Exchange(s.name, s.keeps, s.kept)
	if err == nil {
		return nil
	}
	if err := errors.Join(s.keeps.Remove(s.kept), s.in.Move(s.name, s.keeps, s.kept)); err != nil { // the disk cannot exchange names
		return err
	}
	return s.in.Symlink(s.stays, s.name)
}

// unfinished takes away what an adoption has left that a crash has ended before it moved anything.
func (s *place) unfinished() error {
	if s.keeps.Leads(s.kept) == s.stays {
		return s.keeps.Remove(s.kept)
	}
	return nil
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
