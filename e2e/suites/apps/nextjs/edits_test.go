package nextjs

import (
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/suite"
)

func TestNextActsAsOneServer(t *testing.T) {
	lab.Beside(t)
	checkShop(t, startShop(t, buildShop(t)))
}

func TestOtherFormsOfNextActAsOneServer(t *testing.T) {
	if !suite.Full() {
		t.Skip("needs npm's registry: make test-nextjs")
	}
	const install = "mv proxy.js middleware.js && npm install --no-audit --no-fund --legacy-peer-deps next@"
	for _, version := range []string{"15.2", "15.5", "16.0"} {
		t.Run(version, func(t *testing.T) { checkShop(t, startShop(t, buildShop(t, install+version))) })
	}
	t.Run("standalone", func(t *testing.T) {
		dir := buildShop(t, `sed -i "s/process.env.OUTPUT/'standalone'/" next.config.js`)
		standalone := filepath.Join(dir, ".next/standalone")
		for _, name := range []string{".next/static", "public"} {
			if err := os.Rename(filepath.Join(dir, name), filepath.Join(standalone, name)); err != nil {
				t.Fatal(err)
			}
		}
		checkShop(t, startShop(t, standalone))
	})
}

func checkShop(t *testing.T, s *shop) {
	t.Helper()
	t.Run("the node sends what a worker would", s.checkStoredPages)
	t.Run("nothing personal is stored", s.checkPersonalPages)
	t.Run("an editor sees the edit at once", s.checkEdits)
	t.Run("visitors wait for one rendering", s.checkOneRendering)
	t.Run("a stale page is served until one server has renewed it", s.checkStalePage)
	t.Run("a page is renewed by time", s.checkTimedPages)
	t.Run("new workers know of old edits", s.checkNewWorkers)
}

// readEverywhere asks each server several times at once, so that all workers get a request.
func (s *shop) readEverywhere(t *testing.T, path string) (edits map[int]int) {
	t.Helper()
	var mu sync.Mutex
	var visitors sync.WaitGroup
	edits = make(map[int]int)
	for i := range 12 * len(s.nodes) {
		visitors.Go(func() {
			edit := s.get(t, s.nodes[i%len(s.nodes)], path).edit()
			mu.Lock()
			defer mu.Unlock()
			edits[edit]++
		})
	}
	visitors.Wait()
	return edits
}

func (s *shop) expectEverywhere(t *testing.T, path string, edit int) {
	t.Helper()
	if got := s.readEverywhere(t, path); len(got) != 1 || got[edit] == 0 {
		t.Errorf("%s shows these edits, so many times: %v; want only %d", path, got, edit)
	}
}

func (s *shop) checkEdits(t *testing.T) {
	const edits = 3
	for _, p := range listParts() {
		s.expectEverywhere(t, p.page, 0)
		for edit := 1; edit <= edits; edit++ {
			if err := s.trySave(t, s.nodes[edit%len(s.nodes)], p, edit); err != nil {
				t.Fatal(err)
			}
			s.expectEverywhere(t, p.page, edit)
		}
		// A change that nobody announces stays unseen, or the page would not be cached at all.
		for _, n := range s.nodes {
			if !p.isDynamic {
				s.awaitStored(t, n, p.page)
			}
		}
		s.write(t, p.name, "99")
		if got := s.readEverywhere(t, p.page); got[edits] == 0 {
			t.Errorf("%s is not cached: %v", p.page, got)
		}
		s.write(t, p.name, fmt.Sprint(edits))
		s.nodes[0].Must("purge", "shop", p.page, "-tag", p.name)
		s.expectEverywhere(t, p.page, edits)
	}
}

// findDataURL returns the URL from which the Pages Router loads the props of a page.
func (s *shop) findDataURL(t *testing.T, page string) string {
	t.Helper()
	id, err := os.ReadFile(filepath.Join(s.dir, ".next/BUILD_ID"))
	if err != nil {
		t.Fatal(err)
	}
	return fmt.Sprintf("/_next/data/%s%s.json", id, page)
}

func (s *shop) checkStoredPages(t *testing.T) {
	forms := [][]string{{"/"}, {"/?utm_source=mail"}, {"/about"}, {"/news"}, {s.findDataURL(t, "/news"), "X-Nextjs-Data: 1"},
		{"/tag", "Rsc: 1"}, {"/tag", "Rsc: 1", "Next-Router-Prefetch: 1"},
		{"/_next/image?url=%2Fphoto.png&w=640&q=75", "Accept: image/webp"}, {"/_next/image?url=%2Fphoto.png&w=640&q=75", "Accept: */*"}}
	for _, form := range forms {
		for _, n := range s.nodes {
			path, headers := form[0], form[1:]
			if r := s.get(t, n, path, headers...); r.status == http.StatusTemporaryRedirect { // Next.js adds the hash of the headers
				path = r.header.Get("Location")
			}
			got := s.awaitStored(t, n, path, headers...)
			want := s.send(t, http.MethodGet, n.URL(3000, path), nil, headers...)
			if got.body != want.body || !maps.EqualFunc(listLasting(got), listLasting(want), slices.Equal) {
				t.Errorf("%s %v: %v %.60q, but a worker sends %v %.60q", n.Name, form, got.header, got.body, want.header, want.body)
			}
			if got.header.Get("X-Request-Id") == "" {
				t.Errorf("%s %v has no request ID", n.Name, form)
			}
		}
	}
	routes := s.nodes[0].Must("routes", "shop").Out
	if line := suite.LineWith(routes, "GET /about"); !strings.HasSuffix(line, "%") || strings.HasSuffix(line, " 0%") {
		t.Errorf("routes does not show the share of the nodes:\n%s", routes)
	}
}

