package assets

import (
	"cmp"
	"context"
	"errors"
	"io"
	"iter"
	"maps"
	"slices"

	"meshnode/node/portable/bundle"
)

// Chunks gives access to bundles. A bundle holds a release's files, concatenated and split into content-addressed chunks.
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

// span is a byte range in a bundle's concatenated files.
type span struct{ offset, size int64 }

func (s span) end() int64 { return s.offset + s.size }

type chunkRef struct {
	span
	name bundle.Name
}

// chunkRefs lists chunks and their byte ranges, sorted by offset.
type chunkRefs []chunkRef

func (refs chunkRefs) findOverlapping(s span) chunkRefs {
	if s.size == 0 {
		return nil
	}
	first, _ := slices.BinarySearchFunc(refs, s.offset+1, func(c chunkRef, at int64) int { return cmp.Compare(c.end(), at) })
	last, _ := slices.BinarySearchFunc(refs, s.end(), func(c chunkRef, at int64) int { return cmp.Compare(c.offset, at) })
	return refs[first:max(first, last)]
}

func (refs chunkRefs) uniqueNames() []bundle.Name {
	seen := make(map[bundle.Name]bool, len(refs))
	var names []bundle.Name
	for _, c := range refs {
		if !seen[c.name] {
			seen[c.name], names = true, append(names, c.name)
		}
	}
	return names
}

func fetchMissing(ctx context.Context, chunks Chunks, refs chunkRefs) error {
	if missing := chunks.Missing(refs.uniqueNames()); len(missing) > 0 {
		return chunks.Fetch(ctx, missing)
	}
	return nil
}

// contentReader reads chunks as one stream. It is not safe for concurrent use.
type contentReader struct {
	refs   chunkRefs
	read   func(bundle.Name) ([]byte, error)
	cached span
	data   []byte // contents of the cached span
}

// ReadAt implements io.ReaderAt.
func (r *contentReader) ReadAt(b []byte, offset int64) (n int, err error) {
	for _, c := range r.refs.findOverlapping(span{offset, int64(len(b))}) {
		if c.span != r.cached {
			data, err := r.read(c.name)
			if err != nil {
				return n, err
			}
			if int64(len(data)) != c.size {
				return n, errors.New("a chunk has another size than its bundle says")
			}
			r.cached, r.data = c.span, data
		}
		n += copy(b[n:], r.data[offset+int64(n)-c.offset:])
	}
	if n < len(b) {
		return n, io.EOF
	}
	return n, nil
}

type bundleReader struct {
	chunks   Chunks
	name     bundle.Name
	root     bundle.Root
	index    bundle.Index
	refs     chunkRefs
	usedRefs chunkRefs // chunks needed by readSmallFile so far
}

func newBundleReader(ctx context.Context, chunks Chunks, name string) (b *bundleReader, err error) {
	b = &bundleReader{chunks: chunks}
	if b.name, err = bundle.ParseName(name); err != nil {
		return b, err
	}
	b.root, b.index, err = chunks.Open(ctx, b.name)
	b.refs = make(chunkRefs, len(b.index.Data))
	var offset int64
	for i, c := range b.index.Data {
		b.refs[i] = chunkRef{span{offset, int64(c.Size)}, c.Name}
		offset += int64(c.Size)
	}
	return b, err
}

func (b *bundleReader) regularFiles() iter.Seq2[string, span] {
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

const maxSmallFileBytes = 16 << 20

// readSmallFile returns nil if the file is missing or too large.
func (b *bundleReader) readSmallFile(ctx context.Context, name string) ([]byte, error) {
	for file, extent := range b.regularFiles() {
		if file != name || extent.size > maxSmallFileBytes {
			continue
		}
		b.usedRefs = append(b.usedRefs, b.refs.findOverlapping(extent)...)
		if err := fetchMissing(ctx, b.chunks, b.refs.findOverlapping(extent)); err != nil {
			return nil, err
		}
		return io.ReadAll(io.NewSectionReader(&contentReader{refs: b.refs, read: b.chunks.Read}, extent.offset, extent.size))
	}
	return nil, nil
}

// newFileReader returns a function that reads up to limit bytes of a file, and fetches the chunks that this server lacks.
func (b *bundleReader) newFileReader(ctx context.Context) func(name string, limit int64) ([]byte, error) {
	extents, content := maps.Collect(b.regularFiles()), &contentReader{refs: b.refs, read: b.chunks.Read}
	return func(name string, limit int64) ([]byte, error) {
		start := span{extents[name].offset, min(extents[name].size, limit)}
		if err := cmp.Or(ctx.Err(), fetchMissing(ctx, b.chunks, b.refs.findOverlapping(start))); err != nil {
			return nil, err
		}
		return io.ReadAll(io.NewSectionReader(content, start.offset, start.size))
	}
}

// ReadFiles returns up to limit bytes of each wanted file of a bundle, by path.
func ReadFiles(ctx context.Context, chunks Chunks, name string, limit int64, isWanted func(path string) bool) (map[string][]byte, error) {
	b, err := newBundleReader(ctx, chunks, name)
	if err != nil {
		return nil, err
	}
	files, read := make(map[string][]byte), b.newFileReader(ctx)
	for path := range b.regularFiles() {
		if !isWanted(path) {
			continue
		}
		files[path], err = read(path, limit)
		if err != nil {
			return nil, err
		}
	}
	return files, nil
}
