package mesh_test

import (
	"context"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"meshnode/mesh"
	"meshnode/mesh/meshtest"
)

type countedPackets struct {
	net.PacketConn
	sent *atomic.Int64
}

func (c countedPackets) WriteTo(b []byte, to net.Addr) (int, error) {
	c.sent.Add(1)
	return c.PacketConn.WriteTo(b, to)
}

// idleCluster returns nodes that have been idle for a while, and a counter of their gossip packets.
func (w *world) idleCluster(n int, change ...func(*mesh.Options)) ([]*peer, *atomic.Int64) {
	w.t.Helper()
	peers, sent := make([]*peer, n), new(atomic.Int64)
	for i := range peers {
		peers[i] = w.start(node(i), func(o *mesh.Options) {
			o.Packets = countedPackets{o.Packets, sent}
			for _, f := range change {
				f(o)
			}
		})
		if peers[i].Report(mesh.Load{AppliedIndex: 1}); i > 0 {
			w.join(peers[i], peers[0])
		}
	}
	for _, p := range peers {
		w.eventually(known, "all are alive", func() bool { return p.count(mesh.Alive) == n })
		p.SetResting(true)
	}
	time.Sleep(20 * time.Second)
	return peers, sent
}

func TestIdleMeshSendsOnlyProbes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		peers, sent := newWorld(t, meshtest.Options{Delay: time.Millisecond}).idleCluster(3)
		rate := func() float64 {
			before := sent.Load()
			time.Sleep(time.Minute)
			return float64(sent.Load()-before) / 60 / 3
		}
		if got := rate(); got == 0 || got > 6 { // three probes and three answers
			t.Errorf("an idle node sends %.1f packets a second", got)
		}
		peers[0].SetResting(false)
		if got := rate(); got < 8 {
			t.Errorf("one node has traffic, and each sends only %.1f packets a second", got)
		}
	})
}

// Traffic at one node is enough to detect a failure at full speed. Without any traffic, detection may also have to wait for a load stream
// to time out.
func TestFailureInAnIdleMesh(t *testing.T) {
	for name, c := range map[string]struct {
		nodes   int
		traffic bool
		limit   time.Duration
	}{
		"small, traffic": {5, true, 3500 * time.Millisecond}, "small, idle": {5, false, 4800 * time.Millisecond},
		"large, traffic": {6, true, 3500 * time.Millisecond}, "large, idle": {6, false, 3500 * time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, meshtest.Options{Delay: time.Millisecond})
				peers, _ := w.idleCluster(c.nodes)
				peers[0].SetResting(!c.traffic)
				time.Sleep(time.Second)
				last := c.nodes - 1
				peers[last].host.Stop()
				took := w.eventually(c.limit, "all see the last one as failed", func() bool {
					return !slices.ContainsFunc(peers[:last], func(p *peer) bool { return p.count(mesh.Failed) != 1 })
				})
				t.Logf("after %s", took)
			})
		})
	}
}

// In a large idle cluster, only a node that was told to stay alert gets frequent records, which it needs to detect failures.
func TestStreamsOfALargeIdleMesh(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, meshtest.Options{Delay: time.Millisecond})
		peers, _ := w.idleCluster(6)
		time.Sleep(time.Minute) // gossip has stopped repeating records
		reader, sender := peers[0], peers[1]
		count := func() int {
			before := len(reader.heard("n1"))
			for i := range 100 {
				sender.Report(mesh.Load{AppliedIndex: 1, ForwardedIn: uint64(i)})
				time.Sleep(100 * time.Millisecond)
			}
			return len(reader.heard("n1")) - before
		}
		if n := count(); n != 1 {
			t.Errorf("an idle node heard %d records in 10 s", n)
		}
		reader.StayAlert()
		reader.SetResting(true)
		if n := count(); n < 19 || n > 21 {
			t.Errorf("an alert node heard %d records in 10 s", n)
		}
		time.Sleep(20 * time.Second)
		reader.SetResting(true)
		time.Sleep(time.Second)
		if n := count(); n > 2 { // gossip may bring one
			t.Errorf("30 s later it heard %d records in 10 s", n)
		}
		sender.Report(mesh.Load{AppliedIndex: 2})
		w.eventually(3*time.Millisecond, "a change arrives", func() bool { return reader.Loads()["n1"].AppliedIndex == 2 })
		if up, _ := reader.linked("n1"); len(up) != 1 {
			t.Errorf("OnLink: %v", up)
		}
	})
}

// With 20 nodes, some pairs have no load stream between them and rely on gossip.
func TestIdleMeshGossipsChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, meshtest.Options{Delay: time.Millisecond})
		peers, _ := w.idleCluster(20)
		for _, p := range peers {
			p.Report(mesh.Load{AppliedIndex: 2})
		}
		time.Sleep(20 * time.Second)
		missing := 0
		for _, p := range peers {
			missing += 19
			for _, l := range p.Loads() {
				if l.AppliedIndex == 2 {
					missing--
				}
			}
		}
		if missing > 3 { // gossip goes to random peers: of the 60 records without a stream, one is missed in about one run of 25
			t.Errorf("%d records have not arrived", missing)
		}
	})
}

func TestNodeWithoutAppsOpensManyLinksInTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const others, maxLinks = 17, 16
		w := newWorld(t, meshtest.Options{Delay: time.Millisecond})
		peers, _ := w.idleCluster(others)
		for i, getsApp := range []bool{true, false} {
			p := w.start(node(others+i), nil)
			p.SetResting(true)
			p.SetHasApps(false)
			w.join(p, peers[0])
			time.Sleep(2 * time.Second)
			if up := p.countLinks(); up == 0 || up == maxLinks {
				t.Errorf("%d links after 2 s, want some of %d", up, maxLinks)
			}
			limit := 20 * time.Second
			if getsApp {
				p.SetHasApps(true)
				limit = 50 * time.Millisecond
			}
			time.Sleep(limit)
			if up := p.countLinks(); up != maxLinks {
				t.Errorf("with an app: %v; %d links after %v, want %d", getsApp, up, limit, maxLinks)
			}
		}
	})
}

// Members arrive one by one during a join, so a large cluster looks small at first. Here a slow second seed keeps the join open.
func TestClusterIsNotTakenForSmallDuringAJoin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const others = 4
		w := newWorld(t, meshtest.Options{Delay: time.Millisecond})
		peers, _ := w.idleCluster(others)
		slowSeed, answer := peers[1].host.Addr(), make(chan struct{})
		p := w.start(node(others), func(o *mesh.Options) {
			dial := o.DialGossip
			o.DialGossip = func(ctx context.Context, addr string) (net.Conn, error) {
				if addr == slowSeed {
					<-answer
				}
				return dial(ctx, addr)
			}
		})
		p.SetResting(true)
		p.SetHasApps(false)
		var join sync.WaitGroup
		join.Go(func() {
			if _, err := p.Join(t.Context(), []string{peers[0].host.Addr(), slowSeed}); err != nil {
				t.Error(err)
			}
		})
		time.Sleep(100 * time.Millisecond) // of the bubble's clock: enough for any link to open, and too short for a second turn
		if p.countLinks() != 1 {
			t.Errorf("%d links during the join, want 1", p.countLinks())
		}
		close(answer)
		join.Wait()
		w.eventually(20*time.Millisecond, "a small cluster has all links after the join", func() bool { return p.countLinks() == others })
	})
}

func (p *peer) countLinks() (up int) {
	for _, l := range p.Loads() {
		if l.Link {
			up++
		}
	}
	return up
}
