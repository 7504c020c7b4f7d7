//go:build linux && !client

package bundle

import (
	"encoding/binary"
	"os"
	"path"

	"golang.org/x/sys/unix"
)

// Unpack reuses unchanged files from older releases. It never hard-links them, since a write by the app would change both releases.

// Donor is a folder created by an earlier Unpack whose files may be reused.
type Donor struct {
	Dir        string
	Manifest   string // path of the file in which Unpack recorded the folder's files
	Disposable bool   // the folder is about to be deleted, so files are moved instead of copied
}

// ModTimes maps each path in a bundle to its mtime in Unix milliseconds. It prefers the manifest, which is faster to read than the index.
func (s *ChunkStore) ModTimes(bundle Name, manifest string) (map[string]int64, error) {
	if times := loadManifest(manifest, func(f manifestEntry) int64 { return f.Time }); len(times) > 0 {
		return times, nil
	}
	_, index, err := s.Open(bundle)
	times := make(map[string]int64, len(index.Files))
	for _, f := range index.Files {
		times[f.Path] = f.Time
	}
	return times, err
}

// contentID identifies the next size bytes without reading them, by hashing their offset, length and chunk names.
func (r *chunkReader) contentID(size int64) Name {
	b := binary.BigEndian.AppendUint64(make([]byte, 0, 256), uint64(r.skip))
	b = binary.BigEndian.AppendUint64(b, uint64(size))
	for i, end := 0, r.skip+size; end > 0; i++ {
		b = append(b, r.refs[i].Name[:]...)
		end -= int64(r.refs[i].Size)
	}
	return NameOf(b)
}

// dirCache keeps one folder below root open. One is enough, because files are ordered by folder.
type dirCache struct {
	root *os.Root
	path string
	dir  *os.File
}

func (c *dirCache) openParentDir(file string) (fd int, err error) {
	if dir := path.Dir(file); c.dir == nil || dir != c.path {
		c.close()
		if c.dir, err = c.root.OpenFile(dir, os.O_RDONLY|unix.O_DIRECTORY, 0); err != nil {
			return -1, err
		}
		c.path = dir
	}
	return int(c.dir.Fd()), nil
}

func (c *dirCache) close() {
	if c.dir != nil {
		c.dir.Close()
		c.dir = nil
	}
}

// donor is an opened Donor. Each goroutine uses its own copy.
type donor struct {
	dirCache
	manifest   map[string]manifestEntry
	disposable bool
}

// openDonors skips donors that cannot be opened. The caller must close the roots of the returned donors.
func openDonors(donors []Donor) (out []donor) {
	for _, d := range donors {
		if root, err := os.OpenRoot(d.Dir); err == nil {
			manifest := loadManifest(d.Manifest, func(f manifestEntry) manifestEntry { return f })
			out = append(out, donor{dirCache: dirCache{root: root}, manifest: manifest, disposable: d.Disposable})
		}
	}
	return out
}

func stampFromStat(s *unix.Stat_t) fileStamp {
	return fileStamp{Inode: s.Ino, Size: s.Size, Changed: s.Ctim.Nano()}
}

// openIfUnchanged opens the donor's copy of f if it has the given content ID and is unchanged since Unpack. The app may have replaced the
// file with anything, so the open neither follows symlinks nor blocks on FIFOs.
func (d *donor) openIfUnchanged(f File, id Name) (fd int, s unix.Stat_t, ok bool) {
	entry := d.manifest[f.Path]
	// One-second timestamps cannot reveal a change made right after unpacking.
	if entry.Contents != id || entry.Stamp.isCoarse() {
		return -1, s, false
	}
	dir, err := d.openParentDir(f.Path)
	if err != nil {
		return -1, s, false
	}
	const flags = unix.O_RDONLY | unix.O_NOFOLLOW | unix.O_NONBLOCK | unix.O_NOCTTY | unix.O_CLOEXEC
	if fd, err = unix.Openat(dir, path.Base(f.Path), flags, 0); err != nil {
		return -1, s, false
	}
	if unix.Fstat(fd, &s) != nil || stampFromStat(&s) != entry.Stamp {
		unix.Close(fd)
		return -1, s, false
	}
	return fd, s, true
}

func (d *donor) tryMove(f File, id Name, dstDir int, t Target) (fileStamp, bool) {
	if !d.disposable {
		return fileStamp{}, false
	}
	fd, s, ok := d.openIfUnchanged(f, id)
	if !ok {
		return fileStamp{}, false
	}
	defer unix.Close(fd)
	// The kernel refuses a read lease while the file is open for writing, for example by a leftover process of the app.
	if _, err := unix.FcntlInt(uintptr(fd), unix.F_SETLEASE, unix.F_RDLCK); err != nil {
		return fileStamp{}, false
	}
	name, before := path.Base(f.Path), stampFromStat(&s)
	if unix.Fstat(fd, &s) != nil ||
		stampFromStat(&s) != before ||
		s.Nlink != 1 ||
		!t.matchesOwner(&s) ||
		unix.Renameat(int(d.dir.Fd()), name, dstDir, name) != nil {
		return fileStamp{}, false
	}
	ok = t.setMetadata(fd, &s, f) == nil
	lease, _ := unix.FcntlInt(uintptr(fd), unix.F_GETLEASE, 0) // broken if a writer has opened the file since
	if !ok ||
		lease != unix.F_RDLCK ||
		unix.Fstatat(dstDir, name, &s, unix.AT_SYMLINK_NOFOLLOW) != nil ||
		s.Ino != before.Inode {
		_ = unix.Unlinkat(dstDir, name, 0) // on failure, the caller's attempt to create the file reports an error
		return fileStamp{}, false
	}
	return stampFromStat(&s), true
}

func (t Target) matchesOwner(s *unix.Stat_t) bool {
	if t.Owner < 0 {
		return int(s.Uid) == os.Geteuid() && int(s.Gid) == os.Getegid()
	}
	return int(s.Uid) == t.Owner && int(s.Gid) == t.Group
}

// tryCopy fills the empty file dst from the donor and reports whether it succeeded. If not, the caller overwrites any partial data. The
// copy happens in the kernel, and is copy-on-write where the file system supports it (XFS, Btrfs).
func (d *donor) tryCopy(f File, id Name, dst int) bool {
	fd, s, ok := d.openIfUnchanged(f, id)
	if !ok {
		return false
	}
	defer unix.Close(fd)
	for offset := int64(0); offset < f.Size; {
		if n, err := unix.CopyFileRange(fd, nil, dst, &offset, int(f.Size-offset), 0); err != nil || n == 0 {
			return false
		}
	}
	before := stampFromStat(&s)
	return unix.Fstat(fd, &s) == nil && stampFromStat(&s) == before // the running app may have written during the copy
}
