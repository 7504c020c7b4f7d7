//go:build linux && !client

package rights

import (
	"errors"
	"io"
	"io/fs"
	"path/filepath"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// Tree opens files under a root folder for reading, at a high rate and with a user's permissions. It briefly caches which folders the user
// may enter, so it needs no more system calls than os.Stat plus os.Open.
type Tree struct {
	root    string
	user    *User         // nil means the node, or the owner of a symlink on the path
	diskSem chan struct{} // limits concurrent system calls that may block on the disk

	mu    sync.Mutex
	cache map[string]cachedDir // by folder path as requested
}

const (
	cacheTTL      = time.Second // revoked access to a folder takes this long to apply
	maxCachedDirs = 1024
	maxDiskCalls  = 32 // bounds the threads that a hung disk can block
)

type cachedDir struct {
	dev, ino uint64
	realPath string // with symlinks resolved
	user     *User
	isLocal  bool
	expires  time.Time
}

// NewTree returns a Tree that reads files under the absolute path root with user's permissions.
func NewTree(root string, user *User) *Tree {
	return &Tree{root: filepath.Clean(root), user: user, diskSem: make(chan struct{}, maxDiskCalls), cache: make(map[string]cachedDir)}
}

// Open opens a regular file. name must be relative and free of "..". A folder gives ErrFolder, and other file types ErrNotRegular.
func (t *Tree) Open(name string) (*File, error) {
	t.diskSem <- struct{}{}
	defer func() { <-t.diskSem }()
	dir, base := t.splitPath(name)
	f, err := t.openCached(dir, base)
	if f == nil && err == nil {
		f, err = t.openUncached(dir, base)
	}
	if err != nil {
		return nil, &fs.PathError{Op: "open", Path: filepath.Join(dir, base), Err: err}
	}
	return f, nil
}

func (t *Tree) splitPath(name string) (dir, base string) {
	path := filepath.Join(t.root, name)
	if path == t.root { // do not open the root's parent
		return t.root, "."
	}
	return filepath.Dir(path), filepath.Base(path)
}

// Names lists a folder; name is relative, as for Open.
func (t *Tree) Names(name string) ([]string, error) {
	t.diskSem <- struct{}{}
	defer func() { <-t.diskSem }()
	d, err := t.openDir(filepath.Join(t.root, name))
	if err != nil {
		return nil, err
	}
	defer d.Close()
	return d.Names()
}

// openCached opens a file in a cached folder. It returns nil, nil if the caller must fall back to openUncached.
func (t *Tree) openCached(dir, base string) (*File, error) {
	e, isKnown := t.findDir(dir)
	var st unix.Stat_t
	if !isKnown ||
		unix.Stat(dir, &st) != nil ||
		st.Dev != e.dev ||
		st.Ino != e.ino {
		return nil, nil //nolint:nilerr // openUncached reports the error
	}
	fd, err := unix.Openat2(unix.AT_FDCWD, filepath.Join(e.realPath, base),
		&unix.OpenHow{Flags: unix.O_RDONLY | baseFlags, Resolve: unix.RESOLVE_NO_SYMLINKS})
	if errors.Is(err, unix.ENOENT) {
		return nil, unix.ENOENT
	}
	if err != nil {
		return nil, nil //nolint:nilerr // openUncached reports the error
	}
	f, s, err := newFile(t, fd)
	if err != nil || e.mayRead(s) {
		return f, err
	}
	f.Close()
	return nil, nil
}

func (t *Tree) findDir(dir string) (e cachedDir, isKnown bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	e, isKnown = t.cache[dir]
	return e, isKnown && time.Now().Before(e.expires)
}

// mayRead checks the user's access to a file that the node has opened. Hard links that are not world-readable need more than the mode.
func (e cachedDir) mayRead(s *unix.Stat_t) bool {
	return e.user.canAccess(permOtherRead, s) &&
		(e.user != nil || s.Nlink == 1 || s.Mode&permOtherRead != 0)
}

func (t *Tree) openUncached(dir, base string) (*File, error) {
	d, err := t.openDir(dir)
	if err != nil {
		return nil, unwrapPathError(err)
	}
	defer d.Close()
	fd, _, err := d.openFollow(base, unix.O_RDONLY, 0)
	if err != nil {
		return nil, unwrapPathError(err)
	}
	t.cacheDir(dir, d) // the open proved that the user may traverse dir
	f, _, err := newFile(t, fd)
	return f, err
}

func (t *Tree) openDir(dir string) (*Folder, error) {
	if t.user == nil {
		return OpenFolder(dir, 0)
	}
	fd, err := t.user.openFile(unix.AT_FDCWD, dir, folderFlags, 0)
	return &Folder{fd: fd, path: dir, user: t.user}, err
}

func (t *Tree) cacheDir(dir string, d *Folder) {
	var s unix.Stat_t
	realPath, err := d.RealPath()
	if err != nil || unix.Fstat(d.fd, &s) != nil {
		return
	}
	e := cachedDir{dev: s.Dev, ino: s.Ino, realPath: realPath, user: d.user, expires: time.Now().Add(cacheTTL)}
	e.isLocal = isOnLocalDisk(d.fd)
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.cache) >= maxCachedDirs {
		clear(t.cache)
	}
	t.cache[dir] = e
}

