package deploys

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/suite"
)

// With -wave 1, a reload updates one server at a time, the leader last. No two servers run mixed releases at once.
func TestReloadGoesNodeByNode(t *testing.T) {
	lab.Beside(t)
	l, nodes, _ := suite.StartRolling(t, "-wave", "1")
	load := suite.LoadOn(t, 300, l, nodes)
	for release := uint64(2); ; release++ {
		leader, others := suite.LeaderOf(t, nodes)
		seen := recordReloadOrder(t, nodes, release)
		if now, _ := suite.LeaderOf(t, nodes); now != leader && release < 6 {
			t.Logf("the leader was %s and is %s, as happens on a busy machine: once more", leader.Name, now.Name)
			continue
		}
		if want := []string{others[0].Name, others[1].Name, leader.Name}; !slices.Equal(seen, want) {
			t.Errorf("turns %v, want %v", seen, want)
		}
		break
	}
	suite.Lost(t, "reload, one node at a time", load)
}

// recordReloadOrder reloads the app and returns the servers in the order in which they started the new release.
func recordReloadOrder(t *testing.T, nodes []*lab.Node, release uint64) (seen []string) {
	t.Helper()
	ended := make(chan lab.Result, 1)
	go func() { ended <- nodes[1].Run("reload", "web") }()
	var result *lab.Result
	for result == nil {
		select {
		case r := <-ended:
			result = &r
		default:
		}
		byNode, err := suite.Versions(nodes[0])
		if err != nil {
			t.Fatal(err)
		}
		var mixed []string
		for node, releases := range byNode {
			if len(releases) > 1 {
				mixed = append(mixed, node)
			}
			if releases[release] > 0 && !slices.Contains(seen, node) {
				seen = append(seen, node)
			}
		}
		if len(mixed) > 1 {
			t.Errorf("both releases run on %v: %v", mixed, byNode)
		}
	}
	if want := fmt.Sprintf("release %d runs, 6 of 6 workers ready on 3 nodes", release); result.Code != 0 || !strings.Contains(result.Out, want) {
		t.Errorf("reload: exit %d\n%s%s", result.Code, result.Out, result.Err)
	}
	return seen
}

// During a rollout, a second reload is refused with advice, scale still works, and rollback cancels the rollout.
func TestTwoReloadsAtOnce(t *testing.T) {
	lab.Beside(t)
	l, nodes, release := suite.StartRolling(t)
	load := suite.LoadOn(t, 200, l, nodes)
	nodes[0].Must("start", append(release("V=2", "START_MS=4000"), "-detach")...)
	r := nodes[1].Run("reload", "web")
	if r.Code != 2 || !strings.Contains(r.Err, "release 2 of web is still being rolled out") || !strings.Contains(r.Err, "meshnode rollback web") {
		t.Errorf("a second reload: exit %d\n%s", r.Code, r.Err)
	}
	if r := nodes[1].Must("status"); !strings.Contains(r.Out, "web: release 1 -> 2, ") {
		t.Errorf("status:\n%s", r.Out)
	}
	nodes[2].Must("scale", "web", "1")
	nodes[2].Must("rollback", "web")
	suite.AwaitRelease(t, nodes[1], 1, 3)
	suite.Lost(t, "a release taken back", load)
	if r := nodes[1].Must("releases", "web"); !strings.Contains(r.Out, "taken back") {
		t.Errorf("releases:\n%s", r.Out)
	}
	nodes[1].Must("reload", "web")
	suite.AwaitRelease(t, nodes[1], 3, 3)
}

// A stop-first app is down on only one server at a time, and the other servers serve its clients meanwhile.
func TestStopFirstAppIsServedByTheOthers(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	l := lab.New(t, 3)
	nodes := l.Cluster()
	nodes[0].Must("start", "-n", "web", "-i", "1", "-order", "stop-first", "-env", "START_MS=700", lab.App(t, "rolling.js"))
	load := suite.LoadOn(t, 200, l, nodes)
	nodes[1].Must("reload", "web")
	suite.AwaitRelease(t, nodes[0], 2, 3)
	suite.Lost(t, "reload of a stop-first app with one worker a server", load)
}

