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

	"meshnode/node/portable/bundle"
	"meshnode/node/traffic/dataplane/files"
)

const (
	// maxWait is how long a request waits for a manifest, and again for the chunks of its file.
	maxWait            = 3 * time.Second
	maxWaitingRequests = 1024
)

var errTooManyWaiting = errors.New("too many requests wait for assets")

// table is an immutable snapshot of a site's manifests (the asset list of each release), read by requests.
type table struct {
	serving, previous []*manifest   // loaded manifests, newest first
	unloaded          int           // serving releases that are not loaded or no longer public
	bundles           []string      // IDs of the serving releases' file sets
	appVersion        uint64        // Raft index of the app's last change that this table reflects
	pending           bool          // more manifests are expected shortly
	replaced          chan struct{} // closed when this table is superseded
}

// isIdle reports whether all requests can go straight to the app. Of a site without a table, that is not known yet.
func (t *table) isIdle() bool {
	return t != nil &&
		len(t.serving)+t.unloaded < 2 &&
		len(t.previous) == 0 &&
		!t.pending
}

// shouldServe reports whether path is a known asset that some serving release lacks. final is false if the next table may differ.
func (t *table) shouldServe(path string) (has, final bool) {
	holders := 0
	for _, m := range t.serving {
		if m.findFile(path) != nil {
			holders++
		}
	}
	// A serving release that is not loaded may have different content under an unhashed name.
	if holders > 0 {
		has = holders < len(t.serving) || (t.unloaded > 0 && isHashed(path))
		return has, has ||
			t.unloaded == 0 ||
			!t.pending ||
			!isWorthWaiting(path)
	}
	// Old files must not shadow opaque paths: symlinks and persistent data, which manifests do not list.
	inPrevious := slices.ContainsFunc(t.previous, func(m *manifest) bool { return m.findFile(path) != nil }) &&
		!slices.ContainsFunc(t.serving, func(m *manifest) bool { return m.isOpaque(path) })
	if inPrevious && (len(t.serving) > 0 || isHashed(path)) {
		return true, true
	}
	return false, !t.pending || !isWorthWaiting(path)
}

// isStaleFolder reports whether a request was routed to the folder of a release that is not serving. folder is an ID as in t.bundles.
func (t *table) isStaleFolder(folder string) bool {
	return folder != "" && !slices.Contains(t.bundles, folder)
}

// shouldServeMissing is shouldServe for a path not found in a release's static folder. If that folder is stale, files of the serving
// releases are served too, because the app itself may not serve static files.
func (t *table) shouldServeMissing(folder, path string) (has, final bool) {
	if t.isStaleFolder(folder) && slices.ContainsFunc(t.serving, func(m *manifest) bool { return m.findFile(path) != nil }) {
		return true, true
	}
	return t.shouldServe(path)
}

// hasFile replaces shouldServe once a request can no longer go to the app: it also accepts files that all serving releases have.
func (t *table) hasFile(path string) (has, final bool) {
	m, _ := t.findFile(path)
	return m != nil, !t.pending
}

func (t *table) findFile(path string) (*manifest, *assetFile) {
	for _, list := range [...][]*manifest{t.serving, t.previous} {
		for _, m := range list {
			if f := m.findFile(path); f != nil {
				return m, f
			}
		}
	}
	return nil, nil
}

func (mgr *Manager) tableOf(app string) *table {
	t, _ := mgr.tables.Load(app)
	found, _ := t.(*table)
	return found
}

// findTable returns an app's table. For an app without one, it returns an empty table while one may still come, and then nil.
func (mgr *Manager) findTable(app string) *table {
	if t := mgr.tableOf(app); t != nil {
		return t
	}
	if empty := mgr.empty.Load(); mgr.isBehind(empty, mgr.opts.AppVersion(app)) {
		return empty
	}
	return mgr.tableOf(app) // it may have come meanwhile
}

// isBehind reports whether t predates the given version of its app and will still be updated.
func (mgr *Manager) isBehind(t *table, appVersion uint64) bool {
	select {
	case <-mgr.stopped:
		return false
	default:
		return t.appVersion < appVersion
	}
}

