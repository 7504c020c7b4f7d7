package cluster

import (
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/suite"
)

// A server that stays down after the whole cluster restarts is reported, although no running node has ever seen it.
func TestServerThatMissesARestartIsReported(t *testing.T) {
	lab.Beside(t)
	nodes := lab.New(t, 3).Cluster()
	nodes[0].Voters(time.Minute, 3, 3)
	for _, n := range nodes {
		n.Kill()
	}
	nodes[0].Restart()
	nodes[1].Restart()
	follower := nodes[0]
	suite.AwaitOutput(t, follower, "meshnode force-leave h3", "status")
	if status, err := follower.Status(); err != nil || status.Leader == follower.Name {
		follower = nodes[1]
	}
	suite.AwaitOutput(t, follower, "meshnode force-leave h3", "status")
	follower.Must("force-leave", "h3")
	if out := follower.Must("status").Out; strings.Contains(out, "h3") {
		t.Errorf("h3 is still there:\n%s", out)
	}
}
