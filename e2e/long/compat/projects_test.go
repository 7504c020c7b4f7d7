package compat

import (
	"path/filepath"
	"testing"
	"time"

	"meshnode/e2e/fixture"
	"meshnode/e2e/lab"
	"meshnode/e2e/project"
	"meshnode/e2e/suite"
)

// Apps deployed by an older meshnode become a project after the upgrade. They keep their shared folder and flags, their migration does not
// run again, and the old CLI still works.
func TestFormerDeploysBecomeAProject(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	for _, commit := range []string{fixture.DeployRelease, fixture.ServicesRelease} {
		t.Run(commit[:7], func(t *testing.T) {
			old, l := lab.Release(t, commit), lab.New(t, 1)
			n := l.Host(1).Prepare()
			n.Program = old
			n.Restart()
			n.Voters(30*time.Second, 1, 1)
			p := project.New(t, l, n, project.Migration, "name: shop, script: server.js",
				"name: api, script: server.js, env: { PORT: 3001 }")
			runOld := func(args ...string) {
				t.Helper()
				if r := n.RunBy(old, args...); r.Code != 0 {
					t.Fatalf("the former %v: exit %d\n%s%s", args, r.Code, r.Out, r.Err)
				}
			}
			runOld("deploy", "-shared", "uploads", "-namespace", "web", p.Dir)
			p.ExpectAnswer(3000, "/write", "1")
			runOld("upgrade", fixture.Another(t, "meshnode-next"))
			suite.AwaitOutput(t, n, `"ran"`, "describe", "-json", "migrate")
			n.Kill()
			n.Program = ""
			n.Restart()
			suite.AwaitOutput(t, n, "has run", "status")

			p.Release("2", 0)
			p.ExpectAnswer(3000, "/uploads", "[photo]")
			project.ExpectText(t, n.Must("describe", "web"), filepath.Join("shared", "migrate", "uploads"))
			n.Must("rollback", "migrate") // the project has the name of its folder
			p.ExpectAnswer(3001, "/", "1")
			p.ExpectRuns("1 2")

			p.Write("VERSION", "3")
			runOld("deploy", "-shared", "uploads", p.Dir)
			if commit != fixture.DeployRelease { // that version cannot read release numbers in a snapshot
				runOld("snapshot", "save", filepath.Join(t.TempDir(), "backup"))
			}
			p.ExpectAnswer(3001, "/", "3")
			p.ExpectAnswer(3000, "/uploads", "[photo]")
		})
	}
}

// Snapshots of these old versions contain no files, so a deployed app is restored with its secret and waits for a deploy.
func TestFormerSnapshots(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	for i, commit := range []string{fixture.FirstRelease, fixture.DeployRelease, fixture.ServicesRelease} {
		t.Run(commit[:7], func(t *testing.T) {
			old, l, file := lab.Release(t, commit), lab.New(t, 2), filepath.Join(t.TempDir(), "backup")
			n := l.Host(1).Prepare()
			n.Program = old
			n.Restart()
			n.Voters(30*time.Second, 1, 1)
			p, command := project.New(t, l, n, "name: shop, script: server.js, secret_env: { GREETING: sesame }"), []string{"deploy"}
			if i == 0 { // the first version has no deploy command
				command = []string{"start", "meshnode.yaml"}
			}
			for _, args := range [][]string{command, {"set", "idle_timeout=1h"}, {"snapshot", "save", file}} {
				if r := n.RunIn(p.Dir, old, args...); r.Code != 0 {
					t.Fatalf("the former %v: exit %d\n%s%s", args, r.Code, r.Out, r.Err)
				}
			}
			n.Kill()
			p.N = l.Host(2).Start()
			p.N.Voters(30*time.Second, 1, 1)
			if r := p.N.Must("snapshot", "restore", "-yes", file); i > 0 {
				project.ExpectText(t, r, "shop: has its settings and secrets, and waits for its files")
				p.Apps("name: shop, script: server.js, secret_env: [GREETING]")
				p.Deploy(0, "-settle", "0")
			}
			p.ExpectAnswer(3000, "/", "1sesame")
			project.ExpectText(t, p.N.Must("set"), "1h0m0s")
		})
	}
}

// A shared file is preserved when a worker started by an older meshnode saves it on exit, after the upgrade.
func TestSharedFileOfAFormerRelease(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	old, l := lab.Release(t, fixture.ServicesRelease), lab.New(t, 1)
	n := l.Host(1).Prepare()
	n.Program = old
	n.Restart()
	n.Voters(30*time.Second, 1, 1)
	p := project.New(t, l, n, "name: shop, script: server.js, instances: 2, shared_paths: [db.json]")
	p.Write("db.json", "")
	p.Write("server.js", `const fs = require('fs'), seen = fs.readFileSync('db.json', 'utf8'), own = 'db.' + process.pid
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => {
  fs.writeFileSync(own, seen + fs.readFileSync('VERSION')); fs.renameSync(own, 'db.json'); process.exit(0)
})
require('http').createServer((q, s) => s.end('saved ' + seen)).listen(3000)`)
	for _, args := range [][]string{{"deploy", "-settle", "0", p.Dir}, {"upgrade", fixture.Another(t, "meshnode-next")}} {
		if r := n.RunBy(old, args...); r.Code != 0 {
			t.Fatalf("the former %v: exit %d\n%s%s", args, r.Code, r.Out, r.Err)
		}
	}
	n.Voters(30*time.Second, 1, 1)
	p.Release("2", 0)
	p.Release("3", 0)
	for range 4 {
		p.ExpectAnswer(3000, "/", "saved 12")
	}
}

func TestUserFlagOfTheFirstDeployingReleaseStays(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	old, l := lab.Release(t, fixture.DeployRelease), lab.New(t, 1)
	if !l.Spaces() {
		t.Skip("needs root")
	}
	n := l.Host(1).Prepare()
	n.Program = old
	n.Restart()
	n.Voters(30*time.Second, 1, 1)
	p := project.New(t, l, n, "name: shop, script: server.js")
	for _, dir := range []string{n.Dir, p.Notes} {
		fixture.RunShell(t, dir, `while [ "$PWD" != /tmp ] && [ "$PWD" != / ] && [ "$PWD" != "$TMPDIR" ]; do chmod o+x .; cd ..; done`)
	}
	for _, args := range [][]string{{"deploy", "-user", "40001", p.Dir}, {"upgrade", fixture.Another(t, "meshnode-next")}} {
		if r := n.RunBy(old, args...); r.Code != 0 {
			t.Fatalf("the former %v: exit %d\n%s%s", args, r.Code, r.Out, r.Err)
		}
	}
	n.Voters(30*time.Second, 1, 1)
	project.ExpectText(t, p.Release("2", 0), "shop keeps -user=40001")
	p.ExpectAnswer(3000, "/user", "40001")
}
