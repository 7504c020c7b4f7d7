package deploys

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/suite"
)

// releaseFiles is a project with a migration, a web app that depends on it, and a nightly job. The migration and the job record their runs
// in logDir.
type releaseFiles struct {
	dir, logDir string
}

func (r releaseFiles) write(t *testing.T, version string, migrates bool) {
	t.Helper()
	exitCode := 0
	if !migrates {
		exitCode = 1
	}
	for name, text := range map[string]string{
		"migrate.js": fmt.Sprintf("require('fs').appendFileSync('%s/migrate', 'v%s '); setTimeout(() => process.exit(%d), 200)", r.logDir,
			version, exitCode),
		"web.js":     fmt.Sprintf("require('http').createServer((q, s) => s.end(JSON.stringify({ version: '%s' }))).listen(3000)", version),
		"nightly.js": fmt.Sprintf("require('fs').appendFileSync('%s/nightly', 'v%s ')", r.logDir, version),
		"ecosystem.config.js": `module.exports = { apps: [
  { name: 'migrate', script: 'migrate.js', total: 1, autorestart: false },
  { name: 'web', script: 'web.js' },
  { name: 'nightly', script: 'nightly.js', total: 1, autorestart: false, cron_restart: '0 0 1 1 *' },
] }`,
	} {
		if err := os.WriteFile(filepath.Join(r.dir, name), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

func (r releaseFiles) readRuns(t *testing.T, name string) []string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(r.logDir, name))
	if err != nil {
		t.Fatal(err)
	}
	return strings.Fields(string(text))
}

// The exit code reflects the outcome. A failed migration leaves the web app unchanged, later deploys do not run the nightly job, and a
// worker that crashes soon after becoming ready counts as a failure.
func TestDeploysTellWhatComesOfThem(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	l := lab.New(t, 1)
	n := l.Cluster()[0]
	r := releaseFiles{lab.AppDir(t), lab.AppDir(t)}
	for _, step := range []struct {
		version  string
		migrates bool
		serves   string
		ran      []string
	}{
		{"1", true, "1", []string{"v1"}},
		{"2", false, "1", []string{"v1", "v2"}},
		{"3", true, "3", []string{"v1", "v2", "v3"}},
	} {
		r.write(t, step.version, step.migrates)
		got := n.Run("deploy", r.dir)
		if (got.Code == 0) != step.migrates {
			t.Errorf("version %s: exit code %d\n%s%s", step.version, got.Code, got.Out, got.Err)
		}
		if a, err := lab.Get(l.Client(true), n.URL(3000, "/")); err != nil || a.Version != step.serves {
			t.Errorf("after version %s: %+v, %v", step.version, a, err)
		}
		if ran := r.readRuns(t, "migrate"); !slices.Equal(ran, step.ran) {
			t.Errorf("after version %s the migrations that ran are %v", step.version, ran)
		}
		if ran := r.readRuns(t, "nightly"); !slices.Equal(ran, []string{"v1"}) {
			t.Errorf("after version %s the jobs that ran are %v", step.version, ran)
		}
	}
	fragile := filepath.Join(r.dir, "fragile.js")
	fixture.WriteFile(t, fragile, "require('http').createServer().listen(3001); setTimeout(() => { throw new Error('no database') }, 1500)")
	// The command returns as soon as the worker exits, so the long -settle costs no time.
	if got := n.Run("start", "-settle", "5m", "-n", "fragile", "-i", "1", fragile); got.Code == 0 ||
		!strings.Contains(got.Err, "no database") {
		t.Errorf("a worker that ends after 1.5 s: exit code %d\n%s%s", got.Code, got.Out, got.Err)
	}
}

// After a failed migration, the cluster returns to the previous release. That release's migration must not run again, because the failed
// one may have changed the database.
func TestFormerMigrationDoesNotRunAgain(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	n := lab.New(t, 1).Cluster()[0]
	r := releaseFiles{lab.AppDir(t), lab.AppDir(t)}
	for i, migrates := range []bool{true, false, false, true} {
		r.write(t, strconv.Itoa(i+1), migrates)
		file := "module.exports = { apps: [{ name: 'migrate', script: 'migrate.js', instances: 1, autorestart: false }, { name: 'web', script: 'web.js', instances: 1 }] }"
		if err := os.WriteFile(filepath.Join(r.dir, "ecosystem.config.js"), []byte(file), 0o600); err != nil {
			t.Fatal(err)
		}
		if got := n.Run("deploy", r.dir); (got.Code == 0) != migrates {
			t.Fatalf("version %d: exit code %d\n%s%s", i+1, got.Code, got.Out, got.Err)
		}
	}
	if ran := r.readRuns(t, "migrate"); !slices.Equal(ran, []string{"v1", "v2", "v3", "v4"}) {
		t.Errorf("the migrations that ran are %v", ran)
	}
}

// The previous migration does not run again if the node or the whole server restarts during the new migration.
func TestFormerMigrationDoesNotRunAfterRestart(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	n := lab.New(t, 1).Cluster()[0]
	for app, c := range map[string]struct {
		count   string
		restart func()
	}{
		"each": {"-i=1", func() { n.Must("upgrade", fixture.Another(t, "meshnode-next")) }},
		"once": {"-total=1", func() { n.Kill(); n.Restart() }},
	} {
		r := releaseFiles{logDir: lab.AppDir(t)}
		start := func(script string, flags ...string) {
			n.Must("start", append(flags, "-replace", "-n", app, "-cwd", r.logDir, c.count, "-no-autorestart", script)...)
		}
		start("echo v1 >> runs")
		if app == "once" {
			suite.AwaitOutput(t, n, `"ran"`, "describe", "-json", app)
		}
		start("echo v2 | tee -a runs; until [ -e fail ]; do sleep 0.05; done; exit 1", "-detach", "-wait-ready", "-listen-timeout=5m")
		suite.AwaitOutput(t, n, "v2", "logs", "-nostream", app)
		c.restart()
		n.Voters(time.Minute, 1, 1)
		if err := os.WriteFile(filepath.Join(r.logDir, "fail"), nil, 0o600); err != nil {
			t.Fatal(err)
		}
		lab.Eventually(t, time.Minute, func() error {
			all, _ := n.Workers()
			for _, w := range all {
				if w.App == app && w.Release == 1 && w.Status == "stopped" {
					return nil
				}
			}
			return fmt.Errorf("%s is not back at its first release: %+v", app, all)
		})
		if ran := r.readRuns(t, "runs"); slices.Contains(ran[1:], "v1") {
			t.Errorf("%s: the migrations that ran are %v", app, ran)
		}
	}
}

// A rollback runs on all servers in parallel: each server starts the previous release before it is ready on any of them.
func TestRollbackIsEverywhereAtOnce(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	l := lab.New(t, 3)
	nodes := l.Cluster()
	dir := fixture.WriteFiles(t, map[string]string{"web.js": `
const fs = require('fs'), { APP_VERSION: version, MESHNODE_NODE: node } = process.env
if (fs.existsSync('hold')) fs.writeFileSync('started-' + version + '-' + node, '')
const listen = () => fs.existsSync('hold') ? setTimeout(listen, 20)
  : require('http').createServer((q, s) => s.end(JSON.stringify({ version }))).listen(3000)
listen()`})
	for _, version := range []string{"good", "bad"} {
		nodes[0].Must("start", "-n", "web", "-replace", "-i", "1", "-cwd", dir, "-listen-timeout", "5m", "-env", "APP_VERSION="+version,
			filepath.Join(dir, "web.js"))
	}
	hold := fixture.WriteFile(t, filepath.Join(dir, "hold"), "")
	ended := make(chan lab.Result, 1)
	go func() { ended <- nodes[1].Run("rollback", "web") }()
	for _, n := range nodes {
		lab.Eventually(t, time.Minute, func() error {
			_, err := os.Stat(filepath.Join(dir, "started-good-"+n.Name))
			return err
		})
	}
	if err := os.Remove(hold); err != nil {
		t.Fatal(err)
	}
	if r := <-ended; r.Code != 0 {
		t.Fatalf("rollback: exit code %d\n%s%s", r.Code, r.Out, r.Err)
	}
	for _, n := range nodes {
		if a, err := lab.Get(l.Client(true), n.URL(3000, "/")); err != nil || a.Version != "good" {
			t.Errorf("%s: %+v, %v", n.Name, a, err)
		}
	}
}
