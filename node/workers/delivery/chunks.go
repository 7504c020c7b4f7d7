package delivery

import (
	"context"
	"errors"

	"meshnode/node/bundle"
)

// ChunkReader reads bundles without unpacking them. It fetches from other servers what this one lacks.
type ChunkReader struct{ d *Delivery }

// NewChunkReader returns the reader of a delivery's bundles.
func (d *Delivery) NewChunkReader() ChunkReader { return ChunkReader{d} }

// Open returns the root and the index of a bundle. The caller must not change the index.
func (r ChunkReader) Open(ctx context.Context, name bundle.Name) (bundle.Root, bundle.Index, error) {
	for {
		root, index, err := r.d.depot.Open(name)
		missing, lacks := errors.AsType[*bundle.MissingError](err)
		if !lacks {
			return root, index, err
		}
		if err := r.d.get(ctx, missing.Names, nil); err != nil {
			return root, index, err
		}
	}
}

// Missing returns the chunks that are not on this server.
func (r ChunkReader) Missing(names []bundle.Name) []bundle.Name { return r.d.depot.Missing(names) }

// Fetch brings chunks to this server, unless that would use up the disk's reserve.
func (r ChunkReader) Fetch(ctx context.Context, names []bundle.Name) error {
	if err := roomFor(r.d.o.Folder, 0); err != nil {
		return err
	}
	return r.d.get(ctx, names, nil)
}

// Read returns the bytes of a chunk that is on this server. A damaged one is removed.
func (r ChunkReader) Read(name bundle.Name) ([]byte, error) { return r.d.depot.Get(name) }
