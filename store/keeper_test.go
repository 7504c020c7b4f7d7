package store

import (
	"testing"
	"testing/synctest"
	"time"

	"meshnode/store/fsm"
)

func TestCopyWaitsOnlyForTheStepsOfARollout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := grow(t, 1)
		holds := func(when string, want uint64) {
			t.Helper()
			synctest.Wait()
			if kept, err := recall(c.dir("s1"), clusterID); err != nil || kept.Index != want {
				t.Fatalf("%s: %+v, %v; want index %d", when, kept, err, want)
			}
		}
		advance := func(release uint64, done bool) uint64 {
			return c.must(fsm.Command{Advance: &fsm.Advance{App: "web", Release: release, Nodes: []string{"h1"}, Done: done}}).Index
		}
		c.ship()
		first := c.leader().State().Index
		holds("a new app", first)
		release := c.ship()
		step := advance(release, false)
		holds("within a rollout", first)
		time.Sleep(keepRollout)
		holds("in a slow rollout", step)
		advance(release, false)
		holds("another change meanwhile", c.put("other").Index)
		holds("at its end", advance(release, true))
		step = advance(c.ship(), false)
		c.close("s1")
		holds("after Close", step)
	})
}
