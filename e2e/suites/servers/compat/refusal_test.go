package compat

import (
	"errors"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/suite"
)

// remedy names the version to which a refusal sends the user.
const remedy = "to 0.1.0"

// servingNode is a cluster of one server with an app, which a refusal must leave as it is.
type servingNode struct {
	*lab.Node
	t       *testing.T
	lab     *lab.Lab
	workers map[int]bool
	inner   int // the node's process
}

func startServing(t *testing.T, program string) servingNode {
	t.Helper()
	l := lab.New(t, 2)
	n := l.Host(1).Prepare()
	n.Program = program
	n.Restart()
	n.Voters(30*time.Second, 1, 1)
	r := n.RunBy(program, "start", "-n", "web", "-i", "1", "-settle", "0", lab.App(t, "plain.js"))
	if r.Code != 0 {
		t.Fatalf("start: exit %d\n%s%s", r.Code, r.Out, r.Err)
	}
	suite.AwaitServing(t, l, []*lab.Node{n})
	return servingNode{Node: n, t: t, lab: l, workers: suite.Pids(t, n), inner: n.Inner()}
}

// join starts a second server, and waits until it has printed the refusal.
func (s servingNode) join(program string) *lab.Node {
	s.t.Helper()
	n := s.lab.Host(2).Prepare("-join", s.IP)
	n.Program = program
	n.Restart()
	awaitRemedy(s.t, n)
	return n
}

func awaitRemedy(t *testing.T, n *lab.Node) {
	t.Helper()
	lab.Eventually(t, 30*time.Second, func() error {
		if !strings.Contains(n.Output(), remedy) {
			return errors.New(n.Output())
		}
		return nil
	})
	t.Log(suite.LineWith(n.Output(), remedy))
}

func (s servingNode) expectUnharmed() {
	s.t.Helper()
	status, err := s.Status()
	if err != nil || len(status.Members) != 1 || !status.Quorum {
		s.t.Errorf("members %+v, quorum %t: %v", status.Members, status.Quorum, err)
	}
	if now := s.Inner(); now != s.inner {
		s.t.Errorf("the node was process %d and is %d", s.inner, now)
	}
	suite.AwaitSameWorkers(s.t, s.Node, s.workers)
	r := s.RunBy(s.Program, "set", "idle_timeout=1h")
	if r.Code != 0 {
		s.t.Errorf("its own client cannot change it: exit %d\n%s%s", r.Code, r.Out, r.Err)
	}
}

func expectRefusal(t *testing.T, r lab.Result) {
	t.Helper()
	if r.Code == 0 || strings.Count(r.Err, "meshnode: ") != 1 || !strings.Contains(suite.LineWith(r.Err, "meshnode: "), remedy) {
		t.Errorf("want one line that names %s: exit %d\n%s%s", remedy, r.Code, r.Out, r.Err)
	}
	t.Log(r.Err)
}

func TestTooOldServerIsRefused(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	old, current := lab.Release(t, fixture.IsolationRelease), lab.Binary(t)
	run := func(name, program string, try func(t *testing.T, s servingNode)) {
		t.Run(name, func(t *testing.T) {
			s := startServing(t, program)
			load := suite.LoadOn(t, 50, s.lab, []*lab.Node{s.Node})
			try(t, s)
			s.expectUnharmed()
			suite.Lost(t, name, load)
		})
	}
	run("it joins", current, func(_ *testing.T, s servingNode) {
		s.join(old)
	})
	run("it is joined", old, func(t *testing.T, s servingNode) {
		code, out, err := s.join(current).Exited(30 * time.Second)
		if err != nil {
			t.Fatal(err)
		}
		suite.ExpectErrorLine(t, code, out, remedy)
	})
	run("it is upgraded", old, func(t *testing.T, s servingNode) {
		expectRefusal(t, s.RunBy(current, "upgrade", current))
		r := s.RunBy(old, "upgrade", current) // the old client prints only its own words, so the remedy is in the node's log
		if r.Code == 0 {
			t.Errorf("the old client has upgraded it:\n%s%s", r.Out, r.Err)
		}
		awaitRemedy(t, s.Node)
	})
	run("it gets a deploy", old, func(t *testing.T, s servingNode) {
		expectRefusal(t, s.Run("deploy", suite.NewShop(t, s.Node).Dir))
	})
}
