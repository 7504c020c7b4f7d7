//go:build linux && !client

package rights

import (
	"errors"
	"io"
	"io/fs"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// Tree opens files below a folder for reading, many times a second. It remembers for a moment which folders the user may enter, and so needs no more system calls
// than os.Open and a look before it.
type Tree struct {
	root  string
	user  *User         // nil = the node's rights, and the rights of a link's owner
	turns chan struct{} // one for each system call that may wait for a disk

	mu    sync.Mutex
	known map[string]entered // by the path of the folder, as it was asked for
}

// Bounds of a Tree.
const (
	enteredFor  = time.Second // how long a user may go on entering a folder that was closed to them
	enteredMost = 1024        // folders that are remembered (count)
	turnsMost   = 32          // threads that one hanging disk can hold (count)
)

// entered is a folder that was entered with the rights that count.
type entered struct {
	dev, ino uint64
	real     string // real is its path without links.
	as       *User
	until    time.Time
}

// NewTree returns the files below the absolute path root, as the user may read them.
func NewTree(root string, user *User) *Tree {
	return &Tree{root: filepath.Clean(root), user: user, turns: make(chan struct{}, turnsMost), known: make(map[string]entered)}
}

// Open opens a regular file; name is relative, and has no "..". It fails with ErrIrregular for anything else, and with ErrFolder for a folder.
func (t *Tree) Open(name string) (*File, error) {
	t.turns <- struct{}{}
	defer func() { <-t.turns }()
	dir, base := filepath.Split(filepath.Join(t.root, name))
	if len(dir) > 1 {
		dir = strings.TrimSuffix(dir, "/")
	}
	if filepath.Join(t.root, name) == t.root { // its own parent is none of its business
		dir, base = t.root, "."
	}
	f, err := t.again(dir, base)
	if f == nil && err == nil {
		f, err = t.first(dir, base)
	}
	if err != nil {
		return nil, &fs.PathError{Op: "open", Path: filepath.Join(dir, base), Err: err}
	}
	return f, nil
}

// Names lists a folder; name is relative, as for Open.
func (t *Tree) Names(name string) ([]string, error) {
	t.turns <- struct{}{}
	defer func() { <-t.turns }()
	d, err := t.enter(filepath.Join(t.root, name))
	if err != nil {
		return nil, err
	}
	defer d.Close()
	return d.Names()
}

// again opens a file of a folder that was entered a moment ago; nil = that has to be done anew.
func (t *Tree) again(dir, base string) (*File, error) {
	t.mu.Lock()
	e := t.known[dir]
	t.mu.Unlock()
	var now unix.Stat_t
	if e.real == "" || time.Now().After(e.until) || unix.Stat(dir, &now) != nil || now.Dev != e.dev || now.Ino != e.ino {
		return nil, nil //nolint:nilerr // it is opened anew, and that says what is wrong
	}
	fd, err := unix.Openat2(unix.AT_FDCWD, filepath.Join(e.real, base), &unix.OpenHow{Flags: unix.O_RDONLY | always, Resolve: unix.RESOLVE_NO_SYMLINKS})
	if errors.Is(err, unix.ENOENT) {
		return nil, unix.ENOENT
	}
	if err != nil {
		return nil, nil //nolint:nilerr // it is opened anew, and that says what is wrong
	}
	f, s, err := newFile(t, fd)
	if err != nil || e.as.may(mayRead, s) && (e.as != nil || s.Nlink == 1 || s.Mode&mayRead != 0) {
		return f, err
	}
	f.Close()
	return nil, nil
}

// first opens a file with the rights that count, and remembers its folder.
func (t *Tree) first(dir, base string) (*File, error) {
	d, err := t.enter(dir)
	if err != nil {
		return nil, bare(err)
	}
	defer d.Close()
	fd, _, err := d.open(base, unix.O_RDONLY, 0)
	if err != nil {
		return nil, bare(err)
	}
	t.remember(dir, d) // the user may go through it, as has been shown
	f, _, err := newFile(t, fd)
	return f, err
}

// enter opens a folder of the tree.
func (t *Tree) enter(dir string) (*Folder, error) {
	if t.user == nil {
		return OpenFolder(dir, 0)
	}
	fd, err := t.user.open(unix.AT_FDCWD, dir, folderFlags, 0)
	return &Folder{fd: fd, path: dir, as: t.user}, err
}

func (t *Tree) remember(dir string, d *Folder) {
	var s unix.Stat_t
	real, err := d.RealPath()
	if err != nil || unix.Fstat(d.fd, &s) != nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.known) >= enteredMost {
		clear(t.known)
	}
	t.known[dir] = entered{dev: s.Dev, ino: s.Ino, real: real, as: d.as, until: time.Now().Add(enteredFor)}
}

// bare takes the path off an error that gets another one.
func bare(err error) error {
	var p *fs.PathError
	if errors.As(err, &p) {
		return p.Err
	}
	return err
}

// File is a regular file that is open for reading. It needs Close.
type File struct {
	Size     int64
	Modified time.Time
	tree     *Tree
	fd       int
	at       int64
}

// Stat is what the system knows of the open file.
func (f *File) Stat() (s unix.Stat_t, err error) {
	err = unix.Fstat(f.fd, &s)
	return s, err
}

// ErrFolder is the error for a folder where a file is wanted.
var ErrFolder = errors.New("it is a folder")

func newFile(t *Tree, fd int) (*File, *unix.Stat_t, error) {
	var s unix.Stat_t
	err := unix.Fstat(fd, &s)
	switch kind := s.Mode & unix.S_IFMT; {
	case err != nil:
	case kind == unix.S_IFDIR:
		err = ErrFolder
	case kind != unix.S_IFREG:
		err = ErrIrregular
	}
	if err != nil {
		unix.Close(fd)
		return nil, nil, err
	}
	return &File{Size: s.Size, Modified: time.Unix(s.Mtim.Unix()), tree: t, fd: fd}, &s, nil
}

// Read implements io.Reader.
func (f *File) Read(b []byte) (int, error) {
	if f.at >= f.Size {
		return 0, io.EOF
	}
	f.tree.turns <- struct{}{}
	defer func() { <-f.tree.turns }()
	for {
		n, err := unix.Pread(f.fd, b, f.at)
		switch {
		case errors.Is(err, unix.EINTR):
			continue
		case err != nil:
			return 0, err
		case n == 0 && len(b) > 0: // it has become shorter
			return 0, io.EOF
		}
		f.at += int64(n)
		return n, nil
	}
}

// Seek implements io.Seeker.
func (f *File) Seek(to int64, whence int) (int64, error) {
	switch whence {
	case io.SeekCurrent:
		to += f.at
	case io.SeekEnd:
		to += f.Size
	}
	if to < 0 {
		return f.at, unix.EINVAL
	}
	f.at = to
	return to, nil
}

// Close closes the file.
func (f *File) Close() error { return unix.Close(f.fd) }
