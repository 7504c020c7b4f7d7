package services

import (
	"fmt"
	"testing"
	"time"

	"meshnode/e2e/lab"
)

// A session is reset when either server loses its IP address. Otherwise TCP would retransmit a pending query for 15 minutes.
func TestSessionsEndWithTheirServersAddress(t *testing.T) {
	lab.Beside(t)
	for name, renumbered := range map[string]int{"client": 2, "database": 1} {
		t.Run(name, func(t *testing.T) {
			l, nodes := newCluster(t, 3)
			startEcho(t, nodes[0], "-on-node", "h2")
			session := openEcho(t, nodes[2], "h2")
			nodes[renumbered].Shell("ip addr flush dev eth0; ip addr add %s/24 dev eth0", l.SpareIP(2))
			if _, err := fmt.Fprintln(session); err != nil {
				t.Fatal(err)
			}
			session.expectReset(t, time.Minute)
			openEcho(t, nodes[2], "h2")
		})
	}
}
