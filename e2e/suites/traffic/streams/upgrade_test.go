package streams

import (
	"io"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/crowd"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/suite"
)

func TestDeployAfterAnUpgradeEndsTheStreamsOfTheFormerProcess(t *testing.T) {
	lab.Beside(t)
	s := newCluster(t, 1)
	s.startApp(t, 1, "-total", "1")
	c := s.startCrowd(t, crowd.Options{Clients: 5, Every: 300 * time.Millisecond})
	events, oldPIDs, begun := s.openEvents(t, s.nodes[0], ""), suite.Pids(t, s.nodes[0]), time.Now()
	s.nodes[0].Must("upgrade", fixture.Another(t, "meshnode-next"))
	upgraded := time.Now()
	said := mustRun(t, s.nodes[0], "reload", "shop")
	expectCutBetweenEvents(t, events)
	awaitClients(t, c, func(w lab.Answer) bool { return !oldPIDs[w.PID] })
	early, all := c.Measure(begun, upgraded), c.Measure(begun, time.Now())
	if early.Reconnects > 0 ||
		all.Abrupt > 0 ||
		all.MostReconnects != 1 ||
		strings.Contains(said, "cut") {
		t.Errorf("in the upgrade: %s; in all: %s; reload says: %s", early, all, said)
	}
}

func TestConnectionsOfTheFormerProcessEndWithALostServer(t *testing.T) {
	lab.Alone(t)
	s := newCluster(t, 3)
	n := s.nodes[0]
	s.startApp(t, 1, "-i", "1", "-on-node", "h2")
	n.Must("start", "-n", "db", "-connect", s.nodes[1].IP+":80", "-on-node", "h2", "-port", "5432")
	lab.Eventually(t, patience, func() error {
		_, err := lab.Get(s.Client(true), n.URL(5432, "/"))
		return err
	})
	connections := map[string]io.Reader{"WebSocket": s.sendAndSleep(t, 80, upgradeRequest),
		"session": s.sendAndSleep(t, 5432, upgradeRequest), "event stream": s.openEvents(t, n, "")}
	awaitConnections(t, n, "shop", 3)
	n.Must("upgrade", fixture.Another(t, "meshnode-next"))
	s.Host(2).Detach()
	cutAt := time.Now()
	for name, conn := range connections {
		_, err := io.ReadAll(conn)
		if err == nil || time.Since(cutAt) > patience {
			t.Errorf("the %s ends after %v: %v", name, time.Since(cutAt), err)
		}
	}
	s.Host(2).Attach()
}
