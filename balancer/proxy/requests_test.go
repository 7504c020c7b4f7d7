package proxy

import (
	"io"
	"net"
	"sync/atomic"
	"testing"

	"golang.org/x/sys/unix"

	"meshnode/balancer/proxy/nonblock"
)

// pages are Requests that answer whoever comes with one word.
type pages struct{ wants atomic.Bool }

func (p *pages) Wants(string, string) bool { return p.wants.Load() }

func (p *pages) Serve(v HTTPClient) {
	_, _ = nonblock.Read(v.FD, make([]byte, 4)) // else its client is reset
	_, _ = nonblock.Write(v.FD, []byte("page"))
	_ = nonblock.Shutdown(v.FD, unix.SHUT_WR)
	nonblock.Close(v.FD)
	v.Over()
}

func (p *pages) Peer(stream net.Conn) { stream.Close() }

// A client that comes for a page is accepted when it has spoken, or a moment later if it does not; where the app may speak first, at once.
func TestWhoComesForAPageSpeaksFirst(t *testing.T) {
	b := newBench(t)
	p := &pages{}
	p.wants.Store(true)
	n := b.node("a", Options{Requests: p})
	silent, speaks := n.connect(), n.connect()
	if _, err := speaks.Write([]byte("x")); err != nil {
		t.Fatal(err)
	}
	one := make([]byte, 4)
	if _, err := io.ReadFull(speaks, one); err != nil {
		t.Fatal(err)
	}
	if k := n.srv.Stats().Accepted; k != 1 {
		t.Errorf("%d clients were accepted, though one alone has spoken", k)
	}
	if _, err := io.ReadFull(silent, one); err != nil {
		t.Errorf("who says nothing is not accepted in the end: %v", err)
	}

	p.wants.Store(false)
	n.workers(b.listening("w1", func(c net.Conn) { _, _ = io.WriteString(c, "220 ") }))
	for range 2 {
		if _, err := io.ReadFull(n.connect(), one); err != nil || string(one) != "220 " {
			t.Errorf("%q, %v", one, err)
		}
	}
	l := n.srv.Listeners.listenersOf(app)[0]
	if s, err := unix.GetsockoptInt(l.number(), unix.IPPROTO_TCP, unix.TCP_DEFER_ACCEPT); err != nil || s != 0 {
		t.Errorf("clients of an app that speaks first are kept back for %d s, %v", s, err)
	}
}
