package faults

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/suite"
	"meshnode/node/portable/api"
)

// A worker that has begun to drain keeps its connections when the node's process is replaced, and ends with the last of them.
func TestDrainGoesOnInTheNextNodeProcess(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	l := lab.New(t, 1)
	n := l.Cluster()[0]
	other := filepath.Join(t.TempDir(), "other.js")
	if err := os.WriteFile(other, []byte("require('net').createServer().listen(4000)"), 0o644); err != nil {
		t.Fatal(err)
	}
	upgrade := func() { n.Must("upgrade", fixture.Another(t, "meshnode-next")) }
	kill := func() {
		if err := syscall.Kill(n.Inner(), syscall.SIGKILL); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []struct {
		command string
		replace func()
	}{{"reload", kill}, {"stop", upgrade}, {"delete", kill}} {
		n.Must("start", "-n", "web", "-i", "1", "-settle", "0", lab.App(t, "counter.js"))
		old := suite.PidsOf(t, n)["h1/web/0"]
		conn := dialEcho(t, l, n)
		conn.ping(t, "before "+c.command)
		n.Must(c.command, "-detach", "web")
		lab.Eventually(t, 20*time.Second, func() error {
			workers, err := n.Workers()
			if err == nil && !slices.ContainsFunc(workers, func(w api.WorkerStatus) bool {
				return w.Status == "draining" || (w.Status == api.WorkerReady && w.PID != old)
			}) {
				err = fmt.Errorf("after %s no worker drains: %+v", c.command, workers)
			}
			return err
		})
		c.replace()
		// Starting an app proves that the new process has already dealt with the inherited worker.
		lab.Eventually(t, 30*time.Second, func() error { return suite.CheckAgreed(n) })
		n.Must("start", "-n", "other", "-i", "1", "-settle", "0", other)
		conn.ping(t, "after "+c.command+" and a new node process")
		n.Must("delete", "other")
		conn.conn.Close()
		lab.Eventually(t, 10*time.Second, func() error { return suite.Gone(old) })
		n.Run("delete", "web")
	}
}
