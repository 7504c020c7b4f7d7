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

const siteFile = "apps:\n- name: www\n  root: .\n  basic_auth: { ann: hunter2 }\n"

func writeFiles(t *testing.T, dir string, files map[string]string) {
	t.Helper()
	fixed := time.Unix(499162500, 0)
	for name, text := range files {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := os.Chtimes(path, fixed, fixed); err != nil {
			t.Fatal(err)
		}
	}
}

func fetch(t *testing.T, s *Site, path string) *httptest.ResponseRecorder {
	t.Helper()
	if s.folder == nil {
		if err := s.openFolder(nil); err != nil {
			t.Fatal(err)
		}
	}
	w := httptest.NewRecorder()
	s.ServeHTTP(w, httptest.NewRequest(http.MethodGet, path, nil))
	return w
}

func TestAppFilesAreNotServed(t *testing.T) {
	dir := t.TempDir()
	writeFiles(t, dir, map[string]string{"site.yaml": siteFile, "site.txt": siteFile, "404.html": siteFile, "users": "ann:{PLAIN}hunter2\n",
		"data.yaml": "a: b\n"})
	if err := os.Symlink("site.yaml", filepath.Join(dir, "link.css")); err != nil {
		t.Fatal(err)
	}
	for _, site := range []Site{{Root: dir}, {Root: dir, Listing: true}, {Root: dir, SPA: true, Home: "site.txt"}} {
		for _, path := range []string{"/site.yaml", "/site.txt", "/link.css", "/users", "/404", "/missing"} {
			if w := fetch(t, &site, path); w.Code != http.StatusNotFound || strings.Contains(w.Body.String(), "hunter2") {
				t.Errorf("%+v, %s: %d %s", site, path, w.Code, w.Body)
			}
		}
	}
	listing := fetch(t, &Site{Root: dir, Listing: true}, "/").Body.String()
	if strings.Contains(listing, "site.yaml") || !strings.Contains(listing, "data.yaml") {
		t.Errorf("the listing:\n%s", listing)
	}
	page := NewPage(filepath.Join(dir, "site.txt"), nil)
	defer page.Close()
	if text := page.Read(); text != nil {
		t.Errorf("as an error page: %s", text)
	}
}

// A build with fixed times can turn a public file into an app file of the same size.
func TestChangedFileIsJudgedAgain(t *testing.T) {
	site := Site{Root: t.TempDir()}
	writeFiles(t, site.Root, map[string]string{"a.yaml": strings.Repeat("#", len(siteFile))})
	if w := fetch(t, &site, "/a.yaml"); w.Code != http.StatusOK {
		t.Fatalf("a public file: %d", w.Code)
	}
	writeFiles(t, site.Root, map[string]string{"next": siteFile})
	if err := os.Rename(filepath.Join(site.Root, "next"), filepath.Join(site.Root, "a.yaml")); err != nil {
		t.Fatal(err)
	}
	if w := fetch(t, &site, "/a.yaml"); w.Code != http.StatusNotFound {
		t.Errorf("the app file: %d %s", w.Code, w.Body)
	}
}

func TestImportedSecretsAreNotServed(t *testing.T) {
	site := Site{Root: t.TempDir(), Listing: true}
	writeFiles(t, site.Root, map[string]string{"users.json": `{"ann":"hunter2"}`, "title.json": `{"name":"www"}`,
		"www.config.js": "module.exports = { apps: [{ name: require('./title').name, root: '.', basic_auth: require('./users') }] }"})
	for path, want := range map[string]int{"/users.json": 404, "/www.config.js": 404, "/title.json": 200, "/": 200} {
		if w := fetch(t, &site, path); w.Code != want || strings.Contains(w.Body.String(), "users") {
			t.Errorf("%s: %d %s", path, w.Code, w.Body)
		}
	}
}
