package mesh_test

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"meshnode/mesh"
	"meshnode/mesh/meshtest"
)

// pair is two nodes, of which the second reports and counts how often it is asked to.
func (w *world) pair() (reader, reports *peer, asked *atomic.Int32) {
	asked = new(atomic.Int32)
	reader = w.start(node(0), nil)
	reports = w.start(node(1), func(o *mesh.Options) { o.OnFollowed = func() { asked.Add(1) } })
	w.join(reports, reader)
	w.eventually(known, "link", func() bool { return reader.linkUp("n1") && reports.linkUp("n0") })
	return reader, reports, asked
}

// A node that rests hears of figures now and then, and of what has changed at once.
func TestRestingNodeHearsOfChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, meshtest.Options{Delay: time.Millisecond})
		reader, reports, asked := w.pair()
		count := func(of time.Duration) int {
			before := len(reader.heard("n1"))
			for begin := time.Now(); time.Since(begin) < of; <-time.After(50 * time.Millisecond) {
				reports.Report(mesh.Load{AppliedIndex: 1, Connections: uint32(time.Since(begin).Milliseconds())})
			}
			return len(reader.heard("n1")) - before
		}
		if n := count(3 * time.Second); n < 59 || !reports.Followed() {
			t.Errorf("%d of 60 records were heard; followed: %v", n, reports.Followed())
		}
		reader.Rest(true)
		w.eventually(100*time.Millisecond, "nobody follows", func() bool { return !reports.Followed() })
		if n := count(3 * time.Second); n < 5 || n > 10 { // one a second comes by gossip as well
			t.Errorf("a node that rests heard %d records in 3 s", n)
		}
		for i, l := range []mesh.Load{{AppliedIndex: 2}, {AppliedIndex: 2, Draining: true}, {AppliedIndex: 2, Apps: []mesh.AppLoad{{App: "shop", Ready: 1}}},
			{AppliedIndex: 2, Apps: []mesh.AppLoad{{App: "shop", Ready: 2}}}, {AppliedIndex: 2, Apps: []mesh.AppLoad{{App: "shop", Ready: 2, Hung: true}}}} {
			time.Sleep(70 * time.Millisecond)
			before := len(reader.heard("n1"))
			reports.Report(l)
			time.Sleep(2 * time.Millisecond)
			if n := len(reader.heard("n1")) - before; n != 1 {
				t.Errorf("change %d: %d records after 2 ms", i, n)
			}
		}
		was := asked.Load()
		reader.Rest(false)
		time.Sleep(3 * time.Millisecond)
		if asked.Load() != was+1 || !reports.Followed() {
			t.Errorf("when the rest ended, the peer was asked %d times; followed: %v", asked.Load()-was, reports.Followed())
		}
		if n := count(time.Second); n < 19 {
			t.Errorf("%d of 20 records were heard after the rest", n)
		}
		if up, _ := reader.linked("n1"); len(up) != 3 { // it drained for a moment
			t.Errorf("OnLink: %v", up)
		}
	})
}

// A link is not taken for dead while the first record after a rest is on its way, however long that is.
func TestRestEndsFarAway(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, meshtest.Options{Delay: 200 * time.Millisecond})
		reader, _, _ := w.pair()
		for range 20 {
			reader.Rest(true)
			time.Sleep(1700 * time.Millisecond)
			reader.Rest(false)
			time.Sleep(1300 * time.Millisecond)
		}
		if up, _ := reader.linked("n1"); len(up) != 1 {
			t.Errorf("OnLink: %v", up)
		}
	})
}

// A peer that falls silent is noticed by a node that rests too, later; and soon by one whose rest has ended since.
func TestSilenceDuringARest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, meshtest.Options{Delay: time.Millisecond})
		reader, reports, _ := w.pair()
		down := func() bool { return !reader.linkUp("n1") }
		reader.Rest(true)
		time.Sleep(2 * time.Second)
		reports.host.Stop()
		if took := w.eventually(1300*time.Millisecond, "link down", down); took < 700*time.Millisecond {
			t.Errorf("down after %v: too nervous", took)
		}
		reports.host.Resume()
		w.eventually(600*time.Millisecond, "link up", func() bool { return !down() })
		reports.host.Stop()
		reader.Rest(false)
		w.eventually(510*time.Millisecond, "link down", down)
		reports.host.Resume()
		w.eventually(600*time.Millisecond, "link up", func() bool { return !down() })
		time.Sleep(time.Second)
		reports.host.Stop()
		w.eventually(210*time.Millisecond, "link down", down)
	})
}
