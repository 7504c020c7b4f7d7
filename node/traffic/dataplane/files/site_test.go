package files

import (
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// The standalone file server behaves like pm2 serve.
func TestSite(t *testing.T) {
	root := t.TempDir()
	for name, text := range map[string]string{"index.html": "home", "app.js": "code", "404.html": "nothing here", "sub/a.txt": "a", "sub/.hidden": "secret", "start.html": "start"} {
		file := filepath.Join(root, name)
		if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []struct {
		what, method, path string
		site               Site
		status             int
		want               string
	}{
		{"index", "GET", "/", Site{}, 200, "home"},
		{"file", "GET", "/app.js?v=1", Site{SPA: true}, 200, "code"},
		{"nothing", "GET", "/users/7", Site{}, 404, "nothing here"},
		{"single page", "GET", "/users/7", Site{SPA: true}, 200, "home"},
		{"its home", "GET", "/users/7", Site{SPA: true, Home: "./start.html"}, 200, "start"},
		{"folder", "GET", "/sub/", Site{}, 404, "nothing here"},
		{"listing", "GET", "/sub/", Site{Listing: true}, 200, "<a href=\"a.txt\">a.txt</a>"},
		{"hidden", "GET", "/sub/.hidden", Site{Listing: true}, 404, "nothing here"},
		{"changes", "POST", "/", Site{}, 405, "405"},
		{"no password", "GET", "/", Site{User: "ann", Password: "right"}, 401, "401"},
		{"wrong password", "GET", "/", Site{User: "me", Password: "right"}, 401, "401"},
		{"password", "GET", "/", Site{User: "me", Password: "word"}, 200, "home"},
	} {
		c.site.Root = root
		if err := c.site.openFolder(nil); err != nil {
			t.Fatal(err)
		}
		w, r := httptest.NewRecorder(), httptest.NewRequest(c.method, c.path, nil)
		r.SetBasicAuth("me", "word")
		c.site.ServeHTTP(w, r)
		if got := w.Body.String(); w.Code != c.status || !strings.Contains(got, c.want) || strings.Contains(got, "hidden") {
			t.Errorf("%s: %d %s, want %d %s", c.what, w.Code, got, c.status, c.want)
		}
	}
	ln, err := net.Listen("tcp", "127.0.0.80:0") // on 127.0.0.1, another package's test may take the port
	if err != nil {
		t.Fatal(err)
	}
	addr := ln.Addr().String()
	ln.Close()
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- Site{Root: root}.Serve(ctx, addr) }()
	for got := ""; got != "home"; {
		if len(done) > 0 {
			t.Fatal(<-done)
		}
		if resp, err := http.Get("http://" + addr); err == nil {
			b, _ := io.ReadAll(resp.Body)
			resp.Body.Close()
			got = string(b)
		}
	}
	http.DefaultClient.CloseIdleConnections()
	cancel()
	if err := <-done; err != nil {
		t.Error(err)
	}
	if err := (Site{Root: root + "/none"}).Serve(t.Context(), addr); err == nil || !strings.Contains(err.Error(), "there is no folder") {
		t.Error(err)
	}
}

func TestSiteRedirectsAndFallbacks(t *testing.T) {
	dir := t.TempDir()
	if err := os.Mkdir(dir+"/docs", 0o700); err != nil {
		t.Fatal(err)
	}
	writeFiles(t, dir, map[string]string{"docs/index.html": "docs", "about.html": "about"})
	env := map[string]string{"PM2_SERVE_SPA": "true", "PM2_SERVE_HOMEPAGE": "docs"}
	s := Site{Root: dir}.WithEnv(func(name string) string { return env[name] })
	if got := fetch(t, &s, "/docs?a=1").Header().Get("Location"); got != "./docs/?a=1" {
		t.Errorf("got the location %q, want ./docs/?a=1", got)
	}
	if w := fetch(t, &s, "/users/7"); w.Body.String() != "docs" || w.Header().Get("Access-Control-Allow-Origin") != "*" {
		t.Errorf("got %q, %v; want the home page for any origin", w.Body, w.Header())
	}
	if w := fetch(t, &s, "/gone.JS"); w.Code != http.StatusNotFound || w.Header().Get("Cache-Control") != "no-store" {
		t.Errorf("missing script: got %d, %v; want 404 and no-store", w.Code, w.Header())
	}
	if has, _ := s.folder.hasFile("/about", s.folder.tree.StatKind); !has || !s.folder.Is(dir, nil) || s.folder.Is(dir+"/docs", nil) {
		t.Error("the folder does not know its page or its root")
	}
}
