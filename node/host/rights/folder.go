//go:build linux && !client

package rights

import (
	"errors"
	"io"
	"io/fs"
	"iter"
	"os"
	"path/filepath"
	"strconv"

	"golang.org/x/sys/unix"
)

// Folder is an open directory. Its methods act on that directory even if its path is later redirected. The caller must close it.
type Folder struct {
	fd   int
	path string
	user *User // operations run with this user's permissions; nil means the node's
}

const baseFlags = unix.O_CLOEXEC | unix.O_NONBLOCK | unix.O_NOCTTY

// ErrNotRegular is returned for a pipe, socket, device or folder.
var ErrNotRegular = errors.New("it is no regular file")

var errUnsafeHardLink = errors.New("it has a hard link elsewhere, and belongs to another user than its folder")

func (d *Folder) wrapError(op, name string, err error) error {
	if err == nil {
		return nil
	}
	return &fs.PathError{Op: op, Path: filepath.Join(d.path, name), Err: err}
}

// Open opens a regular file for reading. It returns ErrNotRegular for any other file type.
func (d *Folder) Open(name string) (*os.File, error) {
	fd, s, err := d.openFollow(name, unix.O_RDONLY, 0)
	if err == nil && s.Mode&unix.S_IFMT != unix.S_IFREG {
		unix.Close(fd)
		err = d.wrapError("open", name, ErrNotRegular)
	}
	if err != nil {
		return nil, err
	}
	return os.NewFile(uintptr(fd), filepath.Join(d.path, name)), nil
}

// OpenFile is like os.OpenFile. The file may be a pipe or device, in which case writes without a deadline can block.
func (d *Folder) OpenFile(name string, flags int, mode fs.FileMode) (*os.File, error) {
	fd, s, err := d.openFollow(name, flags&^os.O_TRUNC, uint32(mode.Perm()))
	if err != nil {
		return nil, err
	}
	f := os.NewFile(uintptr(fd), filepath.Join(d.path, name))
	if s.Mode&unix.S_IFMT == unix.S_IFREG && flags&os.O_TRUNC != 0 { // truncate only after the file has been checked
		if err := f.Truncate(0); err != nil {
			f.Close()
			return nil, err
		}
	}
	return f, nil
}

const maxRaceRetries = 8

// openFollow opens name. Symlinks owned by another user are followed with that user's permissions.
func (d *Folder) openFollow(name string, flags int, mode uint32) (int, *unix.Stat_t, error) {
	dir, base, retries := d, name, 0
	for links := 0; ; links++ {
		fd, err := dir.openEntry(base, flags, mode)
		if !errors.Is(err, unix.ELOOP) || dir.user != nil {
			s, err := dir.checkOpened(fd, flags, err)
			if dir != d {
				dir.Close()
			}
			return fd, s, d.wrapError("open", name, err)
		}
		next, nextName, err := dir.resolveSymlink(base)
		if errors.Is(err, errReplaced) && retries < maxRaceRetries {
			retries++
			continue
		}
		if dir != d {
			dir.Close()
		}
		if dir, base = next, nextName; err == nil && links == maxSymlinks {
			dir.Close()
			err = unix.ELOOP
		}
		if err != nil {
			return -1, nil, d.wrapError("open", name, err)
		}
	}
}

// openEntry fails with ELOOP for a symlink, unless d.user is set.
func (d *Folder) openEntry(name string, flags int, mode uint32) (fd int, err error) {
	if d.user == nil {
		return openatNoEINTR(d.fd, name, flags|baseFlags|unix.O_NOFOLLOW, mode)
	}
	return d.user.openFile(d.fd, name, flags|baseFlags, mode)
}

// checkOpened takes the result of an open call and stats the file. It closes fd if the node must not use the file.
func (d *Folder) checkOpened(fd, flags int, err error) (*unix.Stat_t, error) {
	if err != nil {
		return nil, err
	}
	var s unix.Stat_t
	if err = unix.Fstat(fd, &s); err == nil &&
		d.user == nil &&
		s.Mode&unix.S_IFMT == unix.S_IFREG &&
		s.Nlink > 1 {
		err = d.checkHardLink(&s, flags)
	}
	if err != nil {
		unix.Close(fd)
	}
	return &s, err
}

// checkHardLink rejects a file that the folder's owner cannot access but may have hard-linked here (see fs.protected_hardlinks).
func (d *Folder) checkHardLink(s *unix.Stat_t, flags int) error {
	var dir unix.Stat_t
	if err := unix.Fstat(d.fd, &dir); err != nil {
		return err
	}
	perm := uint32(permOtherRead)
	if flags&unix.O_ACCMODE != unix.O_RDONLY {
		perm = permOtherWrite
	}
	if isUntrusted(dir.Uid) && !lookupUser(dir.Uid).canAccess(perm, s) {
		return errUnsafeHardLink
	}
	return nil
}

// Mkdir creates a folder with the given owner and group; -1 means the calling process's. An existing folder is left unchanged.
func (d *Folder) Mkdir(name string, mode fs.FileMode, owner, group int) error {
	err := d.user.Do(func() error { return unix.Mkdirat(d.fd, name, uint32(mode.Perm())) })
	if errors.Is(err, unix.EEXIST) {
		return nil
	}
	if err == nil && owner >= 0 && d.user == nil {
		err = unix.Fchownat(d.fd, name, owner, group, unix.AT_SYMLINK_NOFOLLOW)
	}
	return d.wrapError("mkdir", name, err)
}

