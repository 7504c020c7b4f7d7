package deploys

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/suite"
)

const (
	denoServer = `Deno.serve({ port: +Deno.env.get('PORT') }, () => new Response('{"version": "%s"}'));`
	bunServer  = `Bun.serve({ fetch: () => new Response('{"version": "%s"}') });`
	// nodeServer ignores PORT, so it is reached only through the preload.
	nodeServer = `require('http').createServer((q, r) => r.end('{"version": "%s"}')).listen(4000);`
	// denoNodeServer may read everything, and calls what the preload would replace.
	denoNodeServer = `import http from 'node:http'; http.createServer((q, r) => r.end('{"version": "%s"}')).listen(process.env.PORT);`
	pythonServer   = `import http.server, os
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200)
        self.end_headers()
        self.wfile.write(b'{"version": "%s"}')
http.server.ThreadingHTTPServer(('127.0.0.1', int(os.environ['PORT'])), Handler).serve_forever()`
)

// findRuntime returns a path at which every user can run a program of testdata/runtimes.
func findRuntime(t *testing.T, name string) string {
	t.Helper()
	installed, err := filepath.EvalSymlinks(lab.Path(t, "e2e/suites/apps/deploys/testdata/runtimes/node_modules/.bin/"+name))
	if err != nil {
		t.Skipf("needs %s: run .ci/setup", name)
	}

	path := filepath.Join(lab.AppDir(t), name)
	if os.Link(installed, path) != nil { // it is on another disk
		fixture.RunShell(t, "/", fmt.Sprintf("cp %q %q", installed, path))
	}
	return path
}

// launchedSite is a project whose start script has a step before its program, so that it runs through npm start.
type launchedSite struct {
	suite.Shop
	lab  *lab.Lab
	name string
}

func newLaunchedSite(t *testing.T, l *lab.Lab, n *lab.Node, name string) *launchedSite {
	t.Helper()
	return &launchedSite{Shop: suite.Shop{T: t, N: n, Dir: filepath.Join(t.TempDir(), name)}, lab: l, name: name}
}

// release deploys with default settings, and expects the version from the site and from all workers without a crash.
func (s *launchedSite) release(command, file, code, version string) {
	s.T.Helper()
	s.Write("package.json", fmt.Sprintf(`{"name": %q, "scripts": {"start": %q}}`, s.name, "echo migrated && "+command+" "+file))
	s.Write(file, fmt.Sprintf(code, version))
	s.Deploy(0, "-host", s.name+".test", "-tls", "off", "-settle", "0s")

	c := s.lab.SiteClient(s.name+".test", nil, true)
	for range 4 {
		if got, err := lab.Get(c, s.N.URL(80, "/")); err != nil || got.Version != version {
			s.T.Fatalf("got version %q, want %q: %v", got.Version, version, err)
		}
	}
	if said := s.N.Must("status").Out; strings.Contains(said, s.name+" on "+s.N.Name) {
		s.T.Errorf("status warns:\n%s", said)
	}
}

func startLauncherServer(t *testing.T) (*lab.Lab, *lab.Node) {
	t.Helper()
	lab.Beside(t)
	lab.NeedNode(t)
	l := lab.New(t, 1)
	return l, l.Cluster("-cores", "2")[0]
}

func TestDenoBehindNpmStart(t *testing.T) {
	deno := findRuntime(t, "deno")
	l, n := startLauncherServer(t)
	s := newLaunchedSite(t, l, n, "shop")

	s.release(deno+" run --allow-net --allow-env=PORT", "server.js", denoServer, "1")
	suite.Ready(t, n, 2, time.Minute)
	s.release(deno+" run -A", "server.mjs", denoNodeServer, "2")
	s.release("node", "server.js", nodeServer, "3")
}

// A script that names a port gets no PORT at first.
func TestRuntimeWithAPortOfItsOwnBehindNpmStart(t *testing.T) {
	const server = `Bun.serve({ port: process.env.PORT || 8080, fetch: () => new Response('{"version": "%s"}') });`
	bun := findRuntime(t, "bun")
	l, n := startLauncherServer(t)

	newLaunchedSite(t, l, n, "shop").release(bun, "server.js", server, "1")
	suite.Ready(t, n, 2, time.Minute)
	suite.AwaitOutput(t, n, "its program listens on all addresses", "status")
}

// The node holds the port in PORT for the first site, so these programs end when they bind it.
func TestOtherRuntimesBehindNpmStartBesideANodeSite(t *testing.T) {
	deno, bun := findRuntime(t, "deno"), findRuntime(t, "bun")
	python, err := exec.LookPath("python3")
	if err != nil {
		t.Skip("needs python3")
	}
	l, n := startLauncherServer(t)
	newLaunchedSite(t, l, n, "first").release("node", "server.js", strings.Replace(nodeServer, "4000", "process.env.PORT", 1), "1")

	newLaunchedSite(t, l, n, "deno").release(deno+" run --allow-net --allow-env=PORT", "server.js", denoServer, "1")
	newLaunchedSite(t, l, n, "bun").release(bun, "server.js", bunServer, "1")
	newLaunchedSite(t, l, n, "python").release(python, "server.py", pythonServer, "1")
	newLaunchedSite(t, l, n, "go").release(fixture.GoProgram(t), "unused.txt", "%s", "") // it tells no version
	suite.Ready(t, n, 10, time.Minute)
}
