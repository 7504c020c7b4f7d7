package forward

import (
	"context"
	"io"
	"net"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"meshnode/balancer/relay"
)

// loopbackPool returns a pool, and a function that opens a stream and returns both of its ends.
func loopbackPool(t *testing.T) (*Pool, func(node string) (*stream, net.Conn)) {
	t.Helper()
	engine, err := relay.Open(1)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = engine.Close() })
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ln.Close() })
	p := New(Options{Relay: engine, PeerOf: func(net.Conn) string { return "" },
		Logger: hclog.NewNullLogger(),
		Dial:   func(context.Context, string) (net.Conn, error) { return net.Dial("tcp", ln.Addr().String()) }})
	t.Cleanup(p.Close)
	return p, func(node string) (*stream, net.Conn) {
		t.Helper()
		p.mu.Lock()
		p.ensurePeer(node).dialing++
		p.mu.Unlock()
		s, err := p.openStream(node)
		if err != nil {
			t.Fatal(err)
		}
		far, err := ln.Accept()
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { far.Close() })
		return s, far
	}
}

func expectClosed(t *testing.T, far net.Conn) {
	t.Helper()
	timeout := time.AfterFunc(20*time.Second, func() { far.Close() })
	if _, _ = io.Copy(io.Discard, far); !timeout.Stop() {
		t.Fatal("the stream is still open")
	}
}

func TestOldestIdleStreamsExpire(t *testing.T) {
	p, open := loopbackPool(t)
	old, far := open("b")
	second, _ := open("b")
	third, _ := open("b")
	for _, s := range []*stream{old, second, third} {
		p.putStream(s)
	}
	p.mu.Lock()
	peerState := p.peers["b"]
	old.idleSince = old.idleSince.Add(-idleTimeout)
	peerState.expiry.Stop()
	p.mu.Unlock()
	if p.expireIdle(peerState); !peerState.expiry.Stop() {
		t.Error("the other streams would never expire")
	}
	expectClosed(t, far)
	if p.takeStream("b") != third || p.takeStream("b") != second || p.takeStream("b") != nil {
		t.Error("want the other streams, the newest first")
	}
	if p.expireIdle(peerState); len(p.peers) != 0 {
		t.Error("a peer without streams is remembered")
	}
}

func TestDropClosesStreams(t *testing.T) {
	p, open := loopbackPool(t)
	b, farB := open("b")
	c, farC := open("c")
	p.putStream(b)
	p.putStream(c)
	p.Drop("b")
	expectClosed(t, farB)
	if p.takeStream("b") != nil || p.takeStream("c") != c {
		t.Fatal("want only the streams of one peer dropped")
	}
	p.putStream(c)
	p.Drain()
	expectClosed(t, farC)
	late, farLate := open("c")
	p.putStream(late)
	expectClosed(t, farLate)
}

func TestFailedGreetingGivesItsTokenBack(t *testing.T) {
	p, _ := loopbackPool(t)
	near, far := net.Pipe()
	far.Close()
	p.handshakes <- struct{}{}
	p.readHandshake(near)
	if len(p.handshakes) != 0 || len(p.inbound) != 0 {
		t.Errorf("%d tokens and %d streams are left", len(p.handshakes), len(p.inbound))
	}
}
