package delivery

import (
	"context"
	"errors"

	"meshnode/node/portable/bundle"
	"meshnode/node/workers/appdata"
)

// ChunkReader reads bundles (the packed files of releases) without unpacking them, fetching missing chunks from peers.
type ChunkReader struct{ delivery *Delivery }

// NewChunkReader returns a reader for d's chunk store.
func (d *Delivery) NewChunkReader() ChunkReader { return ChunkReader{d} }

// Open returns the root and the index of a bundle. The caller must not change the index.
func (r ChunkReader) Open(ctx context.Context, name bundle.Name) (bundle.Root, bundle.Index, error) {
	for {
		root, index, err := r.delivery.chunks.Open(name)
		missing, lacks := errors.AsType[*bundle.MissingError](err)
		if !lacks {
			return root, index, err
		}
		if err := r.delivery.fetchChunks(ctx, missing.Names, nil); err != nil {
			return root, index, err
		}
	}
}

// Missing returns the chunks that are not on this server.
func (r ChunkReader) Missing(names []bundle.Name) []bundle.Name {
	return r.delivery.chunks.Missing(names)
}

// Fetch downloads chunks from peers. It fails if free disk space is below the reserve.
func (r ChunkReader) Fetch(ctx context.Context, names []bundle.Name) error {
	if err := appdata.CheckDiskSpace(r.delivery.opts.Folder, 0); err != nil {
		return err
	}
	return r.delivery.fetchChunks(ctx, names, nil)
}

// Read returns the bytes of a chunk that is on this server. A damaged one is removed.
func (r ChunkReader) Read(name bundle.Name) ([]byte, error) { return r.delivery.chunks.Get(name) }
