package store

import (
	"testing"
	"testing/synctest"
	"time"

	"meshnode/store/fsm"
	"meshnode/store/spec"
)

func TestCopyWaitsOnlyForTheStepsOfARollout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := grow(t, 1)
		expectSaved := func(when string, want uint64) {
			t.Helper()
			synctest.Wait()
			if saved, err := recall(c.dir("s1"), clusterID); err != nil || saved.Index != want {
				t.Fatalf("%s: %+v, %v; want index %d", when, saved, err, want)
			}
		}
		advance := func(release uint64, done bool) uint64 {
			return c.must(fsm.Command{Advance: &fsm.Advance{App: "web", Release: release, Nodes: []string{"h1"}, Done: done}}).Index
		}
		c.ship()
		first := c.leader().State().Index
		expectSaved("a new app", first)
		release := c.ship()
		step := advance(release, false)
		expectSaved("within a rollout", first)
		time.Sleep(keepRollout)
		expectSaved("in a slow rollout", step)
		advance(release, false)
		expectSaved("another change meanwhile", c.put("other").Index)
		expectSaved("at its end", advance(release, true))
		step = advance(c.ship(), false)
		c.close("s1")
		expectSaved("after Close", step)
	})
}

func TestCopyWaitsForAddedHostsByTheirNumber(t *testing.T) {
	kept := &spec.Cluster{Index: 1, AddedHosts: map[string]spec.AddedHost{"a.org": {}, "b.org": {}}}
	for isRoutine, want := range map[bool]time.Duration{true: 2 * keepPerHost, false: 0} {
		next := *kept
		next.Index++
		next.Record(kept, "")
		next.RecordRoutine(kept, isRoutine)
		if got := allowedDelay(&next, kept); got != want {
			t.Errorf("routine: %t: the copy may wait %s, want %s", isRoutine, got, want)
		}
	}
}
