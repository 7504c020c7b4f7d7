package leader

import (
	"testing"
	"testing/synctest"
	"time"
)

// The leader does not reassign a server's workers while that server may hold a lease, from this or a previous leader, or is about to
// request one.
func TestGrants(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var g leaseTable
		if g.revokeIfExpired("a") {
			t.Error("taken by a server that does not lead")
		}
		g.setLeader(true)
		if time.Sleep(failoverDelay); g.revokeIfExpired("a") {
			t.Error("taken before the leases of the former leader are over")
		}
		if time.Sleep(time.Second); !g.revokeIfExpired("a") {
			t.Error("not taken though nobody renewed it")
		}
		if _, err := g.renewLease("a", nil); err == nil {
			t.Error("renewed while its workers are given away")
		}
		g.finishMove(map[string]int{"b": 1})
		if time.Sleep(failoverDelay - time.Second); g.revokeIfExpired("b") || !g.revokeIfExpired("a") {
			t.Error("taken from the server that has just been given the workers")
		}
		if time.Sleep(2 * time.Second); !g.revokeIfExpired("b") {
			t.Error("not taken though it never asked")
		}
		if g.setLeader(false); g.revokeIfExpired("b") {
			t.Error("taken by a server that leads no more")
		}
	})
}
