//go:build linux && !client

package bundle

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

// Depot keeps chunks on disk, each in a file of its own under its name. What a crash or a bad disk does to one shows when it is read, for its name says what must be
// in it; then it is gone, and can be fetched again. So nothing is synced.
type Depot struct {
	dir   string
	codec *Codec
	last  atomic.Pointer[parsed]
}

// parsed is the index that was read last. A deploy opens its bundle three times, and a large index is slow to parse.
type parsed struct {
	root  Name
	index Index
}

// parsedFor is how long that index stays in memory.
const parsedFor = 5 * time.Second

// MissingError says which chunks are not there.
type MissingError struct{ Names []Name }

func (e *MissingError) Error() string {
	return fmt.Sprintf("%d chunks are missing", len(e.Names))
}

// OpenDepot opens the depot in a folder, which is made where there is none.
func OpenDepot(dir string, codec *Codec) (*Depot, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	return &Depot{dir: filepath.Clean(dir), codec: codec}, nil
}

func (d *Depot) path(n Name) string {
	text := n.String()
	return d.dir + "/" + text[:2] + "/" + text[2:]
}

// Missing returns those of the chunks that are not there. Those that are count as new again, so that they are not collected before somebody needs them.
func (d *Depot) Missing(names []Name) []Name {
	var out []Name
	dir, err := unix.Open(d.dir, unix.O_PATH|unix.O_CLOEXEC, 0) // short paths are quicker to look up
	if err != nil {
		return names
	}
	defer unix.Close(dir)
	now := time.Now()
	for _, n := range names {
		var s unix.Stat_t
		path := d.path(n)
		if unix.Fstatat(dir, path[len(d.dir)+1:], &s, 0) != nil ||
			now.Sub(time.Unix(s.Mtim.Unix())) > touchAfter && os.Chtimes(path, now, now) != nil {
			out = append(out, n)
		}
	}
	return out
}

// Put keeps a chunk, if it is what its name says.
func (d *Depot) Put(p Packed) error {
	if _, err := d.codec.Unpack(p); err != nil {
		return err
	}
	path := d.path(p.Name)
	f, err := os.CreateTemp(d.dir, "new-")
	if err != nil {
		return err
	}
	_, err = f.Write(p.Data)
	err = errors.Join(err, f.Close())
	if err == nil {
		err = os.Rename(f.Name(), path)
		if errors.Is(err, fs.ErrNotExist) {
			if err = os.MkdirAll(filepath.Dir(path), 0o700); err == nil {
				err = os.Rename(f.Name(), path)
			}
		}
	}
	if err != nil {
		os.Remove(f.Name())
	}
	return err
}

// Packed returns a chunk as it lies there. One that is damaged is removed, and missing: whoever has it brings it again.
func (d *Depot) Packed(n Name) (Packed, error) {
	p, _, err := d.read(n)
	return p, err
}

// Get returns the bytes of a chunk. One that is damaged is removed, and missing.
func (d *Depot) Get(n Name) ([]byte, error) {
	_, data, err := d.read(n)
	return data, err
}

func (d *Depot) read(n Name) (Packed, []byte, error) {
	p := Packed{Name: n}
	var err error
	if p.Data, err = os.ReadFile(d.path(n)); errors.Is(err, fs.ErrNotExist) {
		return p, nil, &MissingError{Names: []Name{n}}
	} else if err != nil {
		return p, nil, err
	}
	data, err := d.codec.Unpack(p)
	if err != nil {
		os.Remove(d.path(n))
		return p, nil, &MissingError{Names: []Name{n}}
	}
	return p, data, nil
}

// Root returns the root of a bundle. It fails with a *MissingError while that is not there.
func (d *Depot) Root(name Name) (Root, error) {
	text, err := d.Get(name)
	if err != nil {
		return Root{}, err
	}
	return parseRoot(text)
}

// Open returns what is in a bundle. It fails with a *MissingError while parts of the index are not there; the contents may be missing still.
// Callers share the index, and must not change it.
func (d *Depot) Open(root Name) (Root, Index, error) {
	r, err := d.Root(root)
	if err != nil {
		return r, Index{}, err
	}
	if missing := d.Missing(r.Index); len(missing) > 0 {
		return r, Index{}, &MissingError{Names: missing}
	}
	if last := d.last.Load(); last != nil && last.root == root {
		return r, last.index, nil
	}
	var all []byte
	for _, n := range r.Index {
		part, err := d.Get(n)
		if err != nil {
			return r, Index{}, err
		}
		all = append(all, part...)
	}
	x, err := parseIndex(all, r)
	if err == nil && d.last.Swap(&parsed{root, x}) == nil {
		time.AfterFunc(parsedFor, func() { d.last.Store(nil) })
	}
	return r, x, err
}

// fresh is how long a chunk is kept that no bundle has yet: it is on its way here (time since it was last asked for).
const fresh = time.Hour

// touchAfter is the age from which a chunk counts as new again. A deploy asks for each chunk three times, and setting
// its time costs a write to the journal.
const touchAfter = fresh / 6

// Collect removes the chunks that none of the bundles has, and returns how many bytes of the disk that gave back. It removes nothing where one of the bundles cannot
// be read, for its chunks are not known then.
func (d *Depot) Collect(bundles []Name, keptChunks ...Name) (freed int64, err error) {
	needed, err := d.paths(bundles, keptChunks...)
	if err != nil {
		return 0, err
	}
	limit := time.Now().Add(-fresh)
	err = filepath.WalkDir(d.dir, func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() || needed[name] {
			return err
		}
		info, err := entry.Info()
		if err == nil && info.ModTime().Before(limit) && os.Remove(name) == nil {
			freed += info.Size()
		}
		return nil
	})
	return freed, err
}

// Discard removes the chunks of the dropped bundles that no kept bundle has, however new they are.
func (d *Depot) Discard(dropped, kept []Name, keptChunks ...Name) error {
	unwanted, err := d.paths(dropped)
	if err != nil || len(unwanted) == 0 {
		return err
	}
	needed, err := d.paths(kept, keptChunks...)
	if err != nil {
		return err
	}
	for path := range unwanted {
		if !needed[path] {
			os.Remove(path) // Collect tries again
		}
	}
	return nil
}

// paths returns the files of all chunks of the bundles, and of further chunks.
func (d *Depot) paths(bundles []Name, chunks ...Name) (map[string]bool, error) {
	out := make(map[string]bool)
	for _, n := range chunks {
		out[d.path(n)] = true
	}
	for _, b := range bundles {
		r, x, err := d.Open(b)
		out[d.path(b)] = true
		var missing *MissingError
		if err != nil && !errors.As(err, &missing) { // what is not all here has no contents yet
			return nil, fmt.Errorf("bundle %s: %w", b, err)
		}
		for _, n := range r.Index {
			out[d.path(n)] = true
		}
		for _, p := range x.Data {
			out[d.path(p.Name)] = true
		}
	}
	return out, nil
}
