package assets

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/url"
	"slices"
	"time"

	"meshnode/node/bundle"
	"meshnode/node/dataplane/files"
)

const (
	// maxWait is how long a request waits for a manifest, and again for the chunks of its file.
	maxWait = 3 * time.Second
	// maxWaiting is how many requests may wait for either on this server.
	maxWaiting = 1024
)

var errTooManyWaiting = errors.New("too many requests wait for assets")

// table is what the requests of a site read. It does not change.
type table struct {
	serving, former []*manifest // newest first; those that are loaded
	unloaded        int         // serving releases that are not, or whose files are no longer public
	bundles         []string    // of all serving releases
	modified        uint64      // see site.modified
	pending         bool        // more is expected in a moment
	replaced        chan struct{}
}

// isIdle reports whether the app answers every request.
func (t *table) isIdle() bool {
	return t == nil || len(t.serving)+t.unloaded < 2 && len(t.former) == 0 && !t.pending
}

func (t *table) look(path string) (has, sure bool) {
	holders := 0
	for _, m := range t.serving {
		if m.find(path) != nil {
			holders++
		}
	}
	// While a serving release is unknown, it may have other bytes under a name without a hash.
	if holders > 0 {
		has = holders < len(t.serving) || t.unloaded > 0 && isHashed(path)
		return has, has || t.unloaded == 0 || !t.pending || !isWorthWaiting(path)
	}
	isFormer := slices.ContainsFunc(t.former, func(m *manifest) bool { return m.find(path) != nil }) &&
		!slices.ContainsFunc(t.serving, func(m *manifest) bool { return m.isOpaque(path) })
	if isFormer && (len(t.serving) > 0 || isHashed(path)) {
		return true, true
	}
	return false, !t.pending || !isWorthWaiting(path)
}

// isForeign reports whether a request was routed with the folder of a release that does not serve.
func (t *table) isForeign(folder string) bool {
	return folder != "" && !slices.Contains(t.bundles, folder)
}

// lookBeside is look for a path that a release's folder lacks. That release counts as serving: the app need not serve the files of root.
func (t *table) lookBeside(folder, path string) (has, sure bool) {
	if t.isForeign(folder) && slices.ContainsFunc(t.serving, func(m *manifest) bool { return m.find(path) != nil }) {
		return true, true
	}
	return t.look(path)
}

// holds is look for a request that must be answered here, even if all serving releases have its file.
func (t *table) holds(path string) (has, sure bool) {
	m, _ := t.find(path)
	return m != nil, !t.pending
}

func (t *table) find(path string) (*manifest, *assetFile) {
	for _, list := range [...][]*manifest{t.serving, t.former} {
		for _, m := range list {
			if f := m.find(path); f != nil {
				return m, f
			}
		}
	}
	return nil, nil
}

func (k *Keeper) tableOf(app string) *table {
	t, _ := k.tables.Load(app)
	found, _ := t.(*table)
	return found
}

// isBehind reports whether a table has yet to follow a version of its app.
func (k *Keeper) isBehind(t *table, modified uint64) bool {
	select {
	case <-k.stopped:
		return false
	default:
		return t.modified < modified
	}
}

// Look implements files.Assets. It allocates nothing for a site that has one release, or for a path without an ending.
func (k *Keeper) Look(app, folder string, path []byte) bool {
	if bytes.IndexByte(path, '.') < 0 {
		return false
	}
	t := k.tableOf(app)
	if t == nil {
		return false
	}
	isBehind := k.isBehind(t, k.o.Modified(app))
	if t.isIdle() && !isBehind && !t.isForeign(folder) {
		return false
	}
	decoded, err := url.PathUnescape(string(path))
	has, sure := t.lookBeside(folder, decoded)
	return err == nil && (has || !sure || isBehind && isWorthWaiting(decoded))
}

// Find implements files.Assets. It fetches the file's chunks, so that the app can still be asked if they do not arrive.
func (k *Keeper) Find(app, folder, path string) bool {
	decoded, err := url.PathUnescape(path)
	if err != nil {
		return false
	}
	t, err := k.awaitTable(app, decoded, func(t *table, path string) (has, sure bool) { return t.lookBeside(folder, path) })
	if err != nil {
		return false
	}
	m, f := t.find(decoded)
	return k.fetchForRequest(context.Background(), k.o.Chunks.Missing(m.pieces.holding(f.span).names())) == nil
}

// awaitTable returns the first table in which look has a file. It fails with fs.ErrNotExist if look is sure that there is none.
func (k *Keeper) awaitTable(app, path string, look func(*table, string) (has, sure bool)) (*table, error) {
	var limit <-chan time.Time
	modified := k.o.Modified(app) // once, so that later changes do not keep the request waiting
	stopped := k.stopped
	for t := k.tableOf(app); t != nil; t = k.tableOf(app) {
		switch has, sure := look(t, path); {
		case k.isBehind(t, modified) && (has || isWorthWaiting(path)): // a file that it has may no longer be public
		case has:
			return t, nil
		case sure:
			return nil, fs.ErrNotExist
		}
		if limit == nil {
			if limit = time.After(maxWait); !k.beginWaiting() {
				return nil, errTooManyWaiting
			}
			defer k.waiting.Add(-1)
		}
		select {
		case <-t.replaced:
		case <-stopped:
			stopped = nil // the request may still wait for a manifest
		case <-limit:
			k.counts.failed.Add(1)
			return nil, context.DeadlineExceeded
		}
	}
	return nil, fs.ErrNotExist
}

// beginWaiting counts a request that waits, and reports whether there is room for it.
func (k *Keeper) beginWaiting() bool {
	if k.waiting.Add(1) <= maxWaiting {
		return true
	}
	k.waiting.Add(-1)
	k.counts.failed.Add(1)
	return false
}

// Open implements files.Assets. The table may have changed since Find, and the app can no longer be asked, so every name waits.
func (k *Keeper) Open(ctx context.Context, app, path string) (files.Asset, error) {
	t, err := k.awaitTable(app, path, (*table).holds)
	if err != nil {
		return files.Asset{}, err
	}
	m, f := t.find(path)
	needed := m.pieces.holding(f.span)
	read := func(name bundle.Name) ([]byte, error) {
		data, err := k.o.Chunks.Read(name)
		if err != nil && k.fetchForRequest(ctx, []bundle.Name{name}) == nil { // the disk had damaged it
			return k.o.Chunks.Read(name)
		}
		return data, err
	}
	k.counts.served.Add(1)
	asset := files.Asset{Content: io.NewSectionReader(&contentReader{pieces: needed, read: read}, f.offset, f.size),
		Tag: fmt.Sprintf("%x-%x", m.bundle[:8], f.offset)}
	switch { // never "public": a shared cache must not keep what a password guards
	case !f.immutable:
	case slices.Contains(t.serving, m): // the app will soon send it with its own headers, such as those for CORS
		asset.Caching = "max-age=60"
	default:
		asset.Caching = "max-age=31536000, immutable"
	}
	return asset, nil
}

func (k *Keeper) fetchForRequest(ctx context.Context, names []bundle.Name) error {
	if len(names) == 0 {
		return nil
	}
	if !k.beginWaiting() {
		return errTooManyWaiting
	}
	defer k.waiting.Add(-1)
	ctx, cancel := context.WithTimeout(ctx, maxWait)
	defer cancel()
	err := k.o.Chunks.Fetch(ctx, names)
	if err != nil {
		k.counts.failed.Add(1)
	}
	return err
}
