//go:build linux && !client

package rights

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"

	"golang.org/x/sys/unix"
)

// Folder is an open directory. What is done by names in it happens there, wherever its path leads by now. It needs Close.
type Folder struct {
	fd   int
	path string
	as   *User // whose rights count in it
}

// always are the flags of every file: no program that is started gets it, no pipe is waited for, and no terminal becomes the process's own.
const always = unix.O_CLOEXEC | unix.O_NONBLOCK | unix.O_NOCTTY

// ErrIrregular is the error for a file that is a pipe, a socket, a device or a folder.
var ErrIrregular = errors.New("it is no regular file")

// errLinked is the error for a file that another user may have linked to this place.
var errLinked = errors.New("it has a second name elsewhere, and belongs to another user than its folder")

func (d *Folder) fail(op, name string, err error) error {
	if err == nil {
		return nil
	}
	return &fs.PathError{Op: op, Path: filepath.Join(d.path, name), Err: err}
}

// Open opens a file for reading; it fails with ErrIrregular for what is no regular file.
func (d *Folder) Open(name string) (*os.File, error) {
	fd, s, err := d.open(name, unix.O_RDONLY, 0)
	if err == nil && s.Mode&unix.S_IFMT != unix.S_IFREG {
		unix.Close(fd)
		err = d.fail("open", name, ErrIrregular)
	}
	if err != nil {
		return nil, err
	}
	return os.NewFile(uintptr(fd), filepath.Join(d.path, name)), nil
}

// OpenFile opens a file as os.OpenFile does. It may be a pipe or a device: then writing waits, unless it has a deadline.
func (d *Folder) OpenFile(name string, flags int, mode fs.FileMode) (*os.File, error) {
	fd, s, err := d.open(name, flags&^os.O_TRUNC, uint32(mode.Perm()))
	if err != nil {
		return nil, err
	}
	f := os.NewFile(uintptr(fd), filepath.Join(d.path, name))
	if s.Mode&unix.S_IFMT == unix.S_IFREG && flags&os.O_TRUNC != 0 { // not before it is known what it is
		if err := f.Truncate(0); err != nil {
			f.Close()
			return nil, err
		}
	}
	return f, nil
}

// swaps is how often a name may become another file while it is opened (count).
const swaps = 8

// open opens what a name stands for. Links of others are followed with their rights.
func (d *Folder) open(name string, flags int, mode uint32) (int, *unix.Stat_t, error) {
	at, base, swapped := d, name, 0
	for links := 0; ; links++ {
		fd, err := at.openHere(base, flags, mode)
		if !errors.Is(err, unix.ELOOP) || at.as != nil {
			s, err := at.checked(fd, flags, err)
			if at != d {
				at.Close()
			}
			return fd, s, d.fail("open", name, err)
		}
		next, after, err := at.link(base)
		if errors.Is(err, errSwapped) && swapped < swaps {
			swapped++
			continue
		}
		if at != d {
			at.Close()
		}
		if at, base = next, after; err == nil && links == maxLinks {
			at.Close()
			err = unix.ELOOP
		}
		if err != nil {
			return -1, nil, d.fail("open", name, err)
		}
	}
}

// openHere opens a file of the folder. Where the node's own rights count, a link fails with ELOOP.
func (d *Folder) openHere(name string, flags int, mode uint32) (fd int, err error) {
	if d.as == nil {
		return openat(d.fd, name, flags|always|unix.O_NOFOLLOW, mode)
	}
	return d.as.open(d.fd, name, flags|always, mode)
}

// checked describes a file that was opened, and closes one that the node must not touch. err is what opening it ended with.
func (d *Folder) checked(fd, flags int, err error) (*unix.Stat_t, error) {
	if err != nil {
		return nil, err
	}
	var s unix.Stat_t
	if err = unix.Fstat(fd, &s); err == nil && d.as == nil && s.Mode&unix.S_IFMT == unix.S_IFREG && s.Nlink > 1 {
		err = d.linked(&s, flags)
	}
	if err != nil {
		unix.Close(fd)
	}
	return &s, err
}

// linked refuses a file that the owner of the folder may have put there by a hard link, where the kernel lets users do that (fs.protected_hardlinks).
func (d *Folder) linked(s *unix.Stat_t, flags int) error {
	var dir unix.Stat_t
	if err := unix.Fstat(d.fd, &dir); err != nil {
		return err
	}
	wanted := uint32(mayRead)
	if flags&unix.O_ACCMODE != unix.O_RDONLY {
		wanted = mayWrite
	}
	if foreign(dir.Uid) && !owner(dir.Uid).may(wanted, s) {
		return errLinked
	}
	return nil
}

