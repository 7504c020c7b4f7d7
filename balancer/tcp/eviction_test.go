package tcp

import (
	"io"
	"net"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"meshnode/balancer"
)

func (n *tnode) sendFrom(ip, text string) *net.TCPConn {
	n.b.t.Helper()
	c, err := n.dialFrom(ip)
	if err != nil {
		n.b.t.Fatal(err)
	}
	_, err = io.WriteString(c, text)
	if err != nil {
		n.b.t.Fatal(err)
	}
	return c
}

func TestOneClientCannotHoldAllRelays(t *testing.T) {
	for _, place := range []string{"local worker", "peer"} {
		t.Run(place, func(t *testing.T) {
			b := newBench(t)
			n := b.node("a", Options{Relays: 3})
			if place == "peer" {
				b.node("b", Options{}).workers(b.listening("w", echo))
				n.hears("b")
			} else {
				n.workers(b.listening("w", echo))
			}
			var held []*net.TCPConn
			for range 3 {
				c := n.sendFrom("127.0.0.2", "x")
				within(t, "the echo", func() { _, _ = c.Read(make([]byte, 1)) })
				held = append(held, c)
			}
			got := ask(t, n.sendFrom("127.0.0.3", "y"), "")
			if got != "y" {
				t.Errorf("the other client got %q", got)
			}
			isReset(t, held[0])
			got = ask(t, held[1], "1") + ask(t, held[2], "2")
			if got != "12" || n.srv.Evictions() != (Evictions{Connections: 1}) {
				t.Errorf("the younger connections got %q, and the counts are %+v", got, n.srv.Evictions())
			}
			n.await("all places are free", func() bool { return n.srv.Crossing() == 0 })
		})
	}
}

// TLS moves a socket to another descriptor, and the old number may by then belong to anything.
func TestEvictionFollowsAMovedSocket(t *testing.T) {
	b, r := newBench(t), &clientCollector{clients: make(chan HTTPClient, 4)}
	r.wants.Store(true)
	n := b.node("a", Options{Requests: r, Relays: 2})
	connect := func(ip string) (c *net.TCPConn, accepted HTTPClient) {
		c = n.sendFrom(ip, "x")
		within(t, "the client's arrival", func() { accepted = <-r.clients })
		return c, accepted
	}
	oldest, first := connect("127.0.0.2")
	_, second := connect("127.0.0.2")
	moved, err := unix.Dup(first.FD)
	if err != nil {
		t.Fatal(err)
	}
	unix.Close(first.FD)
	first.FD = moved
	first.OnMoved(moved)
	_, third := connect("127.0.0.3")
	isReset(t, oldest)
	for i, c := range []HTTPClient{first, second, third} {
		unix.Close(c.FD)
		c.OnClose()
		if n.srv.Crossing() != 2-i {
			t.Errorf("%d places are taken after %d connections have ended", n.srv.Crossing(), i+1)
		}
	}
}

func TestIncompleteHeadersDoNotStopTheListener(t *testing.T) {
	const header = "PROXY TCP4 127.0.0.8 127.0.0.9 1000 443\r\n"
	for _, visitor := range []string{"127.0.0.3", "127.0.0.2"} {
		t.Run(visitor, func(t *testing.T) {
			b := newBench(t)
			n := b.node("a", Options{headersAwaited: 3})
			n.workers(b.listening("w", echo))
			n.srv.SetGates(map[string]Gate{app: {Proxied: map[string]bool{key: true}}})
			var held []*net.TCPConn
			for i := range 3 {
				held = append(held, n.sendFrom("127.0.0.2", header[:10]))
				n.await("the header is awaited", func() bool { return n.srv.Crossing() == i+1 })
			}
			late := n.sendFrom(visitor, header[:10])
			isReset(t, held[0])
			got := ask(t, late, header[10:]+"0") + ask(t, held[1], header[10:]+"1") + ask(t, held[2], header[10:]+"2")
			if got != "012" || n.srv.Evictions() != (Evictions{Headers: 1}) {
				t.Errorf("got %q and %+v", got, n.srv.Evictions())
			}
			n.await("all places are free", func() bool { return n.srv.Crossing() == 0 })
		})
	}
}

// A connection that waits for a relay holds up its listener, and so the clients that could evict.
func TestLargestClientDoesNotWaitForARelayAfterAnEviction(t *testing.T) {
	b := newBench(t)
	n := b.node("a", Options{Relays: 4})
	n.workers(b.listening("w", echo))
	for _, ip := range []string{"127.0.0.2", "127.0.0.2", "127.0.0.2", "127.0.0.2", "127.0.0.3"} {
		c := n.sendFrom(ip, "x")
		within(t, "the echo", func() { _, _ = c.Read(make([]byte, 1)) })
	}
	began := time.Now()
	n.refused("127.0.0.2")
	if time.Since(began) >= balancer.ReadyTimeout {
		t.Error("the connection has waited until its deadline")
	}
}
