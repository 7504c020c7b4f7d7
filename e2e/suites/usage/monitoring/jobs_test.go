package monitoring

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/project"
	"meshnode/e2e/support/suite"
)

func TestLongJobFinishesAndIsReported(t *testing.T) {
	lab.Beside(t)
	c, dir := startCluster(t, 1), lab.AppDir(t)
	n := c.nodes[0]
	n.Must("start", "-n", "sync", "-total", "1", "-no-autorestart", "-cron", "*/2 * * * * *", "-detach", "-cwd", dir,
		"echo began >>runs; until [ -e go ]; do sleep 0.2; done; true")
	suite.AwaitOutput(t, n, "sync has skipped its run", "status")
	n.Must("upgrade", lab.Binary(t))
	c.awaitMessage("job_skipped", 1, "started")
	if runs, err := os.ReadFile(filepath.Join(dir, "runs")); string(runs) != "began\n" {
		t.Errorf("the runs: %q, %v", runs, err)
	}
	project.ExpectText(t, n.Must("describe", "sync"), "last success: none", "next run:     2", "running", "skipped")
	if err := os.WriteFile(filepath.Join(dir, "go"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	suite.AwaitOutput(t, n, "last success: 2", "describe", "sync")
	if r := n.Must("status"); strings.Contains(r.Out+r.Err, "skipped") {
		t.Errorf("after a success:\n%s%s", r.Out, r.Err)
	}
}

func TestTimeoutFailsAStep(t *testing.T) {
	lab.Beside(t)
	c := startCluster(t, 1)
	p := project.New(t, c.Lab, c.nodes[0], project.Migration+", timeout: 2s")
	p.Write("migrate.sh", "trap 'exit 0' TERM INT; sleep 1000 & wait")
	project.ExpectText(t, p.Deploy(1), "longer than its timeout of 2s")
}
