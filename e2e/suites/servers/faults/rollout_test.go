package faults

import (
	"encoding/json"
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/suite"
	"meshnode/node/portable/api"
)

// A release that fails only on the second server is rolled back on the first and never reaches the third. The command exits with 2 and
// shows the server, the reason and the worker's last output. A manual rollback creates a new release.
func TestReleaseThatBreaksOnTheSecondNode(t *testing.T) {
	suite.Covers(t, 5)
	lab.Beside(t)
	l, nodes, release := suite.StartRolling(t)
	leader, others := suite.LeaderOf(t, nodes)
	before := suite.Pids(t, leader)
	load := suite.LoadOn(t, 300, l, nodes)
	r := nodes[0].Run("start", append([]string{"-wave", "1"}, release("V=2", "BREAK_ON="+others[1].Name)...)...)
	for _, want := range []string{"release 2 is refused, release 1 goes on everywhere", others[1].Name + ": exited with code 1",
		"    at Object.<anonymous> ("} {
		if r.Code != 2 || !strings.Contains(r.Err, want) {
			t.Errorf("exit %d, want 2 and %q:\n%s", r.Code, want, r.Err)
		}
	}
	suite.AwaitRelease(t, nodes[0], 1, 6)
	suite.Lost(t, "a release that breaks on the second node", load)
	suite.Measured(t, 5, "refused with exit code %d, no request lost", r.Code)
	after := suite.Pids(t, leader)
	kept := 0
	for pid := range after {
		if before[pid] {
			kept++
		}
	}
	if kept != 4 { // only the first server has replaced its two workers
		t.Errorf("%d of 6 processes are the same as before, want 4", kept)
	}
	t.Log(r.Err)
	load = suite.LoadOn(t, 300, l, nodes)
	nodes[1].Must("start", release("V=3")...)
	suite.AwaitRelease(t, nodes[0], 3, 6)
	r = nodes[2].Must("rollback", "web")
	suite.AwaitRelease(t, nodes[0], 4, 6)
	suite.Lost(t, "a new release and rollback", load)
	if a, err := lab.Get(l.Client(true), nodes[0].URL(3000, "/")); err != nil || a.Version != "1" {
		t.Errorf("after the rollback: %+v, %v\n%s", a, err, r.Err)
	}
	for args, want := range map[string]string{"4": "release 4 of web is the current one", "17": "web has no release 17"} {
		if r := nodes[0].Run("rollback", "web", args); r.Code != 2 || !strings.Contains(r.Err, want) {
			t.Errorf("rollback to %s: exit %d, %s", args, r.Code, r.Err)
		}
	}
	states := make(map[uint64]string)
	var list []api.Release
	if err := json.Unmarshal([]byte(nodes[0].Must("releases", "web", "-json").Out), &list); err != nil {
		t.Fatal(err)
	}
	for _, x := range list {
		states[x.Release] = x.State
	}
	if want := map[uint64]string{4: "serving", 3: "former", 2: "refused", 1: "former"}; !maps.Equal(states, want) || list[0].Same != 1 {
		t.Errorf("releases: %v, the newest repeats %d", states, list[0].Same)
	}
	t.Log(nodes[0].Must("releases", "web").Out)
	t.Log(nodes[0].Must("describe", "web").Out)
}

// If the leader is killed during a rollout, the next leader finishes it, and the old one gets the release when it returns.
func TestLeaderKilledInTheMiddleOfARollout(t *testing.T) {
	suite.Covers(t, 56)
	lab.Beside(t)
	l, nodes, release := suite.StartRolling(t)
	leader, others := suite.LeaderOf(t, nodes)
	load := suite.LoadOn(t, 200, l, others)
	ended := make(chan lab.Result, 1)
	go func() { ended <- others[0].Run("start", release("V=2", "START_MS=700")...) }()
	lab.Eventually(t, 20*time.Second, func() error {
		versions, err := suite.Versions(others[0])
		if err == nil && versions[others[0].Name][2] < 1 {
			err = fmt.Errorf("the first node has no worker of release 2: %v", versions)
		}
		return err
	})
	inFlight := suite.CountUnderWay(load)
	leader.Kill()
	r := <-ended
	if r.Code != 0 {
		t.Errorf("exit %d\n%s%s", r.Code, r.Out, r.Err)
	}
	suite.AwaitRelease(t, others[1], 2, 4)
	suite.LostAtMost(t, inFlight, "leader killed in the middle of a rollout", load)
	leader.Restart()
	suite.AwaitRelease(t, leader, 2, 6)
	suite.Measured(t, 56, "the next leader finished the release")
}
