package tcp

import (
	"context"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"meshnode/balancer"
	"meshnode/balancer/tcp/forward"
)

// When forwarded connections outnumber the pooled peer streams, waiting clients reuse freed streams instead of each paying for a handshake.
func TestRushTakesTheLinesThatAreThere(t *testing.T) {
	b := newBench(t)
	var dials atomic.Int64
	n := b.node("a", Options{DialPeer: func(ctx context.Context, node string) (net.Conn, error) {
		dials.Add(1)
		time.Sleep(10 * time.Millisecond) // simulates the handshake
		return b.dial(ctx, node)
	}})
	m := b.node("b", Options{})
	n.hears("b")
	m.workers(b.listening("w1", saying("w1")))
	const clients, each = 256, 8
	n.runClients(t, clients, each)
	t.Logf("%d dials for %d connections", dials.Load(), clients*each)
	if k := dials.Load(); k > clients*3/2 {
		t.Errorf("%d lines were dialed for %d clients at a time", k, clients)
	}
}

// Clients queued to dial an unreachable peer are served elsewhere, without each having to fail a dial first.
func TestNobodyWaitsBehindDialsThatFail(t *testing.T) {
	b := newBench(t)
	var dials atomic.Int64
	allWaiting, fail := context.WithCancel(t.Context())
	defer fail()
	n := b.node("a", Options{DialPeer: func(ctx context.Context, _ string) (net.Conn, error) {
		dials.Add(1)
		<-allWaiting.Done()
		<-ctx.Done()
		return nil, ctx.Err()
	}})
	n.hears("b")
	const clients = 5 * dialsFirst
	var all []*net.TCPConn
	for range clients {
		all = append(all, n.connect())
	}
	n.await("all on their way to the peer", func() bool { return n.bal.Counts().Forwarded >= clients })
	fail()
	n.workers(b.passing("w1", accepts, saying("w1")))
	for _, c := range all {
		if got := ask(t, c, "x"); got != "w1:x" {
			t.Errorf("got %q", got)
		}
	}
	t.Logf("%d dials for %d clients", dials.Load(), clients)
	if k := dials.Load(); k > clients/2 {
		t.Errorf("the peer was dialed %d times for %d clients", k, clients)
	}
}

// Each connection that stays open needs a dial of its own. A burst of them may take longer than a client waits for a target.
func TestBurstOutlastsThePatience(t *testing.T) {
	if testing.Short() {
		t.Skip("takes longer than the patience")
	}
	const handshake = forward.ResponseTimeout / 2
	b := newBench(t)
	n := b.node("a", Options{DialPeer: func(ctx context.Context, node string) (net.Conn, error) {
		time.Sleep(handshake) // a slow handshake is the case under test
		return b.dial(ctx, node)
	}})
	m := b.node("b", Options{})
	n.hears("b")
	m.workers(b.listening("w1", echo))
	clients := make([]*net.TCPConn, dialsMost*int((balancer.ReadyTimeout+time.Second)/handshake))
	for i := range clients {
		clients[i] = n.connect()
	}
	for i, c := range clients {
		_ = c.SetDeadline(time.Now().Add(time.Minute))
		_, err := c.Write([]byte("x"))
		if err == nil {
			_, err = c.Read(make([]byte, 1))
		}
		if err != nil {
			t.Fatalf("connection %d of %d: %v", i+1, len(clients), err)
		}
	}
}