// A release that never listens is refused on the first server after the listen timeout. No running worker is replaced.
func TestReleaseThatNeverListens(t *testing.T) {
	lab.Beside(t)
	l, nodes, release := suite.StartRolling(t)
	_, others := suite.LeaderOf(t, nodes)
	before := suite.Pids(t, nodes[0])
	load := suite.LoadOn(t, 200, l, nodes)
	r := nodes[0].Run("start", append(release("V=2", "START_MS=60000"), "-listen-timeout", "2s")...)
	if r.Code != 2 || !strings.Contains(r.Err, "release 2 is refused, release 1 goes on everywhere ("+others[0].Name+": ") {
		t.Errorf("a release that never listens: exit %d\n%s", r.Code, r.Err)
	}
	t.Log(r.Err)
	if after := suite.Pids(t, nodes[0]); !maps.Equal(before, after) {
		t.Errorf("the workers were %v and are %v", before, after)
	}
	suite.Lost(t, "a release that never listens", load)
}

// If the node being updated dies, the rollout continues without it, and the node gets the release when it returns.
func TestNodeThatDiesInItsTurn(t *testing.T) {
	lab.Beside(t)
	l, nodes, release := suite.StartRolling(t)
	leader, others := suite.LeaderOf(t, nodes)
	load := suite.LoadOn(t, 200, l, []*lab.Node{leader, others[1]})
	ended := make(chan lab.Result, 1)
	go func() { ended <- leader.Run("start", release("V=2", "START_MS=700")...) }()
	lab.Eventually(t, 20*time.Second, func() error {
		s, err := leader.Status()
		if err == nil && (s.Apps[0].Rollout == nil || s.Apps[0].Rollout.Node != others[0].Name) {
			err = fmt.Errorf("it is not the turn of %s: %+v", others[0].Name, s.Apps[0].Rollout)
		}
		return err
	})
	inFlight := suite.CountUnderWay(load)
	others[0].Kill()
	if r := <-ended; r.Code != 0 {
		t.Errorf("exit %d\n%s%s", r.Code, r.Out, r.Err)
	}
	suite.LostAtMost(t, inFlight, "the node whose turn it is killed", load)
	others[0].Restart()
	suite.AwaitRelease(t, leader, 2, 6)
}

// A failed first release exits with code 1. Its fix goes to all servers at once, because there are no serving workers to protect. A server
// that joins during a rollout ends up with the new release.
func TestFirstReleaseThatFailsAndServerThatJoins(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	l := lab.New(t, 3)
	nodes := l.Cluster()
	script := []string{"-n", "web", "-i", "1", "-replace", lab.App(t, "rolling.js")}
	if r := nodes[0].Run("start", append([]string{"-env", "BREAK_ON=all"}, script...)...); r.Code != 1 || !strings.Contains(r.Err, "web: does not run") {
		t.Errorf("a first release that fails: exit %d\n%s", r.Code, r.Err)
	}
	r := nodes[1].Must("start", append([]string{"-env", "V=2", "-env", "BREAK_ON-"}, script...)...)
	if strings.Contains(r.Err, "turn") || !strings.Contains(r.Out, "release 2 runs, 3 of 3 workers ready on 3 nodes") {
		t.Errorf("what mends it:\n%s%s", r.Out, r.Err)
	}
	if r := nodes[2].Run("rollback", "web"); r.Code != 2 || !strings.Contains(r.Err, "no previous release that served") {
		t.Errorf("rollback to what never served: exit %d\n%s", r.Code, r.Err)
	}
	nodes[0].Must("start", append([]string{"-env", "V=3", "-env", "START_MS=1500", "-detach"}, script...)...)
	joining := l.AddHost().Start("-join", nodes[0].IP+":7946")
	first := uint64(0)
	lab.Eventually(t, 30*time.Second, func() error {
		byNode, err := suite.Versions(nodes[0])
		if err != nil {
			return err
		}
		for release := range byNode[joining.Name] {
			if first == 0 {
				first = release
			}
		}
		if byNode[joining.Name][3] == 0 {
			err = fmt.Errorf("%s has no worker of release 3: %v", joining.Name, byNode)
		}
		return err
	})
	t.Logf("the first release on the server that joined: %d", first)
	suite.AwaitRelease(t, nodes[0], 3, 4)
}
