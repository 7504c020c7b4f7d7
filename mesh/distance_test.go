package mesh_test

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"meshnode/mesh"
	"meshnode/mesh/meshtest"
)

func TestDistanceFollowsThePathButNotAStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, meshtest.Options{Delay: time.Millisecond})
		var longest atomic.Int64
		peers := w.cluster(2, func(o *mesh.Options) {
			o.OnDistance = func(_ string, d time.Duration) { longest.Store(max(longest.Load(), int64(d))) }
		})
		awaitDistance := func(want time.Duration) {
			t.Helper()
			w.eventually(4*time.Second, "the distance "+want.String(), func() bool {
				return (peers[0].Farthest() - want).Abs() <= want/2
			})
		}
		awaitDistance(2 * time.Millisecond)
		for range 20 { // some of these hold up an echo
			peers[1].host.Stop()
			time.Sleep(120 * time.Millisecond)
			peers[1].host.Resume()
			time.Sleep(140 * time.Millisecond)
		}
		if got := time.Duration(longest.Load()); got > 5*time.Millisecond {
			t.Errorf("a stall was taken for a distance of %v", got)
		}
		for _, want := range []time.Duration{60 * time.Millisecond, 2 * time.Millisecond} {
			w.net.Set(meshtest.Options{Delay: want / 2})
			awaitDistance(want)
		}
	})
}

func TestGroupsAreFollowedAndLeft(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, meshtest.Options{})
		var left atomic.Pointer[string]
		peers := w.cluster(5, func(o *mesh.Options) {
			o.SampleSize = 1
			if o.Self.Name == "n0" {
				o.OnUnfollow = func(peer string) { left.Store(&peer) }
			}
		})
		outsider := "n1"
		if peers[0].SampleOf([]string{"n1", "n2", "n3", "n4"})[0] == outsider {
			outsider = "n2"
		}
		w.eventually(time.Second, "no link", func() bool { return !peers[0].linkUp(outsider) })
		peers[0].SetGroups([][]string{{outsider}})
		w.eventually(100*time.Millisecond, "the link", func() bool { return peers[0].linkUp(outsider) })
		left.Store(nil)
		peers[0].SetGroups(nil)
		w.eventually(100*time.Millisecond, "its end", func() bool { return left.Load() != nil && *left.Load() == outsider })
		time.Sleep(5 * time.Second)
		if got := peers[0].status(outsider); got != mesh.Alive {
			t.Errorf("a peer that is no longer followed is %s", got)
		}
	})
}

// With two or three members, memberlist expects no confirmation of a suspicion, and uses its shortest time.
func TestTimeUntilASilentMemberHasFailed(t *testing.T) {
	for size := 2; size <= 4; size++ {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, meshtest.Options{})
			peers := w.cluster(size)
			peers[1].host.Stop()
			took := w.eventually(5*time.Second, "the failure", func() bool { return peers[0].status("n1") == mesh.Failed })
			t.Logf("%d members: %v", size, took)
			if took < 1700*time.Millisecond {
				t.Errorf("of %d members, one has failed after only %v", size, took)
			}
		})
	}
}
