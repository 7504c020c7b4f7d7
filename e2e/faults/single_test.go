package faults

import (
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"meshnode/e2e/fixture"
	"meshnode/e2e/lab"
	"meshnode/e2e/suite"
	"meshnode/node/api"
)

// solitary is an app with total: 1, whose processes note when they run.
type solitary struct {
	t      *testing.T
	name   string
	notes  string
	pinned bool
	nodes  []*lab.Node
	home   int // the server that a pinned one was given last
}

// start starts the app, or moves it if it is there and pinned.
func (s *solitary) start(server int) {
	s.t.Helper()
	args := []string{"-n", s.name, "-total", "1", "-replace", "-env", "NOTES=" + s.notes}
	if s.pinned {
		s.home = server
		args = append(args, "-pinned", "-on-node", s.nodes[server].Name)
	}
	s.nodes[(server+1)%len(s.nodes)].Must("start", append(args, lab.App(s.t, "once.js"))...)
}

// runs waits until exactly one process runs, where it may, and returns its server and when it began, which is later than after.
func (s *solitary) runs(after int64) (*lab.Node, suite.Lifetime) {
	s.t.Helper()
	var at *lab.Node
	var now suite.Lifetime
	lab.Eventually(s.t, 60*time.Second, func() error {
		on := suite.ReadRunning(s.t, s.notes)
		if len(on) != 1 || on[0].Began <= after || s.pinned && on[0].Node != s.nodes[s.home].Name {
			return fmt.Errorf("%s runs as %+v", s.name, on)
		}
		now = on[0]
		at = s.nodes[slices.IndexFunc(s.nodes, func(n *lab.Node) bool { return n.Name == now.Node })]
		return nil
	})
	return at, now
}

// changesOfOne are what may happen to such an app and its server. Most end its process.
var changesOfOne = []struct {
	name string
	ends bool
	do   func(s *solitary, at *lab.Node)
}{
	{"reload", true, func(s *solitary, at *lab.Node) { at.Must("reload", s.name) }},
	{"kill the worker", true, func(s *solitary, at *lab.Node) {
		all, err := at.Workers()
		i := slices.IndexFunc(all, func(w api.WorkerStatus) bool { return w.App == s.name && w.PID > 0 })
		if err != nil || i < 0 {
			s.t.Fatalf("%s has no worker of %s: %v", at.Name, s.name, err)
		}
		_ = syscall.Kill(all[i].PID, syscall.SIGKILL)
	}},
	{"restart", true, func(s *solitary, at *lab.Node) { at.Must("restart", s.name) }},
	{"kill the node process", false, func(_ *solitary, at *lab.Node) { _ = syscall.Kill(at.Inner(), syscall.SIGKILL) }},
	{"move", false, func(s *solitary, _ *lab.Node) { s.start((s.home + 1) % len(s.nodes)) }},
	{"upgrade", false, func(s *solitary, at *lab.Node) { at.Must("upgrade", fixture.Another(s.t, "meshnode-next")) }},
	{"restart the server", true, func(s *solitary, at *lab.Node) {
		if err := at.Stop(30 * time.Second); err != nil {
			s.t.Error(err)
		}
		at.Restart()
	}},
	{"reload while the worker is killed", true, func(s *solitary, at *lab.Node) {
		all, _ := at.Workers()
		for _, w := range all {
			if w.App == s.name && w.PID > 0 {
				_ = syscall.Kill(w.PID, syscall.SIGKILL)
			}
		}
		at.Must("reload", s.name)
	}},
	{"kill the server", true, func(_ *solitary, at *lab.Node) { at.Kill(); at.Restart() }},
	{"cut the cable", false, func(s *solitary, at *lab.Node) {
		at.Cut()
		s.nodes[(slices.Index(s.nodes, at)+1)%len(s.nodes)].Voters(30*time.Second, len(s.nodes)-1, len(s.nodes))
		at.Mend()
	}},
}

// An app with total: 1, such as a database, runs at every time at most once: through reloads, deaths of its worker, of its node and its server, upgrades and moves. make
// test-faults has 50 of them for a pinned app, and 50 for one that may go to any server.
func TestRunsAloneThroughEverything(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	rounds := len(changesOfOne)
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
			s := &solitary{t: t, name: "db", notes: t.TempDir(), pinned: pinned, nodes: l.Cluster()}
			s.start(0)
			for i := range rounds {
				at, before := s.runs(0)
				change := changesOfOne[i%len(changesOfOne)]
				begun := time.Now()
				change.do(s, at)
				ended := int64(0)
				if change.ends {
					ended = before.Began
				}
				now, after := s.runs(ended)
				now.Voters(60*time.Second, 3, 3)
				t.Logf("%d, %s: on %s and then on %s, the same process: %v, after %s", i+1, change.name, at.Name, now.Name, before.Began == after.Began, time.Since(begun).Round(100*time.Millisecond))
				for _, n := range s.nodes {
					if strings.Contains(n.Output(), "panic: ") {
						t.Fatalf("%s: panic", n.Name)
					}
				}
			}
			suite.CheckRanAlone(t, s.notes)
			t.Logf("%d changes, %d processes, never two at once", rounds, len(suite.ReadLifetimes(t, s.notes)))
		})
	}
}
