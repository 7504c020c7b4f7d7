package delivery

import (
	"context"
	"slices"

	"meshnode/node/portable/api"
	"meshnode/node/portable/bundle"
	"meshnode/store/spec"
)

// Export emits the chunks of bundles (packed releases) for a snapshot, each chunk only once.
type Export struct {
	delivery *Delivery
	seen     map[bundle.Name]bool
}

// NewExport starts an empty export.
func (d *Delivery) NewExport() *Export { return &Export{delivery: d, seen: make(map[bundle.Name]bool)} }

// Add fetches any missing chunks of a bundle, and passes all its chunks to emit as request bodies for api.OpUploadChunks.
func (e *Export) Add(ctx context.Context, b spec.Bundle, emit func([]byte) error) error {
	name, err := bundle.ParseName(b.Name)
	if b.IsZero() || err != nil || e.seen[name] {
		return nil //nolint:nilerr // an app that runs in place has no bundle
	}
	if _, err := (&download{delivery: e.delivery, dir: e.delivery.opts.Folder, packedOnly: true}).fetchBundle(ctx, name); err != nil {
		return err
	}
	root, index, err := e.delivery.chunks.Open(name)
	if err != nil {
		return err
	}
	var body []byte
	for _, chunk := range slices.Concat(index.Names(), root.Index, []bundle.Name{name}) {
		if e.seen[chunk] {
			continue
		}
		packed, err := e.delivery.chunks.GetPacked(chunk)
		if err != nil && e.delivery.fetchChunks(ctx, []bundle.Name{chunk}, nil) == nil { // the local copy is corrupt
			packed, err = e.delivery.chunks.GetPacked(chunk)
		}
		// 64 bytes leave room for the frame header.
		if len(body) > 0 && (err != nil || len(body)+len(packed.Data)+64 > api.MaxBlob) {
			if err := emit(body); err != nil {
				return err
			}
			body = body[:0]
		}
		if err != nil {
			return err
		}
		body, e.seen[chunk] = bundle.AppendFrame(body, packed), true
	}
	return emit(body)
}

// FetchPacked downloads a bundle without unpacking it.
func (d *Delivery) FetchPacked(ctx context.Context, b spec.Bundle) error {
	name, err := bundle.ParseName(b.Name)
	if err == nil {
		_, err = (&download{delivery: d, dir: d.opts.Folder, packedOnly: true}).fetchBundle(ctx, name)
	}
	return err
}
