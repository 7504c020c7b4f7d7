package cluster

import (
	"fmt"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/suite"
)

func TestSingleInstancesOfALostServerSpread(t *testing.T) {
	lab.Beside(t)
	nodes, file := lab.New(t, 3).Cluster(), "apps:\n"
	for i := range 12 {
		file += fmt.Sprintf("  - { name: w%d, script: sleep 1d, total: 1 }\n", i)
	}
	nodes[0].Must("apply", "-settle", "0", fixture.Script(t, "meshnode.yaml", file))
	nodes[2].Kill()
	lab.Eventually(t, time.Minute, func() error {
		workers, err := nodes[0].Workers()
		counts := make(map[string]int)
		for _, w := range workers {
			counts[w.Node]++
		}
		if counts["h1"] != 6 || counts["h2"] != 6 {
			return fmt.Errorf("workers by server: %v: %w", counts, err)
		}
		return nil
	})
}

// After a new key, the others cannot even tell the server that it was removed.
func TestRemovedServerWithAFormerKeyStartsNothing(t *testing.T) {
	lab.Beside(t)
	nodes := lab.New(t, 3).Cluster()
	nodes[0].Must("start", "-n", "worker", "-i", "1", "-settle", "0", "sleep 1d")
	nodes[2].Kill()
	suite.AwaitMember(t, nodes[0], "h3", "failed", time.Minute)
	nodes[0].Must("force-leave", "h3")
	nodes[0].Must("key", "rotate")
	nodes[2].Restart()
	lab.Eventually(t, time.Minute, func() error { // a server without a leader starts its apps after 6 s
		status, err := nodes[2].Status()
		if err != nil ||
			status.Members[0].Uptime < 9 ||
			status.Warnings[0].Code != "server_shut_out" ||
			status.Apps[0].Ready > 0 {
			return fmt.Errorf("%+v: %w", status, err)
		}
		return nil
	})
}
