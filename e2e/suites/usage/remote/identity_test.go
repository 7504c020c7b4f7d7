package remote

import (
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/suite"
)

func TestContextStaysWithItsCluster(t *testing.T) {
	lab.Beside(t)
	l := lab.New(t, 3)
	nodes := l.Cluster()
	m := newLaptop(t, l, nodes[0])
	m.useSSH(nodes)
	m.expect("meshnode set idle_timeout=1h", 0)
	nodes[0].Kill()
	suite.AwaitOutput(t, nodes[1], "force-leave h1", "status")
	m.expect("meshnode status", 0, "meshnode server remove h1")
	nodes[1].Must("force-leave", "h1")
	fixture.RunShell(t, "/", "rm -r "+nodes[0].Dir)
	nodes[0].Env = append(nodes[0].Env, "MESHNODE_KEY=")
	nodes[0].Restart()
	nodes[0].Voters(time.Minute, 1, 1)
	m.expect("meshnode set", 0, "idle_timeout=1h")
	nodes[1].Kill()
	nodes[2].Kill()
	m.expect("meshnode set idle_timeout=2h", 1, "not in the context's cluster")
}
