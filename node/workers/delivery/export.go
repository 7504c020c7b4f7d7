package delivery

import (
	"context"
	"fmt"
	"io"
	"maps"
	"path/filepath"
	"slices"

	"meshnode/node/api"
	"meshnode/node/bundle"
	"meshnode/node/bundle/backup"
	"meshnode/store/spec"
)

// Export hands out the chunks of releases for a snapshot, each chunk once.
type Export struct {
	d    *Delivery
	seen map[bundle.Name]bool
}

// NewExport begins one.
func (d *Delivery) NewExport() *Export { return &Export{d: d, seen: make(map[bundle.Name]bool)} }

// Add fetches what this server lacks of a bundle, and passes its chunks to emit, as bodies for api.OpKeepChunks.
func (e *Export) Add(ctx context.Context, b spec.Bundle, emit func([]byte) error) error {
	name, err := bundle.ParseName(b.Name)
	if b.IsZero() || err != nil || e.seen[name] {
		return nil //nolint:nilerr // an app that runs in place has no bundle
	}
	if _, err := (&parcel{d: e.d, dir: e.d.o.Folder, packed: true}).fetch(ctx, name); err != nil {
		return err
	}
	root, index, err := e.d.depot.Open(name)
	if err != nil {
		return err
	}
	var body []byte
	for _, chunk := range slices.Concat(index.Names(), root.Index, []bundle.Name{name}) {
		if e.seen[chunk] {
			continue
		}
		packed, err := e.d.depot.Packed(chunk)
		if err != nil && e.d.get(ctx, []bundle.Name{chunk}, nil) == nil { // this disk has damaged it
			packed, err = e.d.depot.Packed(chunk)
		}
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

// AddShared adds this server's shared folders of the deployed apps to a snapshot.
func (d *Delivery) AddShared(w *backup.Writer) error {
	paths, folders := make(map[string][]string), make(map[string]string) // by shared folder
	for _, app := range d.deployedIn(d.o.Config()) {
		if dir := d.shared(app); !app.Bundle.IsZero() {
			paths[dir], folders[dir] = append(paths[dir], app.Bundle.SharedPaths...), d.folder(app)
		}
	}
	for _, dir := range slices.Sorted(maps.Keys(paths)) {
		if err := d.handOvers.update(folders[dir], d.handOvers.collectReplaced); err != nil {
			return err
		}
		for _, path := range d.findUnmounted(filepath.Base(dir), paths[dir]) {
			w.AddMissing(fmt.Sprintf("%s on %s: its disk is not mounted; if you have moved the files off that disk, remove %s",
				filepath.Join(dir, path), d.o.Cluster.Node, d.disksFile(filepath.Base(dir))))
		}
		tree := backup.Tree{Dir: dir, Paths: paths[dir], IsSeeded: d.readShared(filepath.Base(dir)).isSeeded}
		if err := w.AddTree(tree, backup.SharedName(d.o.Cluster.Node, filepath.Base(dir))); err != nil {
			return err
		}
	}
	return nil
}

// RestoreShared unpacks shared folders from a snapshot.
func (d *Delivery) RestoreShared(from io.Reader) (backup.Result, error) {
	if !d.restoring.TryLock() {
		return backup.Result{}, api.Errorf(api.CodeConflict, "wait for its end", "another restore is under way")
	}
	defer d.restoring.Unlock()
	return backup.Extract(from, filepath.Join(d.o.Folder, sharedFolder), func(project string) backup.SeedTest {
		return d.readShared(project).isSeeded
	}, d.mapRestoredOwner)
}
