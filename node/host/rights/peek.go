//go:build linux && !client

package rights

import (
	"errors"

	"golang.org/x/sys/unix"
)

// Kind is the type of the file at a path.
type Kind uint8

// Values of Kind.
const (
	Unknown Kind = iota // cannot be determined without disk access
	Absent
	Regular
	Directory
	Other // a pipe, socket or device
)

// resolveCached is RESOLVE_CACHED (Linux 5.12), which makes openat2 fail instead of accessing the disk.
const resolveCached = 0x20

// Peek returns the kind of file at path from the kernel's cache. It never blocks, so event loops may call it. Permissions are ignored.
func Peek(path string) Kind {
	fd, err := unix.Openat2(unix.AT_FDCWD, path, &unix.OpenHow{Flags: unix.O_PATH | unix.O_CLOEXEC, Resolve: resolveCached})
	switch {
	case errors.Is(err, unix.ENOENT), errors.Is(err, unix.ENOTDIR), errors.Is(err, unix.ELOOP), errors.Is(err, unix.ENAMETOOLONG):
		return Absent
	case err != nil:
		return Unknown
	}
	defer unix.Close(fd)
	var s unix.Statx_t
	if unix.Statx(fd, "", unix.AT_EMPTY_PATH|unix.AT_STATX_DONT_SYNC, unix.STATX_TYPE, &s) != nil {
		return Unknown
	}
	return kindOf(uint32(s.Mode))
}

// StatKind returns the kind of file at an absolute path. Unlike Peek, it may block on the disk.
func (t *Tree) StatKind(path string) Kind {
	t.diskSem <- struct{}{}
	defer func() { <-t.diskSem }()
	var s unix.Stat_t
	if unix.Stat(path, &s) != nil {
		return Absent
	}
	return kindOf(s.Mode)
}

func kindOf(mode uint32) Kind {
	switch mode & unix.S_IFMT {
	case unix.S_IFREG:
		return Regular
	case unix.S_IFDIR:
		return Directory
	}
	return Other
}
