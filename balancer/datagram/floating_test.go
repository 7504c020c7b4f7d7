package datagram

import (
	"net"
	"net/netip"
	"strings"
	"testing"
)

func TestFloatingAddressAnswersFromItself(t *testing.T) {
	b := newBench(t)
	floating := []netip.Addr{netip.MustParseAddr("127.0.0.2"), netip.IPv6Loopback()} // the socket takes no IPv6
	n := b.node("a", true, func(o *Options) { o.Floating = func() []netip.Addr { return floating } })
	n.start("w")
	k := n.srv.socket(app, key)
	sockets := func(want int) {
		t.Helper()
		n.srv.FollowFloating()
		k.floating.mu.Lock()
		defer k.floating.mu.Unlock()
		if got := len(k.floating.open); got != want {
			t.Errorf("got %d sockets for floating addresses, want %d", got, want)
		}
	}
	sockets(1)
	c, err := net.Dial("udp4", strings.Replace(n.addr, "127.0.0.1", "127.0.0.2", 1)) // it hears no other source
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	b.ask(c.(*net.UDPConn), "hi")
	if got := n.srv.Stats(); got.Open != 1 || got.In == 0 || !k.floating.answered.Load() {
		t.Errorf("got %+v, want one session that was answered", got)
	}
	k.floating.onlyListens.Store(true)
	sockets(0)
	k.floating.onlyListens.Store(false)
	sockets(1)
	floating = nil
	sockets(0)
}
