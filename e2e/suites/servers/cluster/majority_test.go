package cluster

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/suite"
)

// awaitQuorumWarning waits until status warns that losing one more server would cost the quorum. text and remedy are the expected prefixes;
// if both are "", it waits for the warning to be absent.
func awaitQuorumWarning(t *testing.T, n *lab.Node, text, remedy string, timeout time.Duration) {
	t.Helper()
	lab.Eventually(t, timeout, func() error {
		s, err := n.Status()
		if err != nil {
			return err
		}
		for _, w := range s.Warnings {
			if strings.Contains(w.What, suite.FragileWarning) {
				if text != "" && strings.HasPrefix(w.What, text) && strings.HasPrefix(w.Remedy, remedy) {
					return nil
				}
				return fmt.Errorf("%s warns: %+v", n.Name, w)
			}
		}
		if text != "" {
			return fmt.Errorf("%s does not warn: %+v", n.Name, s.Warnings)
		}
		return nil
	})
}

// A small third server without workers keeps the quorum when one of the other two dies. Status warns only while the next loss would cost
// the quorum.
func TestSmallThirdServer(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	l := lab.New(t, 3)
	join := l.Host(1).IP + ":7946"
	first := l.Host(1).Start("-join", join)
	first.Voters(20*time.Second, 1, 1)
	awaitQuorumWarning(t, first, "", "", 0)
	second := l.Host(2).Start("-join", join)
	second.Voters(20*time.Second, 2, 1)
	awaitQuorumWarning(t, second, "if h1 is lost, ",
		"add a third server; a small one that takes no workers is enough: meshnode -no-workers", 0)
	third := l.Host(3).Start("-join", join, "-no-workers")
	second.Voters(20*time.Second, 3, 3) // queried next, and may be the last to know
	awaitQuorumWarning(t, second, "", "", 0)

	second.Must("start", "-n", "web", "-i", "2", lab.App(t, "plain.js"))
	suite.Ready(t, third, 4, 20*time.Second)
	first.SignalAll(syscall.SIGKILL) // the leader, with its workers
	first.Kill()
	begun := time.Now()
	suite.AwaitWritable(t, second, 15*time.Second)
	t.Logf("changes go on %.1f s after the leader's death", time.Since(begun).Seconds())
	suite.AwaitMember(t, second, "h1", "failed", 10*time.Second)
	suite.AwaitMember(t, third, "h1", "failed", 10*time.Second)
	awaitQuorumWarning(t, third, "if one more of h2, h3 is lost, ", "start h1 again", 0)
	third.Must("scale", "web", "3")
	ws, err := third.Workers()
	if err != nil {
		t.Fatal(err)
	}
	for _, w := range ws {
		if w.Node != second.Name {
			t.Errorf("%s runs worker %s", w.Node, w.Worker)
		}
	}
	if len(ws) != 3 {
		t.Errorf("%d workers, want 3", len(ws))
	}
	byWorker, err := lab.Many(l.Client(true), third.URL(3000, "/?ms=5"), 100, 8)
	if err != nil || len(byWorker) != 3 {
		t.Errorf("100 connections to the server without workers: %v, %v", byWorker, err)
	}
	first.Restart()
	third.Voters(20*time.Second, 3, 3)
	awaitQuorumWarning(t, third, "", "", 10*time.Second)
}

// Servers that join a single one become voters as soon as both have the configuration, without the usual 2 s wait for stability, because
// the cluster tolerates no failure until it has three voters.
func TestVotesOfAYoungCluster(t *testing.T) {
	lab.Alone(t)
	l := lab.New(t, 3)
	join := l.Host(1).IP + ":7946"
	first := l.Host(1).Start("-join", join)
	first.Voters(20*time.Second, 1, 1)
	begun := time.Now()
	second, third := l.Host(2).Start("-join", join), l.Host(3).Start("-join", join)
	first.Voters(20*time.Second, 3, 3)
	var joined, voted time.Time
	for _, n := range []*lab.Node{second, third} {
		if at := first.Logged("member joined: peer="+n.Name+" ", begun); at.After(joined) {
			joined = at
		}
		if at := first.Logged("servers changed: what=add-voter peer="+n.Name+"-", begun); at.After(voted) {
			voted = at
		}
	}
	took := voted.Sub(joined)
	t.Logf("three votes %d ms after the last server joined", took.Milliseconds())
	if joined.IsZero() || voted.IsZero() || took > 1500*time.Millisecond {
		t.Errorf("joined %v, voted %v", joined, voted)
	}
}
