package deploys

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/suite"
)

// startFlaky starts release 1 of an app on three servers. After its first start, each worker of that release fails failCount starts. It
// returns the servers in rollout order, and a function that builds the arguments for further releases.
func startFlaky(t *testing.T, nodes []*lab.Node, failCount int) (first, second, leader *lab.Node, release func(env ...string) []string) {
	t.Helper()
	leader, others := suite.LeaderOf(t, nodes)
	counts := lab.AppDir(t)
	release = func(env ...string) []string {
		out := []string{"-n", "web", "-i", "2", "-replace", "-wave", "1"}
		for _, e := range append(env, "COUNTS="+counts, fmt.Sprint("FAILS=", failCount)) {
			out = append(out, "-env", e)
		}
		return append(out, lab.App(t, "wayback.js"))
	}
	nodes[0].Must("start", release("V=1")...)
	return others[0], others[1], leader, release
}

// awaitRolledBack waits until every server runs release 1 and has no worker of the refused release 2.
func awaitRolledBack(t *testing.T, n *lab.Node, timeout time.Duration) {
	t.Helper()
	begun := time.Now()
	lab.Eventually(t, timeout, func() error {
		byNode, err := suite.Versions(n)
		if err != nil {
			return err
		}
		for node, releases := range byNode {
			if releases[2] > 0 || releases[1] == 0 {
				return fmt.Errorf("%s: %v", node, releases)
			}
		}
		return nil
	})
	t.Logf("gone everywhere after %s", time.Since(begun).Round(100*time.Millisecond))
}

// A refused release is removed from all servers, even if the previous release fails its first two starts during the rollback.
func TestRefusedReleaseIsGone(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	l := lab.New(t, 3)
	nodes := l.Cluster()
	first, second, _, release := startFlaky(t, nodes, 2)
	load := suite.LoadOn(t, 200, l, nodes)
	r := nodes[0].Run("start", release("V=2", "BREAK_ON="+second.Name)...)
	for _, want := range []string{"release 2 is refused, release 1 goes on everywhere", second.Name + ": exited with code 1", "trying again: "} {
		if r.Code != 2 || !strings.Contains(r.Err, want) {
			t.Errorf("exit %d, want 2 and %q:\n%s", r.Code, want, r.Err)
		}
	}
	byNode, err := suite.Versions(nodes[0])
	if err != nil || byNode[first.Name][1] != 2 || byNode[first.Name][2] != 0 {
		t.Errorf("the verb says that release 1 goes on everywhere, and the servers have %v (%v)", byNode, err)
	}
	suite.Lost(t, "the way back, with failures", load)
}

// While the previous release cannot restart, the refused one keeps serving where it already ran, and list, status and describe report this.
// The next good release clears the warning.
func TestTwoReleasesAreSpokenOf(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	l := lab.New(t, 3)
	nodes := l.Cluster()
	first, second, _, release := startFlaky(t, nodes, 1000)
	r := nodes[0].Run("start", release("V=2", "BREAK_ON="+second.Name)...)
	if r.Code != 2 ||
		!strings.Contains(r.Err, "release 2 is refused") ||
		!strings.Contains(r.Err, "release 1 does not start again") ||
		strings.Contains(r.Err, "goes on everywhere") {
		t.Errorf("exit %d:\n%s", r.Code, r.Err)
	}
	mixed := fmt.Sprintf("web runs in several releases:\n  1 on %s\n  2 on %s\n", strings.Join(namesExcept(nodes, first), ", "), first.Name)
	reason := "web on " + first.Name + ": release 2, which was refused, still serves there, because release 1 does not start again: " +
		"exited with code 1"
	for command, want := range map[string]string{"list": mixed, "status": reason, "describe": reason} {
		args := []string{"web"}
		if command == "status" {
			args = nil
		}
		if out := nodes[0].Must(command, args...).Out; !strings.Contains(out, want) {
			t.Errorf("%s does not say %q:\n%s", command, want, out)
		}
	}
	nodes[0].Must("start", release("V=3")...)
	if out := nodes[0].Must("status").Out; strings.Contains(out, "refused") {
		t.Errorf("with another release all is well, and status says:\n%s", out)
	}
}

func namesExcept(nodes []*lab.Node, except *lab.Node) (out []string) {
	for _, n := range nodes {
		if n != except {
			out = append(out, n.Name)
		}
	}
	return out
}

// The rollback from a refused release completes even if the leader dies during it.
func TestLeaderDiesOnTheWayBack(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	l := lab.New(t, 3)
	nodes := l.Cluster()
	first, second, leader, release := startFlaky(t, nodes, 2)
	nodes[0].Must("start", append(release("V=2", "BREAK_ON="+second.Name), "-detach")...)
	lab.Eventually(t, 60*time.Second, func() error {
		if r := first.Run("releases", "web"); !strings.Contains(r.Out, "refused") {
			return fmt.Errorf("release 2 is not refused yet:\n%s", r.Out)
		}
		return nil
	})
	leader.Kill()
	awaitRolledBack(t, first, time.Minute)
}
