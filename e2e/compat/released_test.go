package compat

import (
	"path/filepath"
	"testing"
	"time"

	"meshnode/e2e/fixture"
	"meshnode/e2e/former"
	"meshnode/e2e/lab"
	"meshnode/e2e/project"
)

func TestUpgradeOfTheLastRelease(t *testing.T) {
	lab.Beside(t)
	former.UpgradeCluster(t, fixture.LastRelease())
}

// The snapshot has the files of the deployed app, so it serves on an empty server without a deploy.
func TestSnapshotOfTheLastRelease(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	old, l, file := lab.Release(t, fixture.LastRelease()), lab.New(t, 2), filepath.Join(t.TempDir(), "backup")
	n := l.Host(1).Prepare()
	n.Program = old
	n.Restart()
	n.Voters(30*time.Second, 1, 1)
	p := project.New(t, l, n, "name: shop, script: server.js, secret_env: { GREETING: sesame }")
	for _, args := range [][]string{{"deploy", "-settle", "0"}, {"set", "idle_timeout=1h"}, {"snapshot", "save", file}} {
		if r := n.RunIn(p.Dir, old, args...); r.Code != 0 {
			t.Fatalf("the former %v: exit %d\n%s%s", args, r.Code, r.Out, r.Err)
		}
	}
	n.Kill()
	p.N = l.Host(2).Start()
	p.N.Voters(30*time.Second, 1, 1)
	p.N.Must("snapshot", "restore", "-yes", file)
	p.ExpectAnswer(3000, "/", "1sesame")
	project.ExpectText(t, p.N.Must("set"), "1h0m0s")
}