// MkdirAll calls Mkdir for each component of a relative path and opens the last one.
func (d *Folder) MkdirAll(path string, mode fs.FileMode, owner, group int) (*Folder, error) {
	dir := "."
	for _, name := range splitPath(path) {
		parent, err := d.OpenFolder(dir)
		if err != nil {
			return nil, err
		}
		err = parent.Mkdir(name, mode, owner, group)
		parent.Close()
		if err != nil {
			return nil, err
		}
		dir = filepath.Join(dir, name)
	}
	return d.OpenFolder(dir)
}

// OpenFolder opens a folder by its path relative to d.
func (d *Folder) OpenFolder(path string) (*Folder, error) {
	fd, err := unix.FcntlInt(uintptr(d.fd), unix.F_DUPFD_CLOEXEC, 0)
	if err != nil {
		return nil, d.wrapError("open", path, err)
	}
	w := pathWalker{Folder: Folder{fd: fd, path: filepath.Join(d.path, path), user: d.user}, remaining: splitPath(filepath.Clean(path))}
	return w.walkAll()
}

// Rename renames a file within the folder.
func (d *Folder) Rename(from, to string) error {
	return d.wrapError("rename", from, d.user.Do(func() error { return unix.Renameat(d.fd, from, d.fd, to) }))
}

// Remove unlinks a file. It does not follow symlinks.
func (d *Folder) Remove(name string) error {
	return d.wrapError("remove", name, d.user.Do(func() error { return unix.Unlinkat(d.fd, name, 0) }))
}

// Stat returns a file's status. It does not follow symlinks.
func (d *Folder) Stat(name string) (s unix.Stat_t, err error) {
	err = d.user.Do(func() error { return unix.Fstatat(d.fd, name, &s, unix.AT_SYMLINK_NOFOLLOW) })
	return s, d.wrapError("stat", name, err)
}

// RemoveAll removes a file, or a folder and its contents. A missing name is not an error.
func (d *Folder) RemoveAll(name string) error {
	return d.wrapError("remove", name,
		unwrapPathError(d.user.Do(func() error { return os.RemoveAll("/proc/self/fd/" + strconv.Itoa(d.fd) + "/" + name) })))
}

// Move moves a file into another folder of the same disk.
func (d *Folder) Move(name string, dst *Folder, dstName string) error {
	return d.wrapError("move", name, d.user.Do(func() error { return unix.Renameat(d.fd, name, dst.fd, dstName) }))
}

// Exchange atomically swaps a file with a file in another folder.
func (d *Folder) Exchange(name string, dst *Folder, other string) error {
	return d.wrapError("exchange", name, d.user.Do(func() error { return unix.Renameat2(d.fd, name, dst.fd, other, unix.RENAME_EXCHANGE) }))
}

// Symlink creates name as a symlink to target.
func (d *Folder) Symlink(target, name string) error {
	return d.wrapError("symlink", name, d.user.Do(func() error { return unix.Symlinkat(target, d.fd, name) }))
}

// IsTrusted reports whether the folder was reached without following another user's symlink, so the node may move files in and out.
func (d *Folder) IsTrusted() bool { return d.user == nil }

// Link creates a hard link to a file in another folder on the same disk.
func (d *Folder) Link(name string, dst *Folder, dstName string) error {
	return d.wrapError("link", name, d.user.Do(func() error { return unix.Linkat(d.fd, name, dst.fd, dstName, 0) }))
}

// LinkTarget returns the target of a symlink, or "" if name is not a symlink.
func (d *Folder) LinkTarget(name string) string {
	buf := make([]byte, unix.PathMax)
	n, err := unix.Readlinkat(d.fd, name, buf)
	if err != nil {
		return ""
	}
	return string(buf[:n])
}

// RemoveEmpty removes an empty folder.
func (d *Folder) RemoveEmpty(name string) error {
	return d.wrapError("remove", name, d.user.Do(func() error { return unix.Unlinkat(d.fd, name, unix.AT_REMOVEDIR) }))
}

// Path is the path by which the folder was opened.
func (d *Folder) Path() string { return d.path }

// Close closes the folder.
func (d *Folder) Close() error { return unix.Close(d.fd) }

func openatNoEINTR(dir int, name string, flags int, mode uint32) (fd int, err error) {
	for {
		if fd, err = unix.Openat(dir, name, flags, mode); !errors.Is(err, unix.EINTR) {
			return fd, err
		}
	}
}

// Names returns the names of the folder's entries.
func (d *Folder) Names() (names []string, _ error) {
	for name, err := range d.Entries() {
		if err != nil {
			return names, err
		}
		names = append(names, name)
	}
	return names, nil
}

// Entries is like Names, but reads only as far as the caller does. An error ends the sequence.
func (d *Folder) Entries() iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		fd := -1
		err := d.user.Do(func() (err error) {
			fd, err = openatNoEINTR(d.fd, ".", unix.O_RDONLY|unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
			return err
		})
		if err != nil {
			yield("", d.wrapError("open", "", err))
			return
		}
		f := os.NewFile(uintptr(fd), d.path)
		defer f.Close()
		for err == nil {
			var names []string
			names, err = f.Readdirnames(256)
			for _, name := range names {
				if !yield(name, nil) {
					return
				}
			}
		}
		if !errors.Is(err, io.EOF) {
			yield("", err)
		}
	}
}
