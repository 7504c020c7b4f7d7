package pages

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
)

const (
	member      = "Cookie: member=1"
	openMetrics = "-http=0.0.0.0:7947"
)

// guardedServer needs a login for its main script, and for all scripts in the releases whose version says so.
const guardedServer = `const fs = require('fs'), version = fs.readFileSync('VERSION', 'utf8');
require('http').createServer((req, res) => {
  if (req.url === '/') return res.end(version);
  if (version.endsWith('login') && req.headers.cookie !== 'member=1') return res.writeHead(401).end();
  if (req.url.includes('/main-') && req.headers.cookie !== 'member=1') return res.writeHead(403).end();
  fs.readFile('public' + req.url, (err, body) => {
    if (err) return res.writeHead(404).end();
    res.writeHead(200, { 'x-worker': version, 'content-type': 'text/javascript', 'content-length': body.length,
      'cache-control': 'public, max-age=31536000, immutable' }).end(body);
  });
}).listen(process.env.PORT || 3000);`

func newMeteredShop(t *testing.T, keys string) *shop {
	t.Helper()
	lab.Beside(t)
	lab.NeedNode(t)
	l := lab.New(t, 1)
	return newShopOn(t, l, l.Cluster(openMetrics), keys)
}

var hitsMetric = regexp.MustCompile(`(?m)^meshnode_http_cache_hits_total.*`)

func (s *shop) readHits(n *lab.Node) string {
	s.T.Helper()
	a := s.getURL(n.URL(7947, "/metrics"))
	if a.status != http.StatusOK {
		s.T.Fatalf("the metrics: %+v", a)
	}
	return hitsMetric.FindString(a.body)
}

// awaitStored returns the first response that has come from memory.
func (s *shop) awaitStored(n *lab.Node, path string, headers ...string) (a response) {
	s.T.Helper()
	lab.Eventually(s.T, 20*time.Second, func() error {
		before := s.readHits(n)
		a = s.get(n, path, headers...)
		if s.readHits(n) == before {
			return errors.New(path + " does not come from memory")
		}
		return nil
	})
	return a
}

func TestChangedFileShowsWithinASecond(t *testing.T) {
	s := newMeteredShop(t, "")
	s.keys = staticKeys + ", cwd: " + s.Dir
	s.build("1")
	file := filepath.Join(s.Dir, "public/prices.txt")
	s.Write("public/prices.txt", strings.Repeat("1", 2000))
	s.N.Must("apply", filepath.Join(s.Dir, "meshnode.yaml"))
	a := s.awaitStored(s.N, "/prices.txt", "Accept-Encoding: gzip")
	if a.header.Get("Content-Encoding") != "gzip" || a.header.Get("Vary") != "Accept-Encoding" {
		t.Errorf("a text has the headers %v", a.header)
	}
	// expectAfter asks all the time, so that the file never leaves memory for lack of requests.
	expectAfter := func(change func() error, want string) {
		t.Helper()
		s.awaitStored(s.N, "/prices.txt")
		if err := change(); err != nil {
			t.Fatal(err)
		}
		for changedAt := time.Now(); ; {
			isOverdue, a := time.Since(changedAt) > time.Second, s.get(s.N, "/prices.txt")
			if strings.Contains(a.body, want) {
				return
			}
			if isOverdue {
				t.Fatalf("after a second: %.40q, want %.40q", a.body, want)
			}
		}
	}
	expectAfter(func() error {
		info, err := os.Stat(file)
		if err != nil {
			return err
		}
		return errors.Join(os.WriteFile(file, []byte(strings.Repeat("2", 2000)), 0o644), os.Chtimes(file, info.ModTime(), info.ModTime()))
	}, "2222")
	expectAfter(func() error { return os.Remove(file) }, "<title>1")
}

func TestScriptsFollowTheAppsLogin(t *testing.T) {
	s := newMeteredShop(t, programKeys)
	s.Write("server.js", guardedServer)
	s.release("1")
	s.nodes = append(s.nodes, s.join("-no-workers", openMetrics))
	const vendor = "/assets/vendor-0a1b2c3d.js"
	expectPublic := func() {
		t.Helper()
		for _, n := range s.nodes {
			for _, path := range []string{vendor, scriptURL("cart", "1")} {
				if a := s.awaitStored(n, path); a.status != http.StatusOK || a.header.Get("X-Worker") != "1" {
					t.Errorf("%s%s: %+v", n.Name, path, a)
				}
			}
		}
	}
	expectPublic()
	s.release("2-login")
	for _, n := range s.nodes {
		for _, path := range []string{vendor, scriptURL("cart", "1"), scriptURL("cart", "2-login")} {
			for range 5 {
				a := s.expectStatus(n, path, http.StatusOK, member)
				if got := fmt.Sprint(a.header["X-Worker"]); got != "[2-login]" {
					t.Errorf("%s%s has the headers of the release %s", n.Name, path, got)
				}
				s.expectStatus(n, path, http.StatusUnauthorized)
			}
		}
	}
	s.N.Must("rollback", "shop")
	expectPublic()
	s.expectStatus(s.N, scriptURL("main", "2-login"), http.StatusOK, member)
	s.expectStatus(s.N, scriptURL("main", "2-login"), http.StatusForbidden)
}
