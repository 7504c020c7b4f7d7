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

	"meshnode/node/secrets/secretfile"
)

// Assets are the hashed files of sites' other releases.
type Assets interface {
	// Look reports whether an app's asset may have to answer for a path, as it stands in a request. It does not wait.
	// folder is the bundle whose root lacks the path, or empty.
	Look(app, folder string, path []byte) bool
	// Idle returns a flag that is true while an app has only one release. A site without a root need not call Look then.
	Idle(app string) *atomic.Bool
	// Find reports whether one must answer, and can. It waits within a limit.
	Find(app, folder, path string) bool
	// Open opens an asset by its decoded path. It fails with fs.ErrNotExist if there is none.
	Open(ctx context.Context, app, path string) (Asset, error)
}

// Asset is an open file of a release.
type Asset struct {
	Content *io.SectionReader
	Tag     string // without quotation marks
	Caching string // its Cache-Control; may be empty
}

// IsPageCode reports whether a name is that of a script, a style or a font. A page breaks if it gets HTML in their place.
func IsPageCode(name string) bool {
	switch strings.ToLower(path.Ext(name)) {
	case ".js", ".mjs", ".cjs", ".wasm", ".css", ".woff", ".woff2", ".ttf", ".otf", ".eot":
		return true
	}
	return false
}

// asksForPageCode reports whether a request is for a script, a style or a font, by its name or by what the browser says.
func asksForPageCode(r *http.Request) bool {
	switch r.Header.Get("Sec-Fetch-Dest") {
	case "script", "style", "font", "worker", "sharedworker", "serviceworker":
		return true
	}
	return IsPageCode(r.URL.Path)
}

func acceptsHTML(r *http.Request) bool {
	return strings.Contains(strings.ToLower(strings.Join(r.Header.Values("Accept"), ",")), "text/html")
}

// openAsset refuses the files with secrets that root refuses.
func openAsset(ctx context.Context, s Source, name string) (Asset, error) {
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
	asset, err := openAsset(r.Context(), s, r.URL.Path)
	if err != nil {
		w.Header().Set("Cache-Control", "no-store")
		if errors.Is(err, fs.ErrNotExist) {
			http.NotFound(w, r)
			return
		}
		http.Error(w, "this file is not on this server, and no other one has sent it", http.StatusServiceUnavailable)
		return
	}
	w.Header().Set("Etag", `"`+asset.Tag+`"`)
	w.Header().Set("Content-Type", TypeOf(r.URL.Path))
	if asset.Caching != "" {
		w.Header().Set("Cache-Control", asset.Caching)
	}
	normalizeConditions(r.Header, time.Now())
	normalizeRange(r, asset.Content.Size())
	http.ServeContent(w, r, "", time.Time{}, asset.Content)
}
