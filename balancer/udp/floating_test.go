package udp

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
	sock := n.srv.socket(app, key)
	expectSockets := func(want int) {
		t.Helper()
		n.srv.SyncFloating()
		sock.floating.mu.Lock()
		defer sock.floating.mu.Unlock()
		if got := len(sock.floating.conns); got != want {
			t.Errorf("got %d sockets for floating addresses, want %d", got, want)
		}
	}
	expectSockets(1)
	c, err := net.Dial("udp4", strings.Replace(n.addr, "127.0.0.1", "127.0.0.2", 1)) // receives only from this address
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	b.ask(c.(*net.UDPConn), "hi")
	if got := n.srv.Stats(); got.Open != 1 || got.In == 0 || !sock.floating.replied.Load() {
		t.Errorf("got %+v, want one session that was answered", got)
	}
	sock.floating.receiveOnly.Store(true)
	expectSockets(0)
	sock.floating.receiveOnly.Store(false)
	expectSockets(1)
	floating = nil
	expectSockets(0)
}
