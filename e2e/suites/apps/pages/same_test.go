package pages

import (
	"fmt"
	"io/fs"
	"maps"
	"net/http"
	"os"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/suite"
)

// middleware stands before any framework's handler. It adds a header, and asks for a login if LOGIN is set.
const middleware = `const { Server } = require('http'), { emit } = Server.prototype;
Server.prototype.emit = function (event, req, res) {
  if (event !== 'request') return emit.apply(this, arguments);
  res.setHeader('X-Release', process.env.LOGIN ? 'closed' : 'open');
  if (process.env.LOGIN && req.url !== '/' && req.headers.cookie !== 'member=1') return res.writeHead(401).end('log in');
  return emit.apply(this, arguments);
};`

func TestNodeSendsWhatTheFrameworkWould(t *testing.T) {
	if !suite.Full() {
		t.Skip("needs npm's registry: make test-pages")
	}
	lab.NeedNode(t)
	for _, f := range listFrontEnds() {
		if strings.HasPrefix(f.keys, "script:") {
			t.Run(f.name, func(t *testing.T) { compareWithWorker(t, f) })
		}
	}
}

func compareWithWorker(t *testing.T, f frontEnd) {
	t.Helper()
	l := lab.New(t, 1)
	s := newShopOn(t, l, l.Cluster(openMetrics), "")
	s.Dir = fixture.InstallProject(t, "shop", f.files, npmInstall+f.packages)
	s.client = l.Client(true) // a kept connection to the app's own port would stay with a previous worker
	s.Write("middleware.cjs", middleware)
	release := func(login string) (scripts []string) {
		t.Helper()
		keys, _, _ := strings.Cut(f.keys, ", env:")
		s.Write("meshnode.yaml", fmt.Sprintf("apps: [{ name: shop, paths: [/], own_port: true, %s, "+
			"env: { HOST: 0.0.0.0, PORT: 3000, LOGIN: '%s', NODE_OPTIONS: --require ./middleware.cjs } }]", keys, login))
		s.Write(f.lazy, fmt.Sprintf("export default 'lazy %s';", login))
		fixture.RunShell(t, s.Dir, "export NEXT_TELEMETRY_DISABLED=1 ASTRO_TELEMETRY_DISABLED=1 && rm -rf "+f.output+" && "+f.build)
		s.Deploy(0, "-settle", "0", "-wait", "3m")
		return listScripts(t, s.Dir, f)
	}
	open := release("")
	s.nodes = append(s.nodes, s.join("-no-workers", openMetrics))
	s.expectAsFromWorker(open, true)
	closed := release("yes")
	s.expectAsFromWorker(closed, false)
	for _, script := range open {
		s.expectStatus(s.N, script, http.StatusUnauthorized)
		if a := s.expectStatus(s.N, script, http.StatusOK, member); a.header.Get("X-Release") != "closed" {
			t.Errorf("%s of the previous release: %v", script, a.header)
		}
	}
	s.N.Must("rollback", "shop")
	s.expectAsFromWorker(open, true)
}

// listScripts returns the URL paths of those that the app serves under the framework's prefix.
func listScripts(t *testing.T, dir string, f frontEnd) (scripts []string) {
	t.Helper()
	err := fs.WalkDir(os.DirFS(dir), f.public, func(name string, _ fs.DirEntry, err error) error {
		url := strings.TrimPrefix(name, f.public)
		if f.name == "next" {
			url = path.Join(f.prefix, url)
		}
		if path.Ext(url) == ".js" && strings.HasPrefix(url, f.prefix) {
			scripts = append(scripts, url)
		}
		return err
	})
	if err != nil || len(scripts) == 0 {
		t.Fatalf("%d scripts: %v", len(scripts), err)
	}
	return scripts
}

// expectAsFromWorker compares each server's responses with those at the app's own port, whose connections the node only hands over.
func (s *shop) expectAsFromWorker(scripts []string, isPublic bool) {
	s.T.Helper()
	for _, script := range scripts {
		for _, n := range s.nodes {
			if isPublic {
				s.awaitStored(n, script)
			}
			for _, who := range []string{member, "Accept: */*"} {
				s.expectSameResponse(n, script, who)
			}
		}
	}
}

func (s *shop) expectSameResponse(n *lab.Node, script, who string) {
	s.T.Helper()
	// SvelteKit has an ETag for each encoding, and the node compresses the identity.
	want, compressed := s.getURL(s.N.URL(3000, script), who, "Accept-Encoding: identity"), s.getURL(s.N.URL(3000, script), who)
	hasHeaders := func(a, b response) bool { return maps.EqualFunc(dropCoding(a), dropCoding(b), slices.Equal) }
	// While a previous worker still runs, a new script comes from its bundle, with the node's ETag.
	lab.Eventually(s.T, 20*time.Second, func() error {
		got := s.get(n, script, who)
		if got.status != want.status || got.body != want.body {
			s.T.Fatalf("%s%s with %s: %d %.40q, but the worker sends %d %.40q", n.Name, script, who, got.status, got.body,
				want.status, want.body)
		}
		if !hasHeaders(got, want) && !hasHeaders(got, compressed) {
			return fmt.Errorf("%s%s with %s: %v, but the worker sends %v", n.Name, script, who, got.header, want.header)
		}
		return nil
	})
}

// dropCoding leaves the headers that depend neither on the connection nor on compression.
func dropCoding(a response) http.Header {
	header := a.header.Clone()
	for _, name := range []string{"Date", "Connection", "Keep-Alive", "Content-Length", "Vary", "Accept-Ranges"} {
		header.Del(name)
	}
	// The node adds these, as the manual says.
	header.Del("Cache-Status")
	header.Del("X-Request-Id")
	header.Set("Etag", strings.TrimPrefix(header.Get("Etag"), "W/"))
	return header
}
