package store

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// A leader whose disk is slow, twice in a row, gives the leadership away, but not again at once. One slow write alone is nothing.
func TestSlowDiskGivesTheLeadershipAway(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := grow(t, 3)
		first := c.leader()
		first.disk.wrote(3 * time.Second)
		first.disk.wrote(20 * time.Millisecond)
		first.disk.wrote(3 * time.Second)
		time.Sleep(10 * time.Second)
		if c.leader() != first || first.Status().SlowDisk != 0 {
			t.Fatal("single slow writes cost the leadership")
		}
		first.disk.wrote(2 * time.Second)
		if got := first.Status().SlowDisk; got != 2*time.Second {
			t.Errorf("the status says %v", got)
		}
		c.until("another one leads", func() bool { return first.Status().State != "leader" })
		second := c.leader()
		c.put("web")
		if err := second.TransferLeadership(); err != nil {
			t.Fatal(err)
		}
		for c.leader() != first { // there are two who may get it
			if err := c.leader().TransferLeadership(); err != nil {
				t.Fatal(err)
			}
		}
		c.put("api") // fast, and then slow again
		first.disk.wrote(2 * time.Second)
		first.disk.wrote(2 * time.Second)
		time.Sleep(10 * time.Second)
		if c.leader() != first {
			t.Error("the leadership goes round")
		}
		time.Sleep(handOverRest)
		first.disk.wrote(2 * time.Second)
		c.until("another one leads again", func() bool { return first.Status().State != "leader" })
	})
}

// A disk that nothing was written to for long is not called slow any more: nobody knows.
func TestSlowDiskIsForgotten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDisk()
		d.wrote(2 * time.Second)
		d.wrote(3 * time.Second)
		if got := d.slowness(); got != 3*time.Second {
			t.Errorf("just after a slow write: %v", got)
		}
		time.Sleep(slowTold + time.Second)
		if got := d.slowness(); got != 0 {
			t.Errorf("long after it: %v", got)
		}
		d.wrote(2 * time.Second)
		if got := d.slowness(); got != 2*time.Second {
			t.Errorf("after one more: %v", got)
		}
	})
}

func TestSlowLeaderKnowsThatItHasHandedOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := grow(t, 3)
		first := c.leader()
		first.raft.RegisterObserver(raft.NewObserver(nil, false, func(o *raft.Observation) bool {
			if o.Data == raft.Follower {
				time.Sleep(3 * time.Second) // in Raft's main loop, like the write of the new term that follows
			}
			return false
		}))
		if err := first.TransferLeadership(); err != nil {
			t.Error(err)
		}
		if c.leader() == first {
			t.Error("it still leads")
		}
	})
}

func TestFailedHandOverIsRepeatedSoon(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := grow(t, 1)
		first := c.leader()
		first.disk.wrote(3 * time.Second)
		first.disk.wrote(3 * time.Second)
		synctest.Wait() // nobody can take over
		c.open(c.options("s2", ""))
		if err := first.AddServer(t.Context(), Server{ID: "s2", Addr: addrOf("s2"), Voter: true}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(retryRest)
		first.disk.wrote(3 * time.Second)
		first.disk.wrote(3 * time.Second)
		c.until("another one leads", func() bool { return first.Status().State != "leader" })
	})
}
