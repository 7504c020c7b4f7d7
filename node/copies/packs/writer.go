package packs

import (
	"archive/tar"
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/klauspost/compress/zstd"

	"meshnode/node/copies"
	"meshnode/node/portable/bundle"
	"meshnode/node/portable/bundle/backup"
)

const (
	packSize = 16 << 20
	// Files are cut at fixed offsets: uploads do not change, logs grow at their end, and databases change pages in place.
	chunkSize, databaseChunkSize = 1 << 20, 64 << 10
	// entriesPerChunk is the index's average. Names decide where it is cut, so a new file changes one chunk.
	entriesPerChunk = 64
	// MaxEntries bounds the memory of a copy, at about half a gigabyte.
	MaxEntries = 1_000_000
	// clockTick outlasts the resolution of file systems' times.
	clockTick = 2 * time.Second
)

// Writer makes the next version of a series in one place. It is a backup.Sink.
type Writer struct {
	ctx     context.Context //nolint:containedctx // a Sink's methods have none
	place   copies.Place
	version Version
	spool   string
	begun   time.Time
	encoder *zstd.Encoder
	buffer  []byte

	former      map[string]Entry
	known       map[bundle.Name]chunk // what the place has, in packs that stay
	sizes       map[string]int        // of those packs
	present     map[string]int        // the sizes of all that the last version names
	entries     []Entry
	data, index openPack
	hasFailed   bool
}

type openPack struct {
	name  string
	bytes []byte
}

// NewWriter continues what a place has of a series. spool is a folder that keeps the index from one run to the next.
func NewWriter(ctx context.Context, has copies.Content, v Version, spool string) (*Writer, error) {
	encoder, err := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1))
	if err != nil {
		return nil, err
	}
	w := &Writer{ctx: ctx, place: has.Place, version: v, spool: spool, begun: time.Now(), encoder: encoder, buffer: make([]byte, chunkSize),
		former: make(map[string]Entry), known: make(map[bundle.Name]chunk), sizes: make(map[string]int)}
	versions := ListVersions(has)
	w.version.Number = 1
	if len(versions) > 0 {
		last := versions[len(versions)-1]
		w.version.Number = last.Number + 1
		err = w.learn(has, last)
	}
	if err != nil {
		return nil, err
	}
	return w, w.removeUnused(ctx, has.Objects)
}

// removeUnused deletes the packs of a run that has stored no version.
func (w *Writer) removeUnused(ctx context.Context, objects []string) (err error) {
	for _, object := range objects {
		number, _ := parsePack(object)
		if number >= w.version.Number {
			err = errors.Join(err, w.place.Remove(ctx, object))
		}
	}
	return err
}

// Abort frees the room of what was sent. It must not follow Commit, whose version may be stored although it has failed.
func (w *Writer) Abort() {
	_ = w.removeUnused(w.ctx, w.place.Survey(w.ctx, w.version.Folder()).Objects) // or the next run does it, or the leader
}

// learn reads the last version. If that is damaged, all is sent again.
func (w *Writer) learn(has copies.Content, last Version) error {
	r, err := Open(w.ctx, has.Place, last, w.spool)
	if err != nil && has.Survey(w.ctx, last.Folder()).Err != nil {
		return err
	}
	if err != nil {
		return nil //nolint:nilerr // the place answers, so the version is damaged
	}
	defer r.Close()
	chunks := slices.Clone(r.root.Index)
	for _, e := range r.Entries {
		w.former[e.Name] = e
		chunks = append(chunks, e.Chunks...)
	}
	w.present = maps.Clone(r.root.Packs)
	maps.DeleteFunc(w.present, func(pack string, _ int) bool {
		_, exists := slices.BinarySearch(has.Objects, last.Folder()+pack+packSuffix)
		return !exists
	})
	w.sizes = selectSound(w.present, chunks)
	for _, c := range chunks {
		if w.sizes[c.Pack] > 0 {
			w.known[c.Sum] = c
		}
	}
	return nil
}

// Keep implements backup.Sink.
func (w *Writer) Keep(h *tar.Header) bool {
	e, former := newEntry(h), w.former[h.Name]
	isSame := e.Changed == former.Changed && e.Modified == former.Modified && e.Size == former.Size
	isStored := !slices.ContainsFunc(former.Chunks, func(c chunk) bool { return w.sizes[c.Pack] == 0 })
	if !isSame || !isStored || len(w.entries) >= MaxEntries {
		return false
	}
	e.Chunks = former.Chunks
	w.entries = append(w.entries, e)
	return true
}

// KeepFormer implements backup.Sink. It also goes on using a sparse pack, since the content cannot be sent again.
func (w *Writer) KeepFormer(name string) {
	e, exists := w.former[name]
	if !exists || slices.ContainsFunc(e.Chunks, func(c chunk) bool { return w.present[c.Pack] == 0 }) {
		return
	}
	for _, c := range e.Chunks {
		w.sizes[c.Pack] = w.present[c.Pack]
	}
	w.entries = append(w.entries, e)
}

