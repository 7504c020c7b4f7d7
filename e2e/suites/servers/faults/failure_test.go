package faults

import (
	"fmt"
	"net/http"
	"strings"
	"syscall"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/suite"
)

// kill -9 of one worker: only requests in flight on it fail, and another takes its place.
func TestKilledWorkerCostsOnlyWhatWasOnIt(t *testing.T) {
	suite.Covers(t, 1)
	lab.Alone(t)
	l, nodes := suite.StartThree(t)
	ws, err := nodes[0].Workers()
	if err != nil {
		t.Fatal(err)
	}
	victim := suite.FindWorker(t, ws, "h1", "0")
	load := lab.StartLoad(300, []*http.Client{l.Client(true)}, []string{nodes[0].URL(3000, "/?ms=5")})
	lab.Eventually(t, 20*time.Second, func() error { return suite.AtLeast(load.Sent(), 300) })
	if err := syscall.Kill(victim.PID, syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	sent := load.Sent()
	lab.Eventually(t, 20*time.Second, func() error { return suite.AtLeast(load.Sent(), sent+900) })
	total, failed, _ := load.Stop()
	// What can be in flight on one worker at 300/s and 5 ms over six workers is one or two; its window is four more.
	t.Logf("killed worker: %d of %d requests failed: %v", len(failed), total, failed)
	if len(failed) > 6 {
		t.Errorf("%d requests failed, more than can have been in flight on one worker", len(failed))
	}
	suite.Ready(t, nodes[1], 6, 10*time.Second)
	suite.Measured(t, 1, "%d of %d requests lost", len(failed), total)
}

// kill -9 of a node: connections to the others never fail but those that were under way on it, status tells the truth within 6 s, and the node comes back with its data folder
// and serves again without a command, with no worker of the old run beside the new ones.
func TestKilledNodeCostsTheOthersNothing(t *testing.T) {
	lab.Alone(t)
	l, nodes := suite.StartThree(t)
	ws, err := nodes[0].Workers()
	if err != nil {
		t.Fatal(err)
	}
	old := suite.FindWorker(t, ws, "h3", "0").PID
	load := lab.StartLoad(200, []*http.Client{l.Client(true)}, []string{nodes[0].URL(3000, "/"), nodes[1].URL(3000, "/")})
	lab.Eventually(t, 20*time.Second, func() error { return suite.AtLeast(load.Sent(), 200) })
	most := suite.CountUnderWay(load)
	nodes[2].Kill()
	took := suite.AwaitMember(t, nodes[0], "h3", "failed", 6*time.Second)
	t.Logf("status says failed after %.1f s", took.Seconds())
	lab.Eventually(t, 5*time.Second, func() error { return suite.Gone(old) })
	nodes[2].Restart()
	back := suite.Ready(t, nodes[0], 6, 15*time.Second)
	t.Logf("all six workers are ready again %.1f s after the restart", back.Seconds())
	if a, err := lab.Get(l.Client(true), nodes[2].URL(3000, "/")); err != nil {
		t.Errorf("the node that came back does not serve: %v", err)
	} else {
		t.Logf("the node that came back serves: %+v", a)
	}
	suite.LostAtMost(t, most, "killed node, requests to the others", load)
}

// kill -9 of the leader: the configuration can be written again within 6 s, and of the traffic to the others only what was on it is lost. Two of three gone: the last one still
// serves, and scale is refused with the reason.
func TestKilledLeaderAndLostQuorum(t *testing.T) {
	suite.Covers(t, 15)
	lab.Alone(t)
	l, nodes := suite.StartThree(t)
	leader, rest := suite.LeaderOf(t, nodes)
	load := lab.StartLoad(200, []*http.Client{l.Client(true)}, []string{rest[0].URL(3000, "/"), rest[1].URL(3000, "/")})
	lab.Eventually(t, 20*time.Second, func() error { return suite.AtLeast(load.Sent(), 200) })
	most := suite.CountUnderWay(load)
	leader.Kill()
	took := lab.Eventually(t, 6*time.Second, func() error {
		if r := rest[0].Run("scale", "web", "3", "-detach"); r.Code != 0 {
			return fmt.Errorf("scale: exit %d: %s", r.Code, r.Err)
		}
		return nil
	})
	t.Logf("configuration written %.1f s after the leader's death", took.Seconds())
	suite.Ready(t, rest[0], 6, 20*time.Second)
	suite.LostAtMost(t, most, "killed leader, requests to the others", load)
	rest[1].Kill()
	lab.Eventually(t, 6*time.Second, func() error {
		s, err := rest[0].Status()
		if err == nil && s.Quorum {
			err = fmt.Errorf("%s still believes in a quorum", rest[0].Name)
		}
		return err
	})
	if _, err := lab.Many(l.Client(true), rest[0].URL(3000, "/"), 100, 4); err != nil {
		t.Errorf("without quorum: %v", err)
	}
	r := rest[0].Run("scale", "web", "1")
	if r.Code != 2 || !strings.Contains(r.Err, "1 of 3 voters") {
		t.Errorf("scale without quorum: exit %d, %q; want 2 and the reason", r.Code, r.Err)
	}
	suite.Measured(t, 15, "100 requests served; a change ends with exit code %d", r.Code)
	if st, err := rest[0].Status(); err != nil || st.Quorum || st.Leader != "" {
		t.Errorf("status without quorum: %+v, %v", st, err)
	}
	suite.Ready(t, rest[0], 3, 5*time.Second)
}
