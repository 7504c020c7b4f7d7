package files

import (
	"context"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// fixedAssets serves the assets of the app web from a map of path to contents.
type fixedAssets struct {
	Assets
	files map[string]string
}

func (a fixedAssets) Open(_ context.Context, app, path string) (Asset, error) {
	text, ok := a.files[path]
	switch {
	case path == "/elsewhere.js":
		return Asset{}, context.DeadlineExceeded
	case !ok || app != "web":
		return Asset{}, fs.ErrNotExist
	}
	return Asset{Content: io.NewSectionReader(strings.NewReader(text), 0, int64(len(text))), ETag: "tag", CacheControl: "immutable"}, nil
}

func fetchFrom(s Source, method, path string, h http.Header) *httptest.ResponseRecorder {
	ctx := context.WithValue(context.Background(), sourceKey{}, s)
	w, r := httptest.NewRecorder(), httptest.NewRequestWithContext(ctx, method, path, nil)
	if h != nil {
		r.Header = h.Clone()
	}
	handleRequest(w, r)
	return w
}

func sourceWithAssets(t *testing.T) Source {
	t.Helper()
	root := t.TempDir()
	for name, text := range map[string]string{"now.js": "0123456789", "empty.js": "", "own.pem": "-----BEGIN PRIVATE KEY-----"} {
		if err := os.WriteFile(filepath.Join(root, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return Source{App: "web", Folder: NewFolder(root, nil), Assets: fixedAssets{files: map[string]string{
		"/old.js": "0123456789", "/now.js": "stale", "/own.pem": "harmless", "/old.pem": "-----BEGIN PRIVATE KEY-----"}}}
}

func TestAssetsAnswerForMissingFiles(t *testing.T) {
	s := sourceWithAssets(t)
	for path, want := range map[string]int{"/old.js": 200, "/none.js": 404, "/old.pem": 404, "/elsewhere.js": 503} {
		caching := "no-store"
		if want == http.StatusOK {
			caching = "immutable"
		}
		for _, source := range []Source{s, {App: s.App, Assets: s.Assets}} {
			if w := fetchFrom(source, http.MethodGet, path, nil); w.Code != want || w.Header().Get("Cache-Control") != caching {
				t.Errorf("%s: got %d %v, want %d and %s", path, w.Code, w.Header(), want, caching)
			}
		}
	}
	if got := fetchFrom(s, http.MethodGet, "/now.js", nil).Body.String(); got != "0123456789" {
		t.Errorf("got %q, want the file of the root", got)
	}
	if got := fetchFrom(s, http.MethodGet, "/own.pem", nil).Code; got != http.StatusNotFound {
		t.Errorf("private file of the root: got %d, want 404", got)
	}
	if h := fetchFrom(s, http.MethodGet, "/old.js", nil).Header(); h.Get("Etag") != `"tag"` ||
		h.Get("Content-Type") != ContentType("a.js") {
		t.Errorf("got %v, want the asset's tag and type", h)
	}
}

func TestConditionsAndRanges(t *testing.T) {
	s := sourceWithAssets(t)
	for _, path := range []string{"/now.js", "/old.js"} {
		tag := fetchFrom(s, http.MethodGet, path, nil).Header().Get("Etag")
		for _, tc := range []struct {
			method string
			header http.Header
			want   int
		}{
			{"GET", http.Header{"If-None-Match": {`"other"`, tag}}, 304},
			{"GET", http.Header{"If-Match": {`"other"`, tag}}, 200},
			{"GET", http.Header{"If-Match": {""}}, 412},
			{"GET", http.Header{"If-Unmodified-Since": {"Sun, 06 Nov 1994 08:49:37 GMT", "x"}}, 200},
			{"GET", http.Header{"Range": {"Bytes=2-99999999999999999999"}}, 206},
			{"GET", http.Header{"Range": {"bytes=-00"}}, 416},
			{"GET", http.Header{"Range": {"bytes=-10"}}, 206},
			{"GET", http.Header{"Range": {"lines=1-2"}}, 200},
			{"HEAD", http.Header{"Range": {"bytes=1-2"}}, 200},
		} {
			if got := fetchFrom(s, tc.method, path, tc.header).Code; got != tc.want {
				t.Errorf("%s %s %v: got %d, want %d", tc.method, path, tc.header, got, tc.want)
			}
		}
	}
	if got := fetchFrom(s, http.MethodGet, "/empty.js", http.Header{"Range": {"bytes=-1"}}).Code; got != http.StatusOK {
		t.Errorf("range of an empty file: got %d, want 200", got)
	}
}

func TestTwoDigitYearIsAtMostFiftyYearsAhead(t *testing.T) {
	for year, want := range map[string]string{"75": "2075", "77": "1977", "20": "2020"} {
		h := http.Header{"If-Range": {"Sunday, 06-Nov-" + year + " 08:49:37 GMT"}}
		normalizeConditions(h, time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC))
		if got := h.Get("If-Range"); !strings.Contains(got, "06 Nov "+want) {
			t.Errorf("got %q, want the year %s", got, want)
		}
	}
}