// Make makes a folder that belongs to a user and a group; -1 = to the calling process. One that is there stays as it is.
func (d *Folder) Make(name string, mode fs.FileMode, owner, group int) error {
	err := d.as.Do(func() error { return unix.Mkdirat(d.fd, name, uint32(mode.Perm())) })
	if errors.Is(err, unix.EEXIST) {
		return nil
	}
	if err == nil && owner >= 0 && d.as == nil {
		err = unix.Fchownat(d.fd, name, owner, group, unix.AT_SYMLINK_NOFOLLOW)
	}
	return d.fail("mkdir", name, err)
}

// MakeAll makes the folders of a relative path, as Make does, and opens the last one.
func (d *Folder) MakeAll(path string, mode fs.FileMode, owner, group int) (*Folder, error) {
	at := "."
	for _, name := range parts(path) {
		in, err := d.Below(at)
		if err != nil {
			return nil, err
		}
		err = in.Make(name, mode, owner, group)
		in.Close()
		if err != nil {
			return nil, err
		}
		at = filepath.Join(at, name)
	}
	return d.Below(at)
}

// Below opens a folder by its relative path.
func (d *Folder) Below(path string) (*Folder, error) {
	here, err := unix.FcntlInt(uintptr(d.fd), unix.F_DUPFD_CLOEXEC, 0)
	if err != nil {
		return nil, d.fail("open", path, err)
	}
	w := walk{Folder: Folder{fd: here, path: filepath.Join(d.path, path), as: d.as}, left: parts(filepath.Clean(path))}
	return w.end()
}

// Rename gives a file of the folder another name there.
func (d *Folder) Rename(from, to string) error {
	return d.fail("rename", from, d.as.Do(func() error { return unix.Renameat(d.fd, from, d.fd, to) }))
}

// Remove removes a name of the folder; what it leads to stays.
func (d *Folder) Remove(name string) error {
	return d.fail("remove", name, d.as.Do(func() error { return unix.Unlinkat(d.fd, name, 0) }))
}

// Stat describes a file, or a link itself.
func (d *Folder) Stat(name string) (s unix.Stat_t, err error) {
	err = d.as.Do(func() error { return unix.Fstatat(d.fd, name, &s, unix.AT_SYMLINK_NOFOLLOW) })
	return s, d.fail("stat", name, err)
}

// Names lists the folder.
func (d *Folder) Names() ([]string, error) {
	fd := -1
	err := d.as.Do(func() (err error) {
		fd, err = openat(d.fd, ".", unix.O_RDONLY|unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
		return err
	})
	if err != nil {
		return nil, d.fail("open", "", err)
	}
	f := os.NewFile(uintptr(fd), d.path)
	defer f.Close()
	return f.Readdirnames(-1)
}

// RemoveAll removes a file, or a folder with all that is in it; one that is not there is no error.
func (d *Folder) RemoveAll(name string) error {
	return d.fail("remove", name, bare(d.as.Do(func() error { return os.RemoveAll("/proc/self/fd/" + strconv.Itoa(d.fd) + "/" + name) })))
}

// Move moves a file into another folder of the same disk.
func (d *Folder) Move(name string, into *Folder, as string) error {
	return d.fail("move", name, d.as.Do(func() error { return unix.Renameat(d.fd, name, into.fd, as) }))
}

// Exchange lets a file of the folder and one of another folder change places in one step.
func (d *Folder) Exchange(name string, with *Folder, other string) error {
	return d.fail("exchange", name, d.as.Do(func() error { return unix.Renameat2(d.fd, name, with.fd, other, unix.RENAME_EXCHANGE) }))
}

// Symlink makes a link that leads to a path.
func (d *Folder) Symlink(to, name string) error {
	return d.fail("symlink", name, d.as.Do(func() error { return unix.Symlinkat(to, d.fd, name) }))
}

// Trusted reports whether no link of another user led here: what is moved to or from here, the node may move.
func (d *Folder) Trusted() bool { return d.as == nil }

// Link gives a file a second name in another folder of the same disk.
func (d *Folder) Link(name string, in *Folder, as string) error {
	return d.fail("link", name, d.as.Do(func() error { return unix.Linkat(d.fd, name, in.fd, as, 0) }))
}

// Leads returns where a link leads; "" for what is none.
func (d *Folder) Leads(name string) string {
	to := make([]byte, unix.PathMax)
	n, err := unix.Readlinkat(d.fd, name, to)
	if err != nil {
		return ""
	}
	return string(to[:n])
}

// RemoveEmpty removes a folder that has nothing in it.
func (d *Folder) RemoveEmpty(name string) error {
	return d.fail("remove", name, d.as.Do(func() error { return unix.Unlinkat(d.fd, name, unix.AT_REMOVEDIR) }))
}

// Path is the path by which the folder was opened.
func (d *Folder) Path() string { return d.path }

// Close closes the folder.
func (d *Folder) Close() error { return unix.Close(d.fd) }

func openat(dir int, name string, flags int, mode uint32) (fd int, err error) {
	for {
		if fd, err = unix.Openat(dir, name, flags, mode); !errors.Is(err, unix.EINTR) {
			return fd, err
		}
	}
}