func unwrapPathError(err error) error {
	var p *fs.PathError
	if errors.As(err, &p) {
		return p.Err
	}
	return err
}

// File is a regular file that is open for reading. The caller must close it.
type File struct {
	Size     int64
	Modified time.Time
	tree     *Tree
	fd       int
	offset   int64
}

// Stat returns the status of the open file.
func (f *File) Stat() (s unix.Stat_t, err error) {
	err = unix.Fstat(f.fd, &s)
	return s, err
}

// ErrFolder is returned for a folder where a file is expected.
var ErrFolder = errors.New("it is a folder")

func newFile(t *Tree, fd int) (*File, *unix.Stat_t, error) {
	var s unix.Stat_t
	err := unix.Fstat(fd, &s)
	switch kind := s.Mode & unix.S_IFMT; {
	case err != nil:
	case kind == unix.S_IFDIR:
		err = ErrFolder
	case kind != unix.S_IFREG:
		err = ErrNotRegular
	}
	if err != nil {
		unix.Close(fd)
		return nil, nil, err
	}
	return &File{Size: s.Size, Modified: time.Unix(s.Mtim.Unix()), tree: t, fd: fd}, &s, nil
}

// Read implements io.Reader.
func (f *File) Read(b []byte) (int, error) {
	if f.offset >= f.Size {
		return 0, io.EOF
	}
	f.tree.diskSem <- struct{}{}
	defer func() { <-f.tree.diskSem }()
	for {
		n, err := unix.Pread(f.fd, b, f.offset)
		switch {
		case errors.Is(err, unix.EINTR):
			continue
		case err != nil:
			return 0, err
		case n == 0 && len(b) > 0: // the file was truncated
			return 0, io.EOF
		}
		f.offset += int64(n)
		return n, nil
	}
}

// Seek implements io.Seeker.
func (f *File) Seek(offset int64, whence int) (int64, error) {
	switch whence {
	case io.SeekCurrent:
		offset += f.offset
	case io.SeekEnd:
		offset += f.Size
	}
	if offset < 0 {
		return f.offset, unix.EINVAL
	}
	f.offset = offset
	return offset, nil
}

// Close closes the file.
func (f *File) Close() error { return unix.Close(f.fd) }

// SendTo passes up to limit bytes to a socket that does not block, without copying them. It returns 0 at the end of the file.
func (f *File) SendTo(socket int, limit int64) (int, error) {
	const maxAtOnce = 4 << 20
	f.tree.diskSem <- struct{}{}
	defer func() { <-f.tree.diskSem }()
	return unix.Sendfile(socket, f.fd, &f.offset, int(min(limit, maxAtOnce)))
}
