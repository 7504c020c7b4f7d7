package assets

import (
	"cmp"
	"context"
	"errors"
	"io"
	"iter"
	"slices"

	"meshnode/node/bundle"
)

// Chunks gives access to bundles.
type Chunks interface {
	// Open returns the root and the index of a bundle, and fetches them if necessary.
	Open(ctx context.Context, name bundle.Name) (bundle.Root, bundle.Index, error)
	// Missing returns the chunks that are not on this server.
	Missing(names []bundle.Name) []bundle.Name
	// Fetch gets chunks from other servers.
	Fetch(ctx context.Context, names []bundle.Name) error
	// Read returns a chunk that is on this server.
	Read(name bundle.Name) ([]byte, error)
}

// span is a part of a bundle's contents, which are all its files one after the other.
type span struct{ offset, size int64 }

func (s span) end() int64 { return s.offset + s.size }

// piece is a chunk with its place in the contents.
type piece struct {
	span
	name bundle.Name
}

// pieces are ordered by their offsets.
type pieces []piece

// holding returns the pieces that hold a span.
func (all pieces) holding(s span) pieces {
	if s.size == 0 {
		return nil
	}
	first, _ := slices.BinarySearchFunc(all, s.offset+1, func(p piece, at int64) int { return cmp.Compare(p.end(), at) })
	last, _ := slices.BinarySearchFunc(all, s.end(), func(p piece, at int64) int { return cmp.Compare(p.offset, at) })
	return all[first:max(first, last)]
}

func (all pieces) names() []bundle.Name {
	seen := make(map[bundle.Name]bool, len(all))
	var names []bundle.Name
	for _, p := range all {
		if !seen[p.name] {
			seen[p.name], names = true, append(names, p.name)
		}
	}
	return names
}

// fetchMissing brings the chunks of pieces to this server.
func fetchMissing(ctx context.Context, chunks Chunks, all pieces) error {
	if missing := chunks.Missing(all.names()); len(missing) > 0 {
		return chunks.Fetch(ctx, missing)
	}
	return nil
}

// contentReader reads pieces as one stream. One goroutine uses it at a time.
type contentReader struct {
	pieces pieces
	read   func(bundle.Name) ([]byte, error)
	last   span
	data   []byte // of last
}

// ReadAt implements io.ReaderAt.
func (r *contentReader) ReadAt(b []byte, offset int64) (n int, err error) {
	for _, p := range r.pieces.holding(span{offset, int64(len(b))}) {
		if p.span != r.last {
			data, err := r.read(p.name)
			if err != nil {
				return n, err
			}
			if int64(len(data)) != p.size {
				return n, errors.New("a chunk has another size than its bundle says")
			}
			r.last, r.data = p.span, data
		}
		n += copy(b[n:], r.data[offset+int64(n)-p.offset:])
	}
	if n < len(b) {
		return n, io.EOF
	}
	return n, nil
}

// openBundle is a bundle whose index is here.
type openBundle struct {
	chunks Chunks
	name   bundle.Name
	root   bundle.Root
	index  bundle.Index
	pieces pieces
	read   pieces // of the files that readSmallFile has read
}

func open(ctx context.Context, chunks Chunks, text string) (b *openBundle, err error) {
	b = &openBundle{chunks: chunks}
	if b.name, err = bundle.ParseName(text); err != nil {
		return b, err
	}
	b.root, b.index, err = chunks.Open(ctx, b.name)
	b.pieces = make(pieces, len(b.index.Data))
	var offset int64
	for i, p := range b.index.Data {
		b.pieces[i] = piece{span{offset, int64(p.Size)}, p.Name}
		offset += int64(p.Size)
	}
	return b, err
}

// regularFiles yields the path and the place of each file that is no folder or link.
func (b *openBundle) regularFiles() iter.Seq2[string, span] {
	return func(yield func(string, span) bool) {
		var offset int64
		for _, f := range b.index.Files {
			if !f.Mode.IsRegular() {
				continue
			}
			if !yield(f.Path, span{offset, f.Size}) {
				return
			}
			offset += f.Size
		}
	}
}

// maxSmallFile is the size of the largest manifest of a framework that is read (bytes).
const maxSmallFile = 16 << 20

// readSmallFile returns nil for a file that the bundle lacks.
func (b *openBundle) readSmallFile(ctx context.Context, name string) ([]byte, error) {
	for file, at := range b.regularFiles() {
		if file != name || at.size > maxSmallFile {
			continue
		}
		b.read = append(b.read, b.pieces.holding(at)...)
		if err := fetchMissing(ctx, b.chunks, b.pieces.holding(at)); err != nil {
			return nil, err
		}
		return io.ReadAll(io.NewSectionReader(&contentReader{pieces: b.pieces, read: b.chunks.Read}, at.offset, at.size))
	}
	return nil, nil
}
