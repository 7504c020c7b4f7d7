package deploys

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/suite"
)

// refusing starts release 1 of an app on three servers. What it returns are the first two servers that have their turn, and the arguments for further releases:
// of release 1 every worker after the first fails its first starts, so many.
func refusing(t *testing.T, nodes []*lab.Node, fails int) (first, second, leader *lab.Node, release func(env ...string) []string) {
	t.Helper()
	leader, others := suite.LeaderOf(t, nodes)
	counts := t.TempDir()
	release = func(env ...string) []string {
		out := []string{"-n", "web", "-i", "2", "-replace", "-wave", "1"}
		for _, e := range append(env, "COUNTS="+counts, fmt.Sprint("FAILS=", fails)) {
			out = append(out, "-env", e)
		}
		return append(out, lab.App(t, "wayback.js"))
	}
	nodes[0].Must("start", release("V=1")...)
	return others[0], others[1], leader, release
}

// goneEverywhere waits until no worker of a refused release is left.
func goneEverywhere(t *testing.T, n *lab.Node, within time.Duration) {
	t.Helper()
	begun := time.Now()
	lab.Eventually(t, within, func() error {
		by, err := suite.Versions(n)
		if err != nil {
			return err
		}
		for node, releases := range by {
			if releases[2] > 0 || releases[1] == 0 {
				return fmt.Errorf("%s: %v", node, releases)
			}
		}
		return nil
	})
	t.Logf("gone everywhere after %s", time.Since(begun).Round(100*time.Millisecond))
}

// A refused release is gone from the servers that had it, also where the former one fails its first two starts on the way back.
func TestRefusedReleaseIsGone(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	l := lab.New(t, 3)
	nodes := l.Cluster()
	first, second, _, release := refusing(t, nodes, 2)
	load := suite.LoadOn(t, 200, l, nodes)
	r := nodes[0].Run("start", release("V=2", "BREAK_ON="+second.Name)...)
	for _, want := range []string{"release 2 is refused, release 1 goes on everywhere", second.Name + ": exited with code 1", "trying again: "} {
		if r.Code != 2 || !strings.Contains(r.Err, want) {
			t.Errorf("exit %d, want 2 and %q:\n%s", r.Code, want, r.Err)
		}
	}
	by, err := suite.Versions(nodes[0])
	if err != nil || by[first.Name][1] != 2 || by[first.Name][2] != 0 {
		t.Errorf("the verb says that release 1 goes on everywhere, and the servers have %v (%v)", by, err)
	}
	suite.Lost(t, "the way back, with failures", load)
}

// While the former release does not start again, the refused one serves on where it was, and every view of the cluster says so. Once it does, that is over.
func TestTwoReleasesAreSpokenOf(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	l := lab.New(t, 3)
	nodes := l.Cluster()
	first, second, _, release := refusing(t, nodes, 1000)
	r := nodes[0].Run("start", release("V=2", "BREAK_ON="+second.Name)...)
	if r.Code != 2 || !strings.Contains(r.Err, "release 2 is refused") || !strings.Contains(r.Err, "release 1 does not start again") || strings.Contains(r.Err, "goes on everywhere") {
		t.Errorf("exit %d:\n%s", r.Code, r.Err)
	}
	mixed := fmt.Sprintf("web runs in several releases:\n  1 on %s\n  2 on %s\n", strings.Join(without(nodes, first), ", "), first.Name)
	why := "web on " + first.Name + ": release 2, which was refused, still serves there, because release 1 does not start again: exited with code 1"
	for verb, want := range map[string]string{"list": mixed, "status": why, "describe": why} {
		args := []string{"web"}
		if verb == "status" {
			args = nil
		}
		if out := nodes[0].Must(verb, args...).Out; !strings.Contains(out, want) {
			t.Errorf("%s does not say %q:\n%s", verb, want, out)
		}
	}
	nodes[0].Must("start", release("V=3")...)
	if out := nodes[0].Must("status").Out; strings.Contains(out, "refused") {
		t.Errorf("with another release all is well, and status says:\n%s", out)
	}
}

// without are the names of the other nodes.
func without(nodes []*lab.Node, one *lab.Node) (out []string) {
	for _, n := range nodes {
		if n != one {
			out = append(out, n.Name)
		}
	}
	return out
}

// The leader dies on the way back from a refused release: the others go back all the same.
func TestLeaderDiesOnTheWayBack(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	l := lab.New(t, 3)
	nodes := l.Cluster()
	first, second, leader, release := refusing(t, nodes, 2)
	nodes[0].Must("start", append(release("V=2", "BREAK_ON="+second.Name), "-detach")...)
	lab.Eventually(t, 60*time.Second, func() error {
		if r := first.Run("releases", "web"); !strings.Contains(r.Out, "refused") {
			return fmt.Errorf("release 2 is not refused yet:\n%s", r.Out)
		}
		return nil
	})
	leader.Kill()
	goneEverywhere(t, first, time.Minute)
}
