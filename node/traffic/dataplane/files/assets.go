package files

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"net/http"
	"path"
	"strings"
	"sync/atomic"
	"time"

	"meshnode/node/portable/secrets/secretfile"
)

// Assets provides the content-hashed files of a site's other releases, which pages still open in browsers may request.
type Assets interface {
	// MayServe reports without blocking whether an asset may match the URL-encoded path. bundle, if set, names a release without that file.
	MayServe(app, bundle string, path []byte) bool
	// SingleRelease returns a flag that is true while an app has only one release. A site without a root folder can then skip MayServe.
	SingleRelease(app string) *atomic.Bool
	// Find reports whether an asset should and can be served for path. It may block for a limited time.
	Find(app, bundle, path string) bool
	// ListNeighbours reports whether an asset is one that workers have served, and not the node from a root folder. It then returns the
	// path of the nearest file of each serving release that has any. It may block for a limited time.
	ListNeighbours(app, path string) (neighbours []string, isAppFile bool)
	// IsHashed reports whether a path names a script, style, font or medium that has the same bytes in every release.
	IsHashed(path string) bool
	// Open opens an asset by its decoded path. It fails with fs.ErrNotExist if there is none.
	Open(ctx context.Context, app, path string) (Asset, error)
}

// Asset is an open file of a release.
type Asset struct {
	Content      *io.SectionReader
	ETag         string // unquoted
	CacheControl string // may be empty
}

// IsPageCode reports whether name is a script, stylesheet or font. A page breaks if it receives HTML in their place.
func IsPageCode(name string) bool {
	switch strings.ToLower(path.Ext(name)) {
	case ".js", ".mjs", ".cjs", ".wasm", ".css", ".woff", ".woff2", ".ttf", ".otf", ".eot":
		return true
	}
	return false
}

func isPageCodeRequest(r *http.Request) bool {
	switch r.Header.Get("Sec-Fetch-Dest") {
	case "script", "style", "font", "worker", "sharedworker", "serviceworker":
		return true
	}
	return IsPageCode(r.URL.Path)
}

func acceptsHTML(r *http.Request) bool {
	return strings.Contains(strings.ToLower(strings.Join(r.Header.Values("Accept"), ",")), "text/html")
}

// openPublicAsset reports an asset that contains secrets as missing. Files above the size limit are not scanned.
func openPublicAsset(ctx context.Context, s Source, name string) (Asset, error) {
	asset, err := s.Assets.Open(ctx, s.App, name)
	if err != nil || asset.Content.Size() > secretfile.SizeLimit(name) {
		return asset, err
	}
	text, err := io.ReadAll(io.NewSectionReader(asset.Content, 0, asset.Content.Size()))
	if err == nil && secretfile.IsPrivate(name, text) {
		err = fs.ErrNotExist
	}
	return asset, err
}

func serveAsset(w http.ResponseWriter, r *http.Request, s Source) {
	asset, err := openPublicAsset(r.Context(), s, r.URL.Path)
	if err != nil {
		w.Header().Set("Cache-Control", "no-store")
		if errors.Is(err, fs.ErrNotExist) {
			http.NotFound(w, r)
			return
		}
		http.Error(w, "this file is not on this server, and no other one has sent it", http.StatusServiceUnavailable)
		return
	}
	w.Header().Set("Etag", `"`+asset.ETag+`"`)
	w.Header().Set("Content-Type", ContentType(r.URL.Path))
	if asset.CacheControl != "" {
		w.Header().Set("Cache-Control", asset.CacheControl)
	}
	normalizeConditions(r.Header, time.Now())
	normalizeRange(r, asset.Content.Size())
	http.ServeContent(w, r, "", time.Time{}, asset.Content)
}
