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

// ChunkStore stores chunks on disk, one file per chunk, named by its hash. Writes are not synced: damage from a crash or a bad disk is
// detected on read, and the chunk is then deleted and can be fetched again.
type ChunkStore struct {
	dir       string
	codec     *Codec
	lastIndex atomic.Pointer[cachedIndex]
}

// cachedIndex is the most recently parsed index. A deploy opens its bundle three times, and a large index is slow to parse.
type cachedIndex struct {
	root  Name
	index Index
}

const indexCacheTTL = 5 * time.Second

// MissingError lists chunks that are not in the store.
type MissingError struct{ Names []Name }

func (e *MissingError) Error() string {
	return fmt.Sprintf("%d chunks are missing", len(e.Names))
}

// OpenChunkStore opens the store in dir, creating the folder if needed.
func OpenChunkStore(dir string, codec *Codec) (*ChunkStore, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	return &ChunkStore{dir: filepath.Clean(dir), codec: codec}, nil
}

func (s *ChunkStore) chunkPath(n Name) string {
	text := n.String()
	return s.dir + "/" + text[:2] + "/" + text[2:]
}

// Missing returns the names that are not in the store. It touches the other chunks so that they are not collected before use.
func (s *ChunkStore) Missing(names []Name) []Name {
	var out []Name
	dir, err := unix.Open(s.dir, unix.O_PATH|unix.O_CLOEXEC, 0) // short paths are quicker to look up
	if err != nil {
		return names
	}
	defer unix.Close(dir)
	now := time.Now()
	for _, n := range names {
		var st unix.Stat_t
		path := s.chunkPath(n)
		if unix.Fstatat(dir, path[len(s.dir)+1:], &st, 0) != nil ||
			(now.Sub(time.Unix(st.Mtim.Unix())) > touchAfter && os.Chtimes(path, now, now) != nil) {
			out = append(out, n)
		}
	}
	return out
}

// Put verifies a chunk against its name and stores it.
func (s *ChunkStore) Put(p Packed) error {
	if _, err := s.codec.Unpack(p); err != nil {
		return err
	}
	path := s.chunkPath(p.Name)
	f, err := os.CreateTemp(s.dir, "new-")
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

// GetPacked is like Get but returns the chunk in its stored, compressed form.
func (s *ChunkStore) GetPacked(n Name) (Packed, error) {
	p, _, err := s.readChunk(n)
	return p, err
}

// Get returns a chunk's uncompressed bytes. A corrupt chunk is deleted and reported as missing, so that it is fetched again.
func (s *ChunkStore) Get(n Name) ([]byte, error) {
	_, data, err := s.readChunk(n)
	return data, err
}

func (s *ChunkStore) readChunk(n Name) (Packed, []byte, error) {
	p := Packed{Name: n}
	var err error
	if p.Data, err = os.ReadFile(s.chunkPath(n)); errors.Is(err, fs.ErrNotExist) {
		return p, nil, &MissingError{Names: []Name{n}}
	} else if err != nil {
		return p, nil, err
	}
	data, err := s.codec.Unpack(p)
	if err != nil {
		os.Remove(s.chunkPath(n))
		return p, nil, &MissingError{Names: []Name{n}}
	}
	return p, data, nil
}

// Root returns the metadata of a bundle (a release's packed files), or a *MissingError if its root chunk is not in the store.
func (s *ChunkStore) Root(name Name) (Root, error) {
	data, err := s.Get(name)
	if err != nil {
		return Root{}, err
	}
	return parseRoot(data)
}

// Open returns a bundle's root and index, or a *MissingError if the index is incomplete. Content chunks may still be missing. The index is
// shared between callers and must not be modified.
func (s *ChunkStore) Open(root Name) (Root, Index, error) {
	r, err := s.Root(root)
	if err != nil {
		return r, Index{}, err
	}
	if missing := s.Missing(r.Index); len(missing) > 0 {
		return r, Index{}, &MissingError{Names: missing}
	}
	if last := s.lastIndex.Load(); last != nil && last.root == root {
		return r, last.index, nil
	}
	var all []byte
	for _, n := range r.Index {
		part, err := s.Get(n)
		if err != nil {
			return r, Index{}, err
		}
		all = append(all, part...)
	}
	index, err := parseIndex(all, r)
	if err == nil && s.lastIndex.Swap(&cachedIndex{root, index}) == nil {
		time.AfterFunc(indexCacheTTL, func() { s.lastIndex.Store(nil) })
	}
	return r, index, err
}

// gcGracePeriod is how long an unreferenced chunk is kept after it was last touched. Its bundle may still be in transit.
const gcGracePeriod = time.Hour

// touchAfter is the age at which Missing refreshes an mtime. Touching on each of a deploy's three checks would waste disk writes.
const touchAfter = gcGracePeriod / 6

// Collect deletes old chunks that are in neither bundles nor keptChunks, and returns the bytes freed. If opening a bundle fails with
// anything but a *MissingError, its chunks are unknown and nothing is deleted.
func (s *ChunkStore) Collect(bundles []Name, keptChunks ...Name) (freed int64, err error) {
	needed, err := s.referencedPaths(bundles, keptChunks...)
	if err != nil {
		return 0, err
	}
	cutoff := time.Now().Add(-gcGracePeriod)
	err = filepath.WalkDir(s.dir, func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() || needed[name] {
			return err
		}
		info, err := entry.Info()
		if err == nil && info.ModTime().Before(cutoff) && os.Remove(name) == nil {
			freed += info.Size()
		}
		return nil
	})
	return freed, err
}

// Discard deletes the chunks of the dropped bundles regardless of age, unless they are in a kept bundle or in keptChunks.
func (s *ChunkStore) Discard(dropped, kept []Name, keptChunks ...Name) error {
	unwanted, err := s.referencedPaths(dropped)
	if err != nil || len(unwanted) == 0 {
		return err
	}
	needed, err := s.referencedPaths(kept, keptChunks...)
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

func (s *ChunkStore) referencedPaths(bundles []Name, chunks ...Name) (map[string]bool, error) {
	out := make(map[string]bool)
	for _, n := range chunks {
		out[s.chunkPath(n)] = true
	}
	for _, b := range bundles {
		r, index, err := s.Open(b)
		out[s.chunkPath(b)] = true
		var missing *MissingError
		if err != nil && !errors.As(err, &missing) { // a bundle with an incomplete index has no content chunks yet
			return nil, fmt.Errorf("bundle %s: %w", b, err)
		}
		for _, n := range r.Index {
			out[s.chunkPath(n)] = true
		}
		for _, p := range index.Data {
			out[s.chunkPath(p.Name)] = true
		}
	}
	return out, nil
}