// Add implements backup.Sink.
func (w *Writer) Add(h *tar.Header, body io.Reader) error {
	if len(w.entries) >= MaxEntries {
		return fmt.Errorf("it has more than %d files; keep them in a bucket", MaxEntries)
	}
	e, size := newEntry(h), chunkSize
	if h.ChangeTime.After(w.begun.Add(-clockTick)) {
		e.Changed = 0
	}
	for left := h.Size; left > 0; {
		n, err := io.ReadFull(body, w.buffer[:min(int64(size), left)])
		if err != nil {
			return err
		}
		if left == h.Size && isPaged(w.buffer[:n]) {
			size = databaseChunkSize
		}
		for data := range slices.Chunk(w.buffer[:n], size) {
			c, err := w.store(&w.data, data)
			if err != nil {
				return err
			}
			e.Chunks = append(e.Chunks, c)
		}
		left -= int64(n)
	}
	last := len(w.entries) - 1
	if last >= 0 && w.entries[last].Name == e.Name {
		w.entries = w.entries[:last]
	}
	w.entries = append(w.entries, e)
	return w.ctx.Err()
}

func isPaged(start []byte) bool { return backup.IsSQLite(bytes.NewReader(start)) }

// store puts a chunk into a pack, unless the place has it.
func (w *Writer) store(p *openPack, data []byte) (chunk, error) {
	sum := bundle.NameOf(data)
	c, isKnown := w.known[sum]
	if isKnown {
		return c, w.ctx.Err()
	}
	if p.name == "" {
		p.name = fmt.Sprintf(packFormat+"%.8s", w.version.Number, w.version.Time.Unix(), rand.Text())
	}
	c = chunk{Sum: sum, Pack: p.name, Offset: len(p.bytes)}
	p.bytes = w.encoder.EncodeAll(data, p.bytes)
	c.Length = len(p.bytes) - c.Offset
	w.known[sum] = c
	if len(p.bytes) < packSize {
		return c, nil
	}
	if w.place.CheckRoom(w.ctx).IsNearlyFull { // the last room is for small copies, such as the WAL of a database
		w.hasFailed = true
		return c, copies.NewFullError(w.place.Name)
	}
	return c, w.send(p)
}

func (w *Writer) send(p *openPack) error {
	if p.name == "" {
		return nil
	}
	err := w.place.PutBytes(w.ctx, w.version.Folder()+p.name+packSuffix, p.bytes)
	if err != nil {
		w.hasFailed = true
		return err
	}
	if p == &w.index {
		_ = errors.Join(os.MkdirAll(w.spool, 0o700), os.WriteFile(filepath.Join(w.spool, p.name), p.bytes, 0o600)) // or it is fetched
	}
	w.sizes[p.name] = len(p.bytes)
	p.name, p.bytes = "", p.bytes[:0]
	return nil
}

// HasFailed reports whether the place has refused a pack.
func (w *Writer) HasFailed() bool { return w.hasFailed }

// Commit stores the version, after all that it needs.
func (w *Writer) Commit(paths []backup.Path, missing []string, isPartial bool) error {
	index, err := w.storeIndex()
	if err != nil {
		return err
	}
	err = errors.Join(w.send(&w.data), w.send(&w.index))
	if err != nil {
		return err
	}
	r := root{Paths: paths, Missing: missing, Index: index, Packs: make(map[string]int)}
	for _, e := range append(w.entries, Entry{Chunks: index}) {
		for _, c := range e.Chunks {
			r.Packs[c.Pack] = w.sizes[c.Pack]
		}
	}
	text, err := json.Marshal(r)
	if err != nil {
		return err
	}
	w.version.IsPartial = isPartial
	err = w.place.PutBytes(w.ctx, w.version.Object(), w.encoder.EncodeAll(text, nil))
	if err != nil {
		return err
	}
	spooled, _ := os.ReadDir(w.spool) // there may be none
	for _, file := range spooled {
		if r.Packs[file.Name()] == 0 {
			_ = os.Remove(filepath.Join(w.spool, file.Name())) // or the next run does it
		}
	}
	return nil
}

func (w *Writer) storeIndex() (index []chunk, _ error) {
	var lines bytes.Buffer
	for i, e := range w.entries {
		err := json.NewEncoder(&lines).Encode(e.mapNames(quoteName))
		if err != nil {
			return nil, err
		}
		isCut := crc32.ChecksumIEEE([]byte(e.Name))%entriesPerChunk == 0
		if !isCut && i < len(w.entries)-1 {
			continue
		}
		c, err := w.store(&w.index, lines.Bytes())
		if err != nil {
			return nil, err
		}
		index = append(index, c)
		lines.Reset()
	}
	return index, nil
}
