package files

import (
	"errors"
	"io/fs"
	"net/http"
	"net/url"
	"path"
	"strings"
	"time"
)

func (f file) serveContent(w http.ResponseWriter, r *http.Request) {
	if f.isIndex && !strings.HasSuffix(r.URL.Path, "/") { // relative links need the trailing slash
		location := url.URL{Path: path.Base(r.URL.Path) + "/", RawQuery: r.URL.RawQuery}
		w.Header().Set("Location", "./"+location.String())
		w.WriteHeader(http.StatusMovedPermanently)
		return
	}
	f.content.setHeaders(w.Header(), f.name)
	now, modified := time.Now(), f.Modified
	if modified.After(now) { // clients would miss changes until that future time (RFC 9110, 8.8.2.1)
		modified = now
	}
	normalizeConditions(r.Header, now)
	normalizeRange(r, f.Size)
	http.ServeContent(w, r, f.name, modified, f)
}

func serveError(w http.ResponseWriter, r *http.Request, err error) {
	if errors.Is(err, fs.ErrPermission) {
		http.Error(w, "this file cannot be read", http.StatusForbidden)
		return
	}
	http.NotFound(w, r)
}
