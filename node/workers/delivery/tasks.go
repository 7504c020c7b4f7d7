package delivery

import (
	"cmp"
	"context"
	"slices"

	"meshnode/node/portable/bundle"
	"meshnode/node/workers/appdata"
	"meshnode/store/spec"
)

// UnpackSources unpacks a bundle (packed files) uploaded by an operator, and returns the bundle's root.
func (d *Delivery) UnpackSources(ctx context.Context, name bundle.Name, to bundle.Target) (bundle.Root, error) {
	root, err := (&download{delivery: d, dir: to.Dir}).fetchBundle(ctx, name) // some chunks may be on a peer
	if err == nil {
		err = d.collector.makeRoom(to.Dir, root.Bytes)
	}
	if err != nil {
		return root, err
	}
	return root, d.chunks.Unpack(ctx, name, to)
}

// PackFolder packs a local folder into a bundle, as if an operator had uploaded it.
func (d *Delivery) PackFolder(ctx context.Context, from bundle.Source) (bundle.Result, error) {
	from, err := d.withLocalStore(from)
	if err != nil {
		return bundle.Result{}, err
	}
	return bundle.Pack(ctx, from)
}

// CopyNode makes a bundle of the upload built.Sources and the Node.js in the bundle deployed.
func (d *Delivery) CopyNode(ctx context.Context, deployed string, built bundle.Built) (bundle.Result, error) {
	to, err := d.withLocalStore(bundle.Source{Built: built})
	upload, uploadErr := bundle.ParseName(built.Sources)
	donor, donorErr := bundle.ParseName(deployed)
	if err := cmp.Or(err, uploadErr, donorErr); err != nil {
		return bundle.Result{}, err
	}
	if _, err := (&download{delivery: d, dir: d.opts.Folder, packedOnly: true}).fetchBundle(ctx, donor); err != nil {
		return bundle.Result{}, err
	}
	return d.chunks.CopyNode(ctx, upload, donor, to)
}

func (d *Delivery) withLocalStore(from bundle.Source) (bundle.Source, error) {
	codec, err := bundle.NewCodec(1) // leave the other CPU cores to the workers
	from.Missing = func(_ context.Context, names []bundle.Name) ([]bundle.Name, error) {
		return d.chunks.Missing(names), nil
	}
	from.Store = func(_ context.Context, chunks []bundle.Chunk) error {
		var frames []byte
		for _, chunk := range chunks {
			if len(d.chunks.Missing([]bundle.Name{chunk.Name})) > 0 {
				frames = bundle.AppendFrame(frames, codec.Pack(chunk))
			}
		}
		return d.storeChunks(frames)
	}
	return from, err
}

// HasRoom reports whether the free space on dir's disk covers the reserve for logs and the configuration.
func HasRoom(dir string) bool { return appdata.CheckDiskSpace(dir, 0) == nil }

// HasBundle reports whether all chunks of a bundle are on this server.
func (d *Delivery) HasBundle(text string) bool {
	name, err := bundle.ParseName(text)
	if err != nil {
		return false
	}
	_, index, err := d.chunks.Open(name)
	return err == nil && len(d.chunks.Missing(index.Names())) == 0
}

// HasFile reports whether a bundle is known to contain a file or folder.
func (d *Delivery) HasFile(ctx context.Context, b spec.Bundle, path string) bool {
	name, err := bundle.ParseName(b.Name)
	if err != nil {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, d.opts.Cluster.PeerTimeout())
	defer cancel()
	_, index, _ := ChunkReader{d}.Open(ctx, name)
	return slices.ContainsFunc(index.Files, func(file bundle.File) bool { return file.Path == path })
}
