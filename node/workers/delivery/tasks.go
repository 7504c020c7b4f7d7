package delivery

import (
	"cmp"
	"context"
	"slices"

	"meshnode/node/bundle"
	"meshnode/node/supervisor"
	"meshnode/store/spec"
)

// HoldRelease returns the release whose files an app uses here, and keeps its folder until release is called. ok is false if they are
// not here, or if no worker has linked their shared paths yet.
func (d *Delivery) HoldRelease(app spec.App) (running spec.App, release func(), ok bool) {
	if app.Bundle.IsZero() {
		return app, func() {}, true
	}
	h, holder := d.handOvers, app.Name+"\x00command" // not the app's own name: a command does not decide where its workers are
	releases := []spec.App{app}
	for _, past := range slices.Backward(d.o.Config().History[app.Name]) {
		if !past.App.Bundle.IsZero() {
			releases = append(releases, past.App)
		}
	}
	h.report(h.update(d.folder(app), func(u *usage) error {
		folder, current := cmp.Or(u.Last[app.Name].Folder, d.folder(app)), d.folder(app)
		if len(h.running[app.Name]) == 0 && exists(current) { // a step or a job need not have run on its release
			if u.find(current) == nil && len(app.Bundle.SharedPaths) == 0 {
				u.Folders = append(u.Folders, d.Files(app))
				h.report(h.save(u))
			}
			if u.find(current) != nil {
				folder = current
			}
		}
		i := slices.IndexFunc(releases, func(a spec.App) bool { return d.folder(a) == folder })
		if ok = i >= 0 && u.find(folder) != nil && exists(folder); ok {
			running = releases[i]
			h.running[holder] = append(h.running[holder], d.Files(running))
		}
		return nil
	}))
	return running, func() {
		h.report(h.update(d.folder(running), func(u *usage) error {
			i := slices.IndexFunc(h.running[holder], func(f supervisor.Files) bool { return f.Folder == d.folder(running) })
			if h.running[holder] = slices.Delete(h.running[holder], i, i+1); len(h.running[holder]) == 0 {
				delete(h.running, holder)
			}
			return h.collectReplaced(u)
		}))
	}, ok
}

// UnpackSources makes a folder of a bundle that an operator has sent, and returns its root.
func (d *Delivery) UnpackSources(ctx context.Context, name bundle.Name, to bundle.Target) (bundle.Root, error) {
	root, err := (&parcel{d: d, dir: to.Dir}).fetch(ctx, name) // some of it may have gone to another server
	if err == nil {
		err = d.collector.makeRoom(to.Dir, root.Bytes)
	}
	if err != nil {
		return root, err
	}
	return root, d.depot.Unpack(ctx, name, to)
}

// PackFolder makes a bundle of a folder on this server, as if an operator had sent it.
func (d *Delivery) PackFolder(ctx context.Context, from bundle.Source) (bundle.Result, error) {
	codec, err := bundle.NewCodec(1) // the other processors are left to those who serve
	if err != nil {
		return bundle.Result{}, err
	}
	from.Missing = func(_ context.Context, names []bundle.Name) ([]bundle.Name, error) {
		return d.depot.Missing(names), nil
	}
	from.Keep = func(_ context.Context, chunks []bundle.Chunk) error {
		var frames []byte
		for _, chunk := range chunks {
			if len(d.depot.Missing([]bundle.Name{chunk.Name})) > 0 {
				frames = bundle.AppendFrame(frames, codec.Pack(chunk))
			}
		}
		return d.keep(frames)
	}
	return bundle.Pack(ctx, from)
}

// HasRoom reports whether the disk of a folder has more than the reserve for logs and the configuration.
func HasRoom(dir string) bool { return roomFor(dir, 0) == nil }

// HasBundle reports whether all chunks of a bundle are on this server.
func (d *Delivery) HasBundle(text string) bool {
	name, err := bundle.ParseName(text)
	if err != nil {
		return false
	}
	_, index, err := d.depot.Open(name)
	return err == nil && len(d.depot.Missing(index.Names())) == 0
}
