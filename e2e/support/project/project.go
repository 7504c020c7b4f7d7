package project

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/suite"
	"meshnode/e2e/support/traffic"
)

// Project is a folder with an app file. Its server.js responds with the version and the variable GREETING, and stores an upload at /write.
// Its migrate.sh records each run, and can be blocked with HoldStep.
type Project struct {
	suite.Shop
	Lab   *lab.Lab
	Notes string // folder outside the project, where runs and starts are recorded
}

// New writes a project in version 1. apps are the entries of its app file, in YAML.
func New(t *testing.T, l *lab.Lab, n *lab.Node, apps ...string) *Project {
	t.Helper()
	p := &Project{Shop: suite.Shop{T: t, Dir: filepath.Join(t.TempDir(), "shop"), N: n}, Lab: l, Notes: t.TempDir()}
	p.Apps(apps...)
	p.Write("server.js", fmt.Sprintf(`const fs = require('fs'), version = fs.readFileSync('VERSION', 'utf8'), env = process.env
fs.appendFileSync('%s/starts', env.MESHNODE_APP + '@' + version + ' ')
if (version.endsWith('breaks-' + env.MESHNODE_APP)) throw new Error('no settings')
require('http').createServer((q, s) => {
  if (q.url === '/write') fs.writeFileSync('uploads/photo', version)
  if (q.url === '/uploads') return s.end('[' + fs.readdirSync('uploads') + ']')
  if (q.url === '/user') return s.end(String(process.getuid()))
  s.statusCode = version.endsWith('answers-500') ? 500 : 200
  s.end(version + (env.GREETING || ''))
}).listen(env.PORT || 3000)`, p.Notes))
	p.Write("migrate.sh", fmt.Sprintf(`echo "$(cat VERSION)" >> %[1]s/runs
while [ -e %[1]s/hold ]; do sleep 0.05; done
! grep -q breaks-migrate VERSION`, p.Notes))
	p.Write("VERSION", "1")
	for _, name := range []string{"runs", "starts"} {
		if err := os.Chmod(fixture.WriteFile(t, filepath.Join(p.Notes, name), ""), 0o666); err != nil {
			t.Fatal(err)
		}
	}
	return p
}

// Migration is the app file entry of the project's step (an app that runs once during a deploy).
const Migration = "name: migrate, script: migrate.sh, total: 1, autorestart: false"

// Apps writes the app file.
func (p *Project) Apps(apps ...string) {
	p.T.Helper()
	p.Write("meshnode.yaml", "apps:\n  - { "+strings.Join(apps, " }\n  - { ")+" }\n")
}

// Release deploys a version, and expects an exit code. A version that ends in breaks-NAME makes that app fail.
func (p *Project) Release(version string, code int, args ...string) lab.Result {
	p.T.Helper()
	p.Write("VERSION", version)
	return p.Deploy(code, args...)
}

// Recorded returns the entries of the record "runs" (migrations) or "starts" (workers).
func (p *Project) Recorded(name string) []string {
	p.T.Helper()
	text, err := os.ReadFile(filepath.Join(p.Notes, name))
	if err != nil {
		p.T.Fatal(err)
	}
	return strings.Fields(string(text))
}

// ExpectRuns checks the versions in which the migration has run.
func (p *Project) ExpectRuns(want string) {
	p.T.Helper()
	if got := strings.Join(p.Recorded("runs"), " "); got != want {
		p.T.Errorf("the migration has run in %q, want %q", got, want)
	}
}

// HoldStep keeps the migration from ending until the returned function is called.
func (p *Project) HoldStep() (release func()) {
	hold := fixture.WriteFile(p.T, filepath.Join(p.Notes, "hold"), "")
	return func() {
		if err := os.Remove(hold); err != nil {
			p.T.Fatal(err)
		}
	}
}

// AwaitRun waits until the migration of a version has begun.
func (p *Project) AwaitRun(version string) {
	p.T.Helper()
	lab.Eventually(p.T, 30*time.Second, func() error {
		if runs := p.Recorded("runs"); len(runs) == 0 || runs[len(runs)-1] != version {
			return fmt.Errorf("the migration has run in %v", runs)
		}
		return nil
	})
}

// Get requests a path from the project's server and returns the body.
func (p *Project) Get(port int, path string) (string, error) {
	return traffic.AskSite(p.T.Context(), p.Lab, p.N.URL(port, path), "any.test")
}

// ExpectAnswer checks a response body, without retrying.
func (p *Project) ExpectAnswer(port int, path, want string) {
	p.T.Helper()
	if got, err := p.Get(port, path); got != want {
		p.T.Errorf("port %d answers %q, %v; want %q", port, got, err, want)
	}
}

// ExpectText checks that a command's output contains all the texts.
func ExpectText(t *testing.T, r lab.Result, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if !strings.Contains(r.Out+r.Err, text) {
			t.Errorf("%q is not in:\n%s%s", text, r.Out, r.Err)
		}
	}
}
