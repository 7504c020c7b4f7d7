package compat

import (
	"path/filepath"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/project"
)

// Each of these releases has written snapshots in another form. They hold one app with a secret, and a setting.
func TestFormerSnapshots(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	for commit, lacksFiles := range map[string]bool{
		fixture.FirstRelease:     false, // its app needs none
		fixture.DeployRelease:    true,
		fixture.ServicesRelease:  true,
		fixture.DatabasesRelease: false,
	} {
		t.Run(commit[:7], func(t *testing.T) {
			file := filepath.Join(t.TempDir(), "app.snap")
			fixture.RunShell(t, filepath.Join("testdata", commit[:7]), "gzip -d <app.snap.gz >"+file)
			l := lab.New(t, 1)
			l.Key = string(readTestdata(t, commit[:7]+"/app.key"))
			n := l.Host(1).Start()
			n.Voters(30*time.Second, 1, 1)
			p := project.New(t, l, n, "name: shop, script: server.js, secret_env: [GREETING]")
			restored := n.Must("snapshot", "restore", "-yes", file)
			if lacksFiles {
				project.ExpectText(t, restored, "shop: has its settings and secrets, and waits for its files")
				p.Deploy(0)
			}
			p.ExpectAnswer(3000, "/", "1sesame")
			project.ExpectText(t, n.Must("set"), "1h0m0s")
		})
	}
}
