//go:build linux && !client

package rights

import (
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// These functions mirror package os for absolute paths, but follow another user's symlinks only with that user's permissions.

// Open opens a regular file for reading.
func Open(path string) (f *os.File, err error) {
	// Fast path: no symlinks and no hard links.
	if fd, err := unix.Openat2(unix.AT_FDCWD, path,
		&unix.OpenHow{Flags: unix.O_RDONLY | baseFlags, Resolve: unix.RESOLVE_NO_SYMLINKS}); err == nil {
		var s unix.Stat_t
		if unix.Fstat(fd, &s) == nil && s.Mode&unix.S_IFMT == unix.S_IFREG && s.Nlink == 1 {
			return os.NewFile(uintptr(fd), path), nil
		}
		unix.Close(fd)
	}
	err = withParent(path, func(d *Folder, name string) (err error) {
		f, err = d.Open(name)
		return err
	})
	return f, err
}

// OpenFile opens a file as Folder.OpenFile does.
func OpenFile(path string, flags int, mode fs.FileMode) (f *os.File, err error) {
	err = withParent(path, func(d *Folder, name string) (err error) {
		f, err = d.OpenFile(name, flags, mode)
		return err
	})
	return f, err
}

// Rename renames a file within its folder. Only the base name of newPath is used.
func Rename(path, newPath string) error {
	return withParent(path, func(d *Folder, name string) error { return d.Rename(name, filepath.Base(newPath)) })
}

// Remove removes a file. A final symlink is not followed.
func Remove(path string) error { return withParent(path, (*Folder).Remove) }

// Lstat returns a file's status. A final symlink is not followed.
func Lstat(path string) (s unix.Stat_t, err error) {
	err = withParent(path, func(d *Folder, name string) (err error) {
		s, err = d.Stat(name)
		return err
	})
	return s, err
}

// Names lists a folder.
func Names(path string) ([]string, error) {
	d, err := OpenFolder(path, 0)
	if err != nil {
		return nil, err
	}
	defer d.Close()
	return d.Names()
}

func withParent(path string, fn func(d *Folder, name string) error) error {
	d, err := OpenFolder(filepath.Dir(path), 0)
	if err != nil {
		return err
	}
	defer d.Close()
	return fn(d, filepath.Base(path))
}
