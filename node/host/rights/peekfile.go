//go:build linux && !client

package rights

import (
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// PeekFile reads a whole file into buf, if the kernel has it in memory and Open has just been in its folder. It never blocks, so event
// loops may call it. Whatever it refuses is left to Open.
func (t *Tree) PeekFile(name string, buf []byte) (content []byte, modified time.Time, ok bool) {
	dir, base := t.splitPath(name)
	known, isKnown := t.findDir(dir)
	if !isKnown || !known.isLocal {
		return nil, time.Time{}, false
	}
	fd, err := known.openFromMemory(dir, base)
	if err != nil {
		return nil, time.Time{}, false
	}
	f, s, err := newFile(t, fd)
	if err != nil {
		return nil, time.Time{}, false
	}
	defer f.Close()
	if !known.mayRead(s) || f.Size > int64(len(buf)) || !f.isInMemory() {
		return nil, time.Time{}, false
	}
	n, err := unix.Preadv2(fd, [][]byte{buf}, 0, unix.RWF_NOWAIT)
	if err != nil || int64(n) != f.Size {
		return nil, time.Time{}, false
	}
	return buf[:n], f.Modified, true
}

// isInMemory needs Linux 6.5. RWF_NOWAIT alone would not wait for a missing page, but may start to read it, which can wait for the disk.
func (f *File) isInMemory() bool {
	var pages unix.Cachestat_t
	err := unix.Cachestat(uint(f.fd), &unix.CachestatRange{}, &pages, 0)
	return err == nil && int64(pages.Cache)*int64(os.Getpagesize()) >= f.Size
}

func (e cachedDir) openFromMemory(dir, base string) (fd int, err error) {
	dirFD, err := unix.Openat2(unix.AT_FDCWD, dir, &unix.OpenHow{Flags: unix.O_PATH | unix.O_CLOEXEC, Resolve: resolveCached})
	if err != nil {
		return -1, err
	}
	defer unix.Close(dirFD)
	var s unix.Statx_t
	err = unix.Statx(dirFD, "", unix.AT_EMPTY_PATH|unix.AT_STATX_DONT_SYNC, unix.STATX_INO, &s)
	if err != nil {
		return -1, err
	}
	if s.Ino != e.ino || unix.Mkdev(s.Dev_major, s.Dev_minor) != e.dev {
		return -1, unix.ESTALE
	}
	// Noting the time of access could wait for the disk's journal.
	return unix.Openat2(dirFD, base, &unix.OpenHow{Flags: unix.O_RDONLY | unix.O_NOATIME | baseFlags,
		Resolve: resolveCached | unix.RESOLVE_NO_SYMLINKS | unix.RESOLVE_NO_XDEV})
}

// isOnLocalDisk is false for NFS, FUSE and their like, where opening a file asks a server even if the kernel knows its name.
func isOnLocalDisk(fd int) bool {
	var s unix.Statfs_t
	err := unix.Fstatfs(fd, &s)
	kind := uint32(s.Type)
	return err == nil &&
		(kind == unix.EXT4_SUPER_MAGIC || kind == unix.XFS_SUPER_MAGIC || kind == unix.BTRFS_SUPER_MAGIC)
}
