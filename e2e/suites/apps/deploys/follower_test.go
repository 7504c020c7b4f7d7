package deploys

import (
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/lab/wire"
)

// A script may send each command to a different server. A server that lags behind the last change must still accept the next command.
func TestDistantServerKnowsTheLastChange(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	l := lab.NewWired(t, 3)
	nodes := l.Cluster()
	near, far := nodes[0], nodes[2]
	for _, n := range nodes[:2] {
		l.Cable(n.Host, far.Host, wire.Rule{Delay: 300 * time.Millisecond})
	}
	near.Must("start", "-detach", "-n", "web", "-i", "1", lab.App(t, "release.js"), "--", "3000")
	if _, err := far.StopApp("web"); err != nil {
		t.Error(err)
	}
}
