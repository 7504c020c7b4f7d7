package cluster

import (
	"testing"
	"time"

	"meshnode/e2e/fixture"
	"meshnode/e2e/lab"
)

// TestUpgradeFinishesAnswersForPeers has a client of a site ask one server, whose request another one serves, and upgrades that one in the middle of the answer.
func TestUpgradeFinishesAnswersForPeers(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	l := lab.New(t, 2)
	nodes := l.Cluster()
	nodes[0].Must("start", "-n", "web", "-i", "1", "-path", "/", "-on-node", "h1", lab.App(t, "plain.js"))
	c := l.Client(true)
	lab.Eventually(t, 20*time.Second, func() error {
		_, err := lab.Get(c, nodes[1].URL(80, "/"))
		return err
	})
	_, rest, err := lab.Slow(c, nodes[1].URL(80, "/slow?ms=5000"))
	if err != nil {
		t.Fatal(err)
	}
	nodes[0].Must("upgrade", fixture.Another(t, "meshnode-next"))
	if err := rest(); err != nil {
		t.Error(err)
	}
}
