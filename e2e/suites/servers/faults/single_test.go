package faults

import (
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/suite"
	"meshnode/node/portable/api"
)

// singleton is an app with total: 1 whose processes record their lifetimes in recordDir.
type singleton struct {
	t         *testing.T
	name      string
	recordDir string
	pinned    bool
	nodes     []*lab.Node
	pinnedTo  int // index into nodes
}

// start starts or replaces the app. A pinned app is moved to the given server.
func (s *singleton) start(server int) {
	s.t.Helper()
	args := []string{"-n", s.name, "-total", "1", "-replace", "-env", "NOTES=" + s.recordDir}
	if s.pinned {
		s.pinnedTo = server
		args = append(args, "-pinned", "-on-node", s.nodes[server].Name)
	}
	s.nodes[(server+1)%len(s.nodes)].Must("start", append(args, lab.App(s.t, "once.js"))...)
}

// awaitRunning waits until exactly one process runs, on an allowed server and started later than after. It returns the process's server and
// lifetime.
func (s *singleton) awaitRunning(after int64) (*lab.Node, suite.Lifetime) {
	s.t.Helper()
	var host *lab.Node
	var now suite.Lifetime
	lab.Eventually(s.t, 60*time.Second, func() error {
		running := suite.ReadRunning(s.t, s.recordDir)
		if len(running) != 1 ||
			running[0].Began <= after ||
			(s.pinned && running[0].Node != s.nodes[s.pinnedTo].Name) {
			return fmt.Errorf("%s runs as %+v", s.name, running)
		}
		now = running[0]
		host = s.nodes[slices.IndexFunc(s.nodes, func(n *lab.Node) bool { return n.Name == now.Node })]
		return nil
	})
	return host, now
}

// disruptions are the events that the test applies to the app and its server.
var disruptions = []struct {
	name        string
	endsProcess bool
	do          func(s *singleton, host *lab.Node)
}{
	{"reload", true, func(s *singleton, host *lab.Node) { host.Must("reload", s.name) }},
	{"kill the worker", true, func(s *singleton, host *lab.Node) {
		all, err := host.Workers()
		i := slices.IndexFunc(all, func(w api.WorkerStatus) bool { return w.App == s.name && w.PID > 0 })
		if err != nil || i < 0 {
			s.t.Fatalf("%s has no worker of %s: %v", host.Name, s.name, err)
		}
		_ = syscall.Kill(all[i].PID, syscall.SIGKILL)
	}},
	{"restart", true, func(s *singleton, host *lab.Node) { host.Must("restart", s.name) }},
	{"kill the node process", false, func(_ *singleton, host *lab.Node) { _ = syscall.Kill(host.Inner(), syscall.SIGKILL) }},
	{"move", false, func(s *singleton, _ *lab.Node) { s.start((s.pinnedTo + 1) % len(s.nodes)) }},
	{"upgrade", false, func(s *singleton, host *lab.Node) { host.Must("upgrade", fixture.Another(s.t, "meshnode-next")) }},
	{"restart the server", true, func(s *singleton, host *lab.Node) {
		if err := host.Stop(30 * time.Second); err != nil {
			s.t.Error(err)
		}
		host.Restart()
	}},
	{"reload while the worker is killed", true, func(s *singleton, host *lab.Node) {
		all, _ := host.Workers()
		for _, w := range all {
			if w.App == s.name && w.PID > 0 {
				_ = syscall.Kill(w.PID, syscall.SIGKILL)
			}
		}
		host.Must("reload", s.name)
	}},
	{"kill the server", true, func(_ *singleton, host *lab.Node) { host.Kill(); host.Restart() }},
	{"cut the cable", false, func(s *singleton, host *lab.Node) {
		host.Cut()
		s.nodes[(slices.Index(s.nodes, host)+1)%len(s.nodes)].Voters(30*time.Second, len(s.nodes)-1, len(s.nodes))
		host.Mend()
	}},
}

// An app with total: 1, such as a database, never runs twice at once during reloads, crashes, upgrades and moves. "make test-faults"
// applies 50 disruptions each to a pinned and an unpinned app.
func TestRunsAloneThroughEverything(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	rounds := len(disruptions)
	if suite.Full() {
		rounds = 50
	}
	for _, pinned := range []bool{false, true} {
		t.Run(map[bool]string{false: "any server", true: "pinned"}[pinned], func(t *testing.T) {
			t.Parallel()
			l := lab.New(t, 3)
			if !l.Spaces() {
				t.Skip("no right to pull cables: needs network namespaces")
			}
			s := &singleton{t: t, name: "db", recordDir: lab.AppDir(t), pinned: pinned, nodes: l.Cluster()}
			s.start(0)
			for i := range rounds {
				host, before := s.awaitRunning(0)
				change := disruptions[i%len(disruptions)]
				begun := time.Now()
				change.do(s, host)
				ended := int64(0)
				if change.endsProcess {
					ended = before.Began
				}
				now, after := s.awaitRunning(ended)
				now.Voters(60*time.Second, 3, 3)
				t.Logf("%d, %s: on %s and then on %s, the same process: %v, after %s", i+1, change.name, host.Name, now.Name,
					before.Began == after.Began, time.Since(begun).Round(100*time.Millisecond))
				for _, n := range s.nodes {
					if strings.Contains(n.Output(), "panic: ") {
						t.Fatalf("%s: panic", n.Name)
					}
				}
			}
			suite.CheckRanAlone(t, s.recordDir)
			t.Logf("%d changes, %d processes, never two at once", rounds, len(suite.ReadLifetimes(t, s.recordDir)))
		})
	}
}
