package files

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// The ETag changes with a file's contents even if its time and size do not, as in builds with fixed times. Pages must be revalidated, and
// the media type depends only on the file's extension.
func TestContentsOfFiles(t *testing.T) {
	dir := t.TempDir()
	modTime := time.Unix(499162500, 0)
	write := func(name, text string) {
		t.Helper()
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := os.Chtimes(path, modTime, modTime); err != nil {
			t.Fatal(err)
		}
	}
	s := Site{Root: dir}
	if err := s.openFolder(nil); err != nil {
		t.Fatal(err)
	}
	get := func(path, tag string) *http.Response {
		r := httptest.NewRequest(http.MethodGet, path, nil)
		if tag != "" {
			r.Header.Set("If-None-Match", tag)
		}
		w := httptest.NewRecorder()
		s.ServeHTTP(w, r)
		return w.Result()
	}
	write("index.html", "<script src=/app-1111.js></script>")
	first := get("/", "")
	tag := first.Header.Get("Etag")
	if first.Header.Get("Cache-Control") != "no-cache" || get("/", tag).StatusCode != http.StatusNotModified {
		t.Errorf("%v, and %d when asked again", first.Header, get("/", tag).StatusCode)
	}
	write("index.html", "<script src=/app-2222.js></script>")
	if again := get("/", tag); again.StatusCode != http.StatusOK || again.Header.Get("Etag") == tag {
		t.Errorf("a new page of the same time and size: %s %v", again.Status, again.Header)
	}
	write("about.html", "<meta charset=iso-8859-1>Gr\374\337e")
	write("app.js", "1")
	write("page.m3u8", "#EXTM3U")
	write("thing.xyz", "<b>text</b>")
	for path, want := range map[string]string{"/about": "text/html", "/": "text/html; charset=utf-8", "/app.js": "text/javascript; charset=utf-8", "/page.m3u8": "application/vnd.apple.mpegurl", "/thing.xyz": "application/octet-stream"} {
		if r := get(path, ""); r.StatusCode != http.StatusOK || r.Header.Get("Content-Type") != want {
			t.Errorf("%s: %s %s, want %s", path, r.Status, r.Header.Get("Content-Type"), want)
		}
	}
	if r := get("/app.js", ""); strings.Contains(r.Header.Get("Cache-Control"), "no-cache") {
		t.Errorf("a script is asked for again each time: %v", r.Header)
	}
}
