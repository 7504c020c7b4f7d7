package packs

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/klauspost/compress/zstd"

	"meshnode/node/copies"
	"meshnode/node/portable/bundle"
	"meshnode/node/portable/bundle/backup"
)

// Reader reads one version. It needs Close.
type Reader struct {
	Paths   []backup.Path
	Entries []Entry
	Missing []string // what could not be read when it was made

	place   copies.Place
	version Version
	root    root
	spool   string // has the packs that were fetched
	decoder *zstd.Decoder
}

// Open reads the list of a version's files. spool is a folder for packs, and may have some from an earlier run.
func Open(ctx context.Context, place copies.Place, v Version, spool string) (*Reader, error) {
	decoder, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1))
	if err != nil {
		return nil, err
	}
	r := &Reader{place: place, version: v, spool: spool, decoder: decoder}
	err = r.readIndex(ctx)
	if err != nil {
		r.Close()
		return nil, fmt.Errorf("read %s on %s: %w", v.Object(), place.Name, err)
	}
	return r, nil
}

// Close leaves the spool to the caller.
func (r *Reader) Close() { r.decoder.Close() }

func readRoot(ctx context.Context, place copies.Place, v Version) (r root, _ error) {
	var packed bytes.Buffer
	err := place.Get(ctx, v.Object(), &packed)
	if err != nil {
		return r, err
	}
	plain, err := zstd.NewReader(&packed, zstd.WithDecoderConcurrency(1))
	if err != nil {
		return r, err
	}
	defer plain.Close()
	err = json.NewDecoder(plain).Decode(&r)
	return r, err
}

func (r *Reader) readIndex(ctx context.Context) (err error) {
	r.root, err = readRoot(ctx, r.place, r.version)
	if err != nil {
		return err
	}
	r.Paths, r.Missing = r.root.Paths, r.root.Missing
	for _, c := range r.root.Index {
		lines, err := r.readChunk(ctx, c)
		if err != nil {
			return err
		}
		for line := range bytes.Lines(lines) {
			var e Entry
			err = json.Unmarshal(line, &e)
			if err != nil {
				return err
			}
			r.Entries = append(r.Entries, e.mapNames(unquoteName))
		}
	}
	return nil
}

func (r *Reader) locate(pack string) string { return filepath.Join(r.spool, filepath.Base(pack)) }

// openPack fetches a pack whole, because an encrypted object cannot be read in part.
func (r *Reader) openPack(ctx context.Context, pack string) (*os.File, error) {
	file, err := os.Open(r.locate(pack))
	if err == nil {
		return file, nil
	}
	var data bytes.Buffer
	err = r.place.Get(ctx, r.version.Folder()+pack+packSuffix, &data)
	if err != nil {
		return nil, err
	}
	err = errors.Join(os.MkdirAll(r.spool, 0o700), os.WriteFile(r.locate(pack), data.Bytes(), 0o600))
	if err != nil {
		return nil, errors.Join(err, os.Remove(r.locate(pack)))
	}
	return os.Open(r.locate(pack))
}

// ErrDamaged means that a pack does not have what a version expects.
var ErrDamaged = errors.New("a pack is damaged")

func (r *Reader) readChunk(ctx context.Context, c chunk) ([]byte, error) {
	file, err := r.openPack(ctx, c.Pack)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	packed := make([]byte, c.Length)
	_, readErr := file.ReadAt(packed, int64(c.Offset))
	data, err := r.decoder.DecodeAll(packed, nil)
	if readErr != nil || err != nil || bundle.NameOf(data) != c.Sum {
		_ = os.Remove(file.Name()) // perhaps only the spool's copy is damaged
		return nil, fmt.Errorf("%w: %s", ErrDamaged, c.Pack)
	}
	return data, nil
}

// Write adds entries to an archive. Folders come first, and then the files in the order of their packs, so the spool stays small.
func (r *Reader) Write(ctx context.Context, entries []Entry, w *backup.Writer) error {
	entries = slices.Clone(entries)
	slices.SortStableFunc(entries, func(a, b Entry) int { return cmp.Compare(a.findFirstPack(), b.findFirstPack()) })
	uses := make(map[string]int)
	for _, e := range entries {
		for _, c := range e.Chunks {
			uses[c.Pack]++
		}
	}
	for _, e := range entries {
		err := w.Add(e.Header(), &content{ctx: ctx, reader: r, chunks: e.Chunks, uses: uses})
		if err != nil {
			return fmt.Errorf("%s on %s: %w", e.Name, r.place.Name, err)
		}
	}
	return nil
}

func (e Entry) findFirstPack() string {
	if len(e.Chunks) == 0 {
		return ""
	}
	return e.Chunks[0].Pack
}

// content reads the chunks of one file.
type content struct {
	ctx    context.Context //nolint:containedctx // it lives for one call of Write
	reader *Reader
	chunks []chunk
	uses   map[string]int // that each pack still has
	unread []byte
}

func (c *content) Read(b []byte) (_ int, err error) {
	if len(c.unread) == 0 && len(c.chunks) == 0 {
		return 0, io.EOF
	}
	if len(c.unread) == 0 {
		next := c.chunks[0]
		c.unread, err = c.reader.readChunk(c.ctx, next)
		c.chunks = c.chunks[1:]
		c.uses[next.Pack]--
		if c.uses[next.Pack] == 0 {
			_ = os.Remove(c.reader.locate(next.Pack)) // or it goes with the spool
		}
	}
	n := copy(b, c.unread)
	c.unread = c.unread[n:]
	return n, err
}
