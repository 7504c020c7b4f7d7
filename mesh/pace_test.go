package mesh_test

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"meshnode/mesh"
	"meshnode/mesh/meshtest"
)

// startPair starts two linked nodes. follows counts how often the sender is asked for frequent load reports.
func (w *world) startPair() (reader, sender *peer, follows *atomic.Int32) {
	follows = new(atomic.Int32)
	reader = w.start(node(0), nil)
	sender = w.start(node(1), func(o *mesh.Options) { o.OnFollowed = func() { follows.Add(1) } })
	w.join(sender, reader)
	w.eventually(known, "link", func() bool { return reader.linkUp("n1") && sender.linkUp("n0") })
	return reader, sender, follows
}

// An idle (resting) node receives load figures only occasionally, but state changes at once.
func TestRestingNodeHearsOfChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, meshtest.Options{Delay: time.Millisecond})
		reader, sender, follows := w.startPair()
		count := func(period time.Duration) int {
			before := len(reader.heard("n1"))
			for begin := time.Now(); time.Since(begin) < period; <-time.After(50 * time.Millisecond) {
				sender.Report(mesh.Load{AppliedIndex: 1, Connections: uint32(time.Since(begin).Milliseconds())})
			}
			return len(reader.heard("n1")) - before
		}
		if n := count(3 * time.Second); n < 59 || !sender.HasActiveReader() {
			t.Errorf("%d of 60 records were heard; followed: %v", n, sender.HasActiveReader())
		}
		reader.SetResting(true)
		w.eventually(100*time.Millisecond, "nobody follows", func() bool { return !sender.HasActiveReader() })
		if n := count(3 * time.Second); n < 5 || n > 10 { // one a second comes by gossip as well
			t.Errorf("a node that rests heard %d records in 3 s", n)
		}
		for i, l := range []mesh.Load{{AppliedIndex: 2}, {AppliedIndex: 2, Draining: true}, {AppliedIndex: 2, Apps: []mesh.AppLoad{{App: "shop", Ready: 1}}},
			{AppliedIndex: 2, Apps: []mesh.AppLoad{{App: "shop", Ready: 2}}}, {AppliedIndex: 2, Apps: []mesh.AppLoad{{App: "shop", Ready: 2, Hung: true}}}} {
			time.Sleep(70 * time.Millisecond)
			before := len(reader.heard("n1"))
			sender.Report(l)
			time.Sleep(2 * time.Millisecond)
			if n := len(reader.heard("n1")) - before; n != 1 {
				t.Errorf("change %d: %d records after 2 ms", i, n)
			}
		}
		previous := follows.Load()
		reader.SetResting(false)
		time.Sleep(3 * time.Millisecond)
		if follows.Load() != previous+1 || !sender.HasActiveReader() {
			t.Errorf("when the rest ended, the peer was asked %d times; followed: %v", follows.Load()-previous, sender.HasActiveReader())
		}
		if n := count(time.Second); n < 19 {
			t.Errorf("%d of 20 records were heard after the rest", n)
		}
		if up, _ := reader.linked("n1"); len(up) != 3 { // it drained for a moment
			t.Errorf("OnLink: %v", up)
		}
	})
}

// A link is not considered dead while the first record after an idle period is in transit, however high the latency.
func TestRestEndsFarAway(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, meshtest.Options{Delay: 200 * time.Millisecond})
		reader, _, _ := w.startPair()
		for range 20 {
			reader.SetResting(true)
			time.Sleep(1700 * time.Millisecond)
			reader.SetResting(false)
			time.Sleep(1300 * time.Millisecond)
		}
		if up, _ := reader.linked("n1"); len(up) != 1 {
			t.Errorf("OnLink: %v", up)
		}
	})
}

// An idle node also detects a silent peer, but later. Detection is fast again once the node is active.
func TestSilenceDuringARest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, meshtest.Options{Delay: time.Millisecond})
		reader, sender, _ := w.startPair()
		down := func() bool { return !reader.linkUp("n1") }
		reader.SetResting(true)
		time.Sleep(2 * time.Second)
		sender.host.Stop()
		if took := w.eventually(1300*time.Millisecond, "link down", down); took < 700*time.Millisecond {
			t.Errorf("down after %v: too nervous", took)
		}
		sender.host.Resume()
		w.eventually(600*time.Millisecond, "link up", func() bool { return !down() })
		sender.host.Stop()
		reader.SetResting(false)
		w.eventually(510*time.Millisecond, "link down", down)
		sender.host.Resume()
		w.eventually(600*time.Millisecond, "link up", func() bool { return !down() })
		time.Sleep(time.Second)
		sender.host.Stop()
		w.eventually(210*time.Millisecond, "link down", down)
	})
}