// listLasting returns the headers that depend neither on the request nor on compression.
func listLasting(r response) http.Header {
	header := r.header.Clone()
	for _, name := range []string{"Date", "Connection", "Keep-Alive", "Content-Length", "Vary", "Cache-Status", "X-Request-Id",
		"X-Nextjs-Cache"} {
		header.Del(name)
	}
	header.Set("Etag", strings.TrimPrefix(header.Get("Etag"), "W/"))
	return header
}

// expectOwnResponses asks as a member, a stranger and an editor in draft mode.
func (s *shop) expectOwnResponses(t *testing.T, n *lab.Node) {
	t.Helper()
	for _, c := range []struct {
		path, header string
		status       int
		text         string
	}{
		{"/members", member, http.StatusOK, "members only"}, {"/members", "Accept: */*", http.StatusUnauthorized, "log in"},
		{"/offer", "Accept: */*", http.StatusOK, "become a member"}, {"/offer", member, http.StatusTemporaryRedirect, ""},
		{"/me", member, http.StatusOK, `"ada"`}, {"/me", "Accept: */*", http.StatusOK, `"nobody"`},
	} {
		r := s.get(t, n, c.path, c.header)
		if r.status == 0 || r.status > http.StatusInternalServerError {
			continue // under faults; no page has reached anybody
		}
		if r.status != c.status ||
			!strings.Contains(r.body, c.text) ||
			r.isFromNode() ||
			r.header.Get("Meshnode-Cache") != "" {
			t.Errorf("%s%s with %s: %d %v %.60q", n.Name, c.path, c.header, r.status, r.header, r.body)
		}
	}
}

func (s *shop) checkPersonalPages(t *testing.T) {
	for _, n := range s.nodes {
		if r := s.get(t, n, "/members", member); r.status != http.StatusOK {
			t.Fatalf("a member gets %d %.200s", r.status, r.body)
		}
		for range 4 {
			s.expectOwnResponses(t, n)
		}
	}
	n := s.nodes[0]
	s.awaitStored(t, n, "/path")
	cookie, _, _ := strings.Cut(s.get(t, n, "/api/draft").header.Get("Set-Cookie"), ";")
	s.write(t, "path", "77")
	if draft, public := s.get(t, n, "/path", "Cookie: "+cookie), s.get(t, n, "/path"); draft.edit() != 77 || public.edit() != 0 {
		t.Errorf("draft mode shows the edit %d, and a stranger sees %d", draft.edit(), public.edit())
	}
	s.write(t, "path", "0")
}

func (s *shop) checkOneRendering(t *testing.T) {
	s.expectEverywhere(t, "/posts/1", 0)
	if reads := s.countReads(t, "post-1"); reads > len(s.nodes) {
		t.Errorf("the page was rendered %d times on %d servers", reads, len(s.nodes))
	}
}

func (s *shop) checkStalePage(t *testing.T) {
	manifest, _ := os.ReadFile(filepath.Join(s.dir, "node_modules/next/package.json"))
	if strings.Contains(string(manifest), `"version": "15.`) {
		return // its revalidateTag has no profiles
	}
	const before, after = 3, 4
	for _, name := range []string{"tag", "data", "function"} {
		s.expectEverywhere(t, "/"+name, before)
		s.write(t, name, "broken")
		s.send(t, http.MethodPost, s.nodes[0].URL(80, "/api/edit?profile=max&tag="+name), nil)
		if got := s.readEverywhere(t, "/"+name); got[before] == 0 || (name == "tag" && len(got) > 1) {
			t.Errorf("/%s while it cannot be renewed: %v", name, got)
		}
		s.write(t, name, fmt.Sprint(after))
		s.send(t, http.MethodPost, s.nodes[0].URL(80, "/api/edit?profile=max&tag="+name), nil)
		lab.Eventually(t, 10*time.Second, func() error { return suite.AtLeast(s.get(t, s.nodes[0], "/"+name).edit(), after) })
		time.Sleep(time.Second) // the promised time
		s.expectEverywhere(t, "/"+name, after)
	}
}

func (s *shop) checkTimedPages(t *testing.T) {
	for name, path := range map[string]string{"timed": "/timed", "docs": "/docs/one"} {
		for edit := 1; edit <= 2; edit++ {
			s.write(t, name, fmt.Sprint(edit))
			for _, n := range s.nodes {
				lab.Eventually(t, 10*time.Second, func() error {
					r := s.get(t, n, path)
					if r.status != http.StatusOK {
						t.Fatalf("%s%s: %d", n.Name, path, r.status)
					}
					return suite.AtLeast(r.edit(), edit)
				})
			}
		}
	}
}

func (s *shop) checkNewWorkers(t *testing.T) {
	before := suite.Pids(t, s.nodes[0])
	for pid := range before {
		if err := syscall.Kill(pid, syscall.SIGKILL); err != nil {
			t.Fatal(err)
		}
	}
	lab.Eventually(t, time.Minute, func() error { return suite.CheckReplaced(before, suite.Pids(t, s.nodes[0])) })
	s.nodes = append(s.nodes, s.lab.AddHost().Start("-join", s.nodes[0].IP))
	suite.Ready(t, s.nodes[0], 8, 2*time.Minute)
	s.expectEverywhere(t, "/path", 3)
	s.expectEverywhere(t, "/news", 3)
	if got := s.readEverywhere(t, "/timed"); got[1]+got[2] != 12*len(s.nodes) { // none is from the build
		t.Errorf("/timed shows these edits: %v", got)
	}
}
