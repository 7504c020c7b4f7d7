package mesh_test

import (
	"net"
	"slices"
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

// idleCluster returns nodes that have rested for a while, and a counter of their gossip packets.
func (w *world) idleCluster(n int) ([]*peer, *atomic.Int64) {
	w.t.Helper()
	peers, sent := make([]*peer, n), new(atomic.Int64)
	for i := range peers {
		peers[i] = w.start(node(i), func(o *mesh.Options) { o.Packets = countedPackets{o.Packets, sent} })
		if peers[i].Report(mesh.Load{AppliedIndex: 1}); i > 0 {
			w.join(peers[i], peers[0])
		}
	}
	for _, p := range peers {
		w.eventually(known, "all are alive", func() bool { return p.count(mesh.Alive) == n })
		p.Rest(true)
	}
	<-time.After(20 * time.Second)
	return peers, sent
}

func TestIdleMeshSendsFewPackets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		peers, sent := newWorld(t, meshtest.Options{Delay: time.Millisecond}).idleCluster(3)
		rate := func() float64 {
			before := sent.Load()
			<-time.After(time.Minute)
			return float64(sent.Load()-before) / 60 / 3
		}
		if got := rate(); got == 0 || got > 1 {
			t.Errorf("an idle node sends %.1f packets a second", got)
		}
		peers[0].Rest(false)
		if got := rate(); got < 8 {
			t.Errorf("one node has traffic, and each sends only %.1f packets a second", got)
		}
	})
}

// With traffic at any one node, a failure is known as soon as if all had traffic. Without any, it takes the silence of a stream longer.
func TestFailureInAnIdleMesh(t *testing.T) {
	for name, limit := range map[string]time.Duration{"traffic": 3500 * time.Millisecond, "idle": 4800 * time.Millisecond} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, meshtest.Options{Delay: time.Millisecond})
				peers, _ := w.idleCluster(6)
				peers[0].Rest(name == "idle")
				<-time.After(time.Second)
				peers[5].host.Stop()
				took := w.eventually(limit, "all see n5 as failed", func() bool {
					return !slices.ContainsFunc(peers[:5], func(p *peer) bool { return p.status("n5") != mesh.Failed })
				})
				t.Logf("after %s", took)
			})
		})
	}
}

// Of 20 nodes, some have no stream from a peer.
func TestIdleMeshGossipsChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, meshtest.Options{Delay: time.Millisecond})
		peers, _ := w.idleCluster(20)
		for _, p := range peers {
			p.Report(mesh.Load{AppliedIndex: 2})
		}
		<-time.After(20 * time.Second)
		missing := 0
		for _, p := range peers {
			missing += 19
			for _, l := range p.Loads() {
				if l.AppliedIndex == 2 {
					missing--
				}
			}
		}
		if missing > 0 {
			t.Errorf("%d records have not arrived", missing)
		}
	})
}
