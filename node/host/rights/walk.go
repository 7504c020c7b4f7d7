//go:build linux && !client

package rights

import (
	"errors"
	"io/fs"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"
)

// maxLinks is how many links one path may have, as in the kernel (count).
const maxLinks = 40

// errSwapped is a file that was another one a moment ago.
var errSwapped = errors.New("it is replaced all the time")

// folderFlags open a directory to do something below it.
const folderFlags = unix.O_PATH | unix.O_DIRECTORY | unix.O_CLOEXEC

// OpenFolder opens a directory. Folders that are missing are made with the mode; 0 = they are not.
func OpenFolder(path string, mode fs.FileMode) (*Folder, error) {
	path = filepath.Clean(path)
	if fd, err := unix.Openat2(unix.AT_FDCWD, path, &unix.OpenHow{Flags: folderFlags, Resolve: unix.RESOLVE_NO_SYMLINKS}); err == nil { // the usual case: no links, so no questions
		return &Folder{fd: fd, path: path}, nil
	}
	return stepwise(path, mode)
}

// stepwise goes component by component, as kernels before 5.6 need it, and every path with links.
func stepwise(path string, mode fs.FileMode) (*Folder, error) {
	from := "."
	if filepath.IsAbs(path) {
		from = "/"
	}
	root, err := unix.Open(from, folderFlags, 0)
	if err != nil {
		return nil, &fs.PathError{Op: "open", Path: from, Err: err}
	}
	w := walk{Folder: Folder{fd: root, path: path}, left: parts(path), mode: uint32(mode.Perm())}
	return w.end()
}

// walk is a way that is being gone: Folder is how far it has come.
type walk struct {
	Folder
	left  []string // the components that are still to come
	links int      // that were followed (count)
	mode  uint32   // of folders that are made; 0 = none are
}

func parts(path string) []string {
	return strings.FieldsFunc(path, func(r rune) bool { return r == '/' })
}

// end goes all the way.
func (w *walk) end() (*Folder, error) {
	for len(w.left) > 0 {
		name := w.left[0]
		w.left = w.left[1:]
		if err := w.step(name); err != nil {
			w.Close()
			return nil, &fs.PathError{Op: "open", Path: w.path, Err: err}
		}
	}
	return &w.Folder, nil
}

// step goes on by one component.
func (w *walk) step(name string) error {
	next, err := w.enter(name)
	for made := 0; errors.Is(err, unix.ENOENT) && w.mode != 0 && made < swaps; made++ {
		if err = w.as.Do(func() error { return unix.Mkdirat(w.fd, name, w.mode) }); err == nil || errors.Is(err, unix.EEXIST) {
			next, err = w.enter(name)
		}
	}
	if !errors.Is(err, unix.ELOOP) && !errors.Is(err, unix.ENOTDIR) || w.as != nil {
		return w.goTo(next, err)
	}
	l, err := readLink(w.fd, name)
	if err != nil {
		return err
	}
	return w.follow(name, l)
}

// enter opens the folder of a name. With the rights of another user the kernel follows links, for it checks each step.
func (w *walk) enter(name string) (fd int, err error) {
	if w.as == nil {
		return openat(w.fd, name, folderFlags|unix.O_NOFOLLOW, 0)
	}
	return w.as.open(w.fd, name, folderFlags, 0)
}

func (w *walk) goTo(fd int, err error) error {
	if err != nil {
		return err
	}
	unix.Close(w.fd)
	w.fd = fd
	return nil
}

// follow goes where a link leads.
func (w *walk) follow(name string, l link) error {
	if w.links++; w.links > maxLinks {
		return unix.ELOOP
	}
	switch {
	case foreign(l.owner): // from here on it is its owner's word
		w.as = owner(l.owner)
		return w.goTo(w.enter(name))
	case l.magic:
		return w.goTo(openat(w.fd, name, folderFlags, 0))
	}
	w.left = append(parts(l.to), w.left...)
	if !strings.HasPrefix(l.to, "/") {
		return nil
	}
	return w.goTo(unix.Open("/", folderFlags, 0))
}

// link is a symbolic link.
type link struct {
	to    string
	owner uint32
	magic bool // magic: the kernel's own, whose text may be no path (/proc/self/fd/1)
}

// readLink reads a link, which must be one: errSwapped if it is none any more.
func readLink(dir int, name string) (l link, err error) {
	fd, err := openat(dir, name, unix.O_PATH|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
	if err != nil {
		return l, err
	}
	defer unix.Close(fd)
	var s unix.Stat_t
	var on unix.Statfs_t
	if err := errors.Join(unix.Fstat(fd, &s), unix.Fstatfs(fd, &on)); err != nil {
		return l, err
	}
	text := make([]byte, unix.PathMax)
	n, err := unix.Readlinkat(fd, "", text)
	if s.Mode&unix.S_IFMT != unix.S_IFLNK || errors.Is(err, unix.EINVAL) || errors.Is(err, unix.ENOENT) {
		return l, errSwapped
	}
	return link{to: string(text[:n]), owner: s.Uid, magic: on.Type == unix.PROC_SUPER_MAGIC}, err
}

// link is the folder and the name that a link of this folder leads to.
func (d *Folder) link(name string) (*Folder, string, error) {
	l, err := readLink(d.fd, name)
	if err != nil {
		return nil, "", err
	}
	here, err := unix.FcntlInt(uintptr(d.fd), unix.F_DUPFD_CLOEXEC, 0)
	if err != nil {
		return nil, "", err
	}
	w := walk{Folder: Folder{fd: here, path: d.path}}
	switch {
	case foreign(l.owner):
		w.as = owner(l.owner)
		return &w.Folder, name, nil
	case l.magic:
		w.as = new(User) // root: the kernel follows it
		return &w.Folder, name, nil
	}
	w.left = parts(l.to)
	if len(w.left) == 0 || strings.HasSuffix(l.to, "/") {
		w.Close()
		return nil, "", unix.EISDIR
	}
	if strings.HasPrefix(l.to, "/") {
		if err := w.goTo(unix.Open("/", folderFlags, 0)); err != nil {
			w.Close()
			return nil, "", err
		}
	}
	base := w.left[len(w.left)-1]
	w.left = w.left[:len(w.left)-1]
	to, err := w.end()
	return to, base, err
}
