//go:build linux && !client

package rights

import (
	"errors"
	"io/fs"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"
)

// maxSymlinks matches the kernel's limit per path.
const maxSymlinks = 40

var errReplaced = errors.New("it keeps being replaced")

const folderFlags = unix.O_PATH | unix.O_DIRECTORY | unix.O_CLOEXEC

// OpenFolder opens a directory. Missing folders are created with mode, unless mode is 0.
func OpenFolder(path string, mode fs.FileMode) (*Folder, error) {
	path = filepath.Clean(path)
	if fd, err := unix.Openat2(unix.AT_FDCWD, path, &unix.OpenHow{Flags: folderFlags, Resolve: unix.RESOLVE_NO_SYMLINKS}); err == nil {
		return &Folder{fd: fd, path: path}, nil
	}
	return openByWalking(path, mode)
}

// openByWalking is the slow path, for paths with symlinks and for kernels before 5.6.
func openByWalking(path string, mode fs.FileMode) (*Folder, error) {
	start := "."
	if filepath.IsAbs(path) {
		start = "/"
	}
	root, err := unix.Open(start, folderFlags, 0)
	if err != nil {
		return nil, &fs.PathError{Op: "open", Path: start, Err: err}
	}
	w := pathWalker{Folder: Folder{fd: root, path: path}, remaining: splitPath(path), mode: uint32(mode.Perm())}
	return w.walkAll()
}

// pathWalker resolves a path one component at a time. The embedded Folder is the current position.
type pathWalker struct {
	Folder
	remaining []string // path components
	links     int      // symlinks followed so far
	mode      uint32   // for creating missing folders; 0 means do not create
}

func splitPath(path string) []string {
	return strings.FieldsFunc(path, func(r rune) bool { return r == '/' })
}

func (w *pathWalker) walkAll() (*Folder, error) {
	for len(w.remaining) > 0 {
		name := w.remaining[0]
		w.remaining = w.remaining[1:]
		if err := w.walkComponent(name); err != nil {
			w.Close()
			return nil, &fs.PathError{Op: "open", Path: w.path, Err: err}
		}
	}
	return &w.Folder, nil
}

func (w *pathWalker) walkComponent(name string) error {
	next, err := w.openChild(name)
	for tries := 0; errors.Is(err, unix.ENOENT) && w.mode != 0 && tries < maxRaceRetries; tries++ {
		if err = w.user.Do(func() error { return unix.Mkdirat(w.fd, name, w.mode) }); err == nil || errors.Is(err, unix.EEXIST) {
			next, err = w.openChild(name)
		}
	}
	if (!errors.Is(err, unix.ELOOP) && !errors.Is(err, unix.ENOTDIR)) || w.user != nil {
		return w.moveTo(next, err)
	}
	l, err := readLink(w.fd, name)
	if err != nil {
		return err
	}
	return w.followSymlink(name, l)
}

// openChild opens a subfolder. With w.user set, the kernel may follow symlinks, because it checks that user's access at each component.
func (w *pathWalker) openChild(name string) (fd int, err error) {
	if w.user == nil {
		return openatNoEINTR(w.fd, name, folderFlags|unix.O_NOFOLLOW, 0)
	}
	return w.user.openFile(w.fd, name, folderFlags, 0)
}

func (w *pathWalker) moveTo(fd int, err error) error {
	if err != nil {
		return err
	}
	unix.Close(w.fd)
	w.fd = fd
	return nil
}

func (w *pathWalker) followSymlink(name string, l symlink) error {
	if w.links++; w.links > maxSymlinks {
		return unix.ELOOP
	}
	switch {
	case isUntrusted(l.owner): // continue with the permissions of the symlink's owner
		w.user = lookupUser(l.owner)
		return w.moveTo(w.openChild(name))
	case l.magic:
		return w.moveTo(openatNoEINTR(w.fd, name, folderFlags, 0))
	}
	w.remaining = append(splitPath(l.target), w.remaining...)
	if !strings.HasPrefix(l.target, "/") {
		return nil
	}
	return w.moveTo(unix.Open("/", folderFlags, 0))
}

type symlink struct {
	target string
	owner  uint32
	magic  bool // a procfs link such as /proc/self/fd/1, whose target may not be a path
}

func readLink(dir int, name string) (l symlink, err error) {
	fd, err := openatNoEINTR(dir, name, unix.O_PATH|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
	if err != nil {
		return l, err
	}
	defer unix.Close(fd)
	var s unix.Stat_t
	var fsStat unix.Statfs_t
	if err := errors.Join(unix.Fstat(fd, &s), unix.Fstatfs(fd, &fsStat)); err != nil {
		return l, err
	}
	text := make([]byte, unix.PathMax)
	n, err := unix.Readlinkat(fd, "", text)
	if s.Mode&unix.S_IFMT != unix.S_IFLNK || errors.Is(err, unix.EINVAL) || errors.Is(err, unix.ENOENT) {
		return l, errReplaced
	}
	return symlink{target: string(text[:n]), owner: s.Uid, magic: fsStat.Type == unix.PROC_SUPER_MAGIC}, err
}

// resolveSymlink returns the folder and name of a symlink's target, or of the symlink itself if the kernel must follow it.
func (d *Folder) resolveSymlink(name string) (*Folder, string, error) {
	l, err := readLink(d.fd, name)
	if err != nil {
		return nil, "", err
	}
	fd, err := unix.FcntlInt(uintptr(d.fd), unix.F_DUPFD_CLOEXEC, 0)
	if err != nil {
		return nil, "", err
	}
	w := pathWalker{Folder: Folder{fd: fd, path: d.path}}
	switch {
	case isUntrusted(l.owner):
		w.user = lookupUser(l.owner)
		return &w.Folder, name, nil
	case l.magic:
		w.user = new(User) // let the kernel follow the link as root
		return &w.Folder, name, nil
	}
	w.remaining = splitPath(l.target)
	if len(w.remaining) == 0 || strings.HasSuffix(l.target, "/") {
		w.Close()
		return nil, "", unix.EISDIR
	}
	if strings.HasPrefix(l.target, "/") {
		if err := w.moveTo(unix.Open("/", folderFlags, 0)); err != nil {
			w.Close()
			return nil, "", err
		}
	}
	base := w.remaining[len(w.remaining)-1]
	w.remaining = w.remaining[:len(w.remaining)-1]
	dir, err := w.walkAll()
	return dir, base, err
}