// MayServe is the non-blocking check before Find. It does not allocate for a site with one release, or a path without an extension.
func (mgr *Manager) MayServe(app, folder string, path []byte) bool {
	if bytes.IndexByte(path, '.') < 0 {
		return false
	}
	t := mgr.findTable(app)
	if t == nil {
		return false
	}
	isBehind := mgr.isBehind(t, mgr.opts.AppVersion(app))
	if t.isIdle() && !isBehind && !t.isStaleFolder(folder) {
		return false
	}
	decoded, err := url.PathUnescape(string(path))
	has, final := t.shouldServeMissing(folder, decoded)
	return err == nil &&
		(has ||
			!final ||
			(isBehind && isWorthWaiting(decoded)))
}

// Find reports whether to serve path as an asset. It fetches the file's chunks first, so that on failure the app can take the request.
func (mgr *Manager) Find(app, folder, path string) bool {
	decoded, err := url.PathUnescape(path)
	if err != nil {
		return false
	}
	t, err := mgr.awaitTable(app, decoded, func(t *table, path string) (has, final bool) { return t.shouldServeMissing(folder, path) })
	if err != nil {
		return false
	}
	m, f := t.findFile(decoded)
	return mgr.fetchForRequest(context.Background(), mgr.opts.Chunks.Missing(m.refs.findOverlapping(f.span).uniqueNames())) == nil
}

// awaitTable waits for a table in which lookup finds path. It returns fs.ErrNotExist once a miss is final.
func (mgr *Manager) awaitTable(app, path string, lookup func(*table, string) (has, final bool)) (*table, error) {
	var timeout <-chan time.Time
	appVersion := mgr.opts.AppVersion(app) // read once, so that later changes do not prolong the wait
	stopped := mgr.stopped
	for t := mgr.findTable(app); t != nil; t = mgr.findTable(app) {
		switch has, final := lookup(t, path); {
		case mgr.isBehind(t, appVersion) && (has || isWorthWaiting(path)): // wait: the file may no longer be public
		case has:
			return t, nil
		case final:
			return nil, fs.ErrNotExist
		}
		if timeout == nil {
			if timeout = time.After(maxWait); !mgr.tryAddWaiter() {
				return nil, errTooManyWaiting
			}
			defer mgr.waiting.Add(-1)
		}
		select {
		case <-t.replaced:
		case <-stopped:
			stopped = nil // the request may still wait for a manifest
		case <-timeout:
			mgr.counts.failed.Add(1)
			return nil, context.DeadlineExceeded
		}
	}
	return nil, fs.ErrNotExist
}

func (mgr *Manager) tryAddWaiter() bool {
	if mgr.waiting.Add(1) <= maxWaitingRequests {
		return true
	}
	mgr.waiting.Add(-1)
	mgr.counts.failed.Add(1)
	return false
}

// Open implements files.Assets. The table may have changed since Find and there is no fallback to the app, so any path may wait.
func (mgr *Manager) Open(ctx context.Context, app, path string) (files.Asset, error) {
	t, err := mgr.awaitTable(app, path, (*table).hasFile)
	if err != nil {
		return files.Asset{}, err
	}
	m, f := t.findFile(path)
	needed := m.refs.findOverlapping(f.span)
	read := func(name bundle.Name) ([]byte, error) {
		data, err := mgr.opts.Chunks.Read(name)
		if err != nil && mgr.fetchForRequest(ctx, []bundle.Name{name}) == nil { // the local chunk was corrupt
			return mgr.opts.Chunks.Read(name)
		}
		return data, err
	}
	mgr.counts.served.Add(1)
	asset := files.Asset{Content: io.NewSectionReader(&contentReader{refs: needed, read: read}, f.offset, f.size),
		ETag: fmt.Sprintf("%x-%x", m.bundle[:8], f.offset)}
	switch { // never "public": shared caches must not store password-protected files
	case !f.immutable:
	case slices.Contains(t.serving, m): // the app will soon serve the file with its own headers, such as CORS
		asset.CacheControl = "max-age=60"
	default:
		asset.CacheControl = "max-age=31536000, immutable"
	}
	return asset, nil
}

func (mgr *Manager) fetchForRequest(ctx context.Context, names []bundle.Name) error {
	if len(names) == 0 {
		return nil
	}
	if !mgr.tryAddWaiter() {
		return errTooManyWaiting
	}
	defer mgr.waiting.Add(-1)
	ctx, cancel := context.WithTimeout(ctx, maxWait)
	defer cancel()
	err := mgr.opts.Chunks.Fetch(ctx, names)
	if err != nil {
		mgr.counts.failed.Add(1)
	}
	return err
}
