//go:build !linux || client

package rights

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"syscall"
)

// Open opens a regular file for reading. The client has only its user's permissions, so symlinks need no special care.
func Open(path string) (*os.File, error) {
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK|syscall.O_NOCTTY, 0)
	if err != nil {
		return nil, err
	}
	if info, err := f.Stat(); err != nil || !info.Mode().IsRegular() {
		f.Close()
		return nil, &fs.PathError{Op: "open", Path: path, Err: cmp.Or(err, errors.New("it is no regular file"))}
	}
	return f, nil
}
