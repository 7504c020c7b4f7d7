package workers

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/suite"
)

// awaitSoleRunner waits until exactly one process runs, on a server other than except, and returns that server.
func awaitSoleRunner(t *testing.T, nodes []*lab.Node, logDir, except string, timeout time.Duration) *lab.Node {
	t.Helper()
	var current *lab.Node
	took := lab.Eventually(t, timeout, func() error {
		running := suite.ReadRunning(t, logDir)
		if len(running) != 1 || running[0].Node == except {
			return fmt.Errorf("it runs as %+v, want one process, and not on %q", running, except)
		}
		current = nodes[slices.IndexFunc(nodes, func(n *lab.Node) bool { return n.Name == running[0].Node })]
		return nil
	})
	t.Logf("it runs on %s after %s", current.Name, took.Round(10*time.Millisecond))
	return current
}

// A program with "total: 1" runs on one server, and moves if that server is killed or partitioned. The old process always exits before the
// new one starts.
func TestOnceInTheCluster(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	l := lab.New(t, 3)
	if !l.Spaces() {
		t.Skip("no right to pull cables: needs network namespaces")
	}
	nodes := l.Cluster()
	logDir := lab.AppDir(t)
	r := nodes[0].Must("start", "-n", "mailer", "-total", "1", "-env", "NOTES="+logDir, lab.App(t, "once.js"))
	if !strings.Contains(r.Out, "1 of 1 worker ready on 1 node") {
		t.Errorf("start: %s%s", r.Out, r.Err)
	}
	first := awaitSoleRunner(t, nodes, logDir, "", 10*time.Second)
	first.Kill()
	second := awaitSoleRunner(t, nodes, logDir, first.Name, 30*time.Second)
	first.Restart()
	second.Voters(20*time.Second, 3, 3)
	second.Cut()
	third := awaitSoleRunner(t, nodes, logDir, second.Name, 30*time.Second)
	second.Mend()
	second.Voters(30*time.Second, 3, 3)
	if current := awaitSoleRunner(t, nodes, logDir, second.Name, 5*time.Second); current != third {
		t.Errorf("it moved from %s to %s though nothing happened there", third.Name, current.Name)
	}
	third.Must("reload", "mailer")
	suite.CheckRanAlone(t, logDir)
	if out := third.Must("describe", "mailer").Out; !strings.Contains(out, "workers in the cluster  1, on "+third.Name) {
		t.Errorf("describe:\n%s", out)
	}
	if r := third.Run("start", "-n", "other", "-total", "1", "-on-zone", "moon", lab.App(t, "once.js")); r.Code == 0 || !strings.Contains(r.Err, "none fits the zone moon") {
		t.Errorf("no server may run it: exit %d\n%s", r.Code, r.Err)
	}
}

// No request is lost when an app that runs on every server gets a cluster-wide total, is scaled, and is restricted to some servers.
func TestWorkersMoveWithoutLoss(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	l := lab.New(t, 3)
	nodes := l.Cluster()
	start := func(args ...string) {
		nodes[0].Must("start", append(args, "-n", "web", "-i", "1", "-replace", lab.App(t, "plain.js"))...)
	}
	start()
	load := suite.LoadOn(t, 200, l, nodes)
	for _, step := range []struct {
		do   func()
		want string
	}{
		{func() { start("-total", "2") }, "2/2"},
		{func() { nodes[1].Must("scale", "web", "+2") }, "4/4"},
		{func() { start("-total", "4", "-on-node", "h2,h3") }, "4/4"},
		{func() { start("-total", "", "-on-node", "") }, "3/3"},
	} {
		step.do()
		lab.Eventually(t, 30*time.Second, func() error {
			if out := nodes[2].Must("status").Out; !strings.Contains(out, step.want) {
				return fmt.Errorf("want %s:\n%s", step.want, out)
			}
			return nil
		})
	}
	suite.Lost(t, "workers that move", load)
}

// A pinned program with "total: 1", such as a database, never runs twice at once, whether it is reloaded, killed or moved.
func TestPinnedRunsAlone(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	l := lab.New(t, 2)
	nodes := l.Cluster()
	logDir := lab.AppDir(t)
	start := func(on string) string {
		t.Helper()
		return nodes[0].Must("start", "-n", "db", "-total", "1", "-pinned", "-on-node", on, "-replace", "-env", "NOTES="+logDir,
			lab.App(t, "once.js")).Out
	}
	start("h1")
	current := awaitSoleRunner(t, nodes, logDir, "", 10*time.Second)
	for round := range 3 {
		current.Must("reload", "db")
		all, err := current.Workers()
		if err != nil || len(all) != 1 {
			t.Fatal(all, err)
		}
		before := len(suite.ReadLifetimes(t, logDir))
		if err := syscall.Kill(all[0].PID, syscall.SIGKILL); err != nil {
			t.Fatal(err)
		}
		if round == 2 { // move the app while its restart is pending
			break
		}
		lab.Eventually(t, 10*time.Second, func() error {
			if len(suite.ReadLifetimes(t, logDir)) == before {
				return errors.New("the killed worker is not started again")
			}
			return nil
		})
	}
	if out := start("h2"); !strings.Contains(out, "1 of 1 worker ready on 1 node") {
		t.Errorf("start on another server: %s", out)
	}
	if l := suite.ReadLifetimes(t, logDir); l[len(l)-1].Node != "h2" {
		t.Errorf("start has ended, and it runs on %s", l[len(l)-1].Node)
	}
	suite.CheckRanAlone(t, logDir)
}
