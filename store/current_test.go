package store

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"meshnode/store/fsm"
)

// churnApps creates and deletes apps, writing more log entries than Raft sends in one batch.
func (c *cluster) churnApps() {
	c.t.Helper()
	for i := range 100 {
		name := fmt.Sprintf("gone%d", i)
		c.put(name)
		if _, err := c.leader().Apply(c.t.Context(), fsm.Command{Delete: &fsm.Delete{Name: name, PrevModified: fsm.Any}}); err != nil {
			c.t.Fatal(err)
		}
	}
}

// countStale counts how often s publishes an app other than web before it reaches the index until.
func countStale(t *testing.T, s *Store, until uint64) (stale int) {
	t.Helper()
	for c := range s.Watch(t.Context()) {
		for name := range c.Apps.Names() {
			if name != "web" {
				stale++
			}
		}
		if c.Index >= until {
			return stale
		}
	}
	return stale
}

// isCurrent reports whether a server has caught up since it was opened.
func isCurrent(s *Store) bool {
	select {
	case <-s.CaughtUp():
		return true
	default:
		return false
	}
}

// A server that restarts, joins or recovers from a partition publishes no outdated configuration while it catches up.
func TestCatchingUpShowsNoPast(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := grow(t, 3)
		c.put("web")
		c.settle()
		away := "s1"
		if c.leader().id == away {
			away = "s2"
		}
		check := func(what string, s *Store) {
			t.Helper()
			want := c.leader().State().Index
			if n := countStale(t, s, want); n > 0 {
				t.Errorf("%s: published %d times what is deleted", what, n)
			}
			c.until(what+" is current", func() bool { return isCurrent(s) })
		}
		c.close(away)
		c.churnApps()
		back := c.open(c.options(away, ""))
		if isCurrent(back) {
			t.Error("a server is current before it has heard a leader")
		}
		check("back", back)

		late := c.open(c.options("s4", ""))
		if err := c.leader().AddServer(t.Context(), Server{ID: "s4", Addr: addrOf("s4")}); err != nil {
			t.Fatal(err)
		}
		check("joined", late)

		c.net.isolate(addrOf("s4"))
		c.churnApps()
		c.net.heal(addrOf("s4"))
		check("cut off", late)
		c.settle()
	})
}

// The only voter is current at once, and a survivor without a majority never claims to be.
func TestCurrentWithoutLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := grow(t, 1)
		c.put("web")
		c.close("s1")
		if s := c.open(c.options("s1", "")); !isCurrent(s) {
			t.Error("the only voter waits for itself")
		}
	})
	synctest.Test(t, func(t *testing.T) {
		c := grow(t, 3)
		c.put("web")
		c.settle()
		for _, id := range []string{"s1", "s2", "s3"} {
			c.close(id)
		}
		s := c.open(c.options("s2", ""))
		time.Sleep(time.Minute) // fake time
		if isCurrent(s) {
			t.Error("a server without a majority claims to be current")
		}
		if s.State().Apps.Len() != 1 {
			t.Errorf("it has %d apps", s.State().Apps.Len())
		}
	})
}
