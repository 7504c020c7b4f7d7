package tcp

import (
	"io"
	"net"
	"sync/atomic"
	"testing"

	"golang.org/x/sys/unix"

	"meshnode/balancer/relay/nonblock"
)

// fakeHTTP stands in for the HTTP engine and responds to every client with "page".
type fakeHTTP struct{ wants atomic.Bool }

func (h *fakeHTTP) Handles(string, string) bool { return h.wants.Load() }

func (h *fakeHTTP) Serve(v HTTPClient) {
	_, _ = nonblock.Read(v.FD, make([]byte, 4)) // closing with unread data would reset the client
	_, _ = nonblock.Write(v.FD, []byte("page"))
	_ = nonblock.Shutdown(v.FD, unix.SHUT_WR)
	nonblock.Close(v.FD)
	v.OnClose()
}

func (h *fakeHTTP) ServePeer(stream net.Conn) { stream.Close() }

// An HTTP client is accepted once it has sent data, or after a short delay if it stays silent. If the app may send first, clients are
// accepted at once.
func TestWhoComesForAPageSpeaksFirst(t *testing.T) {
	b := newBench(t)
	h := &fakeHTTP{}
	h.wants.Store(true)
	n := b.node("a", Options{Requests: h})
	silent, active := n.connect(), n.connect()
	if _, err := active.Write([]byte("x")); err != nil {
		t.Fatal(err)
	}
	buf := make([]byte, 4)
	if _, err := io.ReadFull(active, buf); err != nil {
		t.Fatal(err)
	}
	if k := n.srv.Stats().Accepted; k != 1 {
		t.Errorf("%d clients were accepted, though one alone has spoken", k)
	}
	if _, err := io.ReadFull(silent, buf); err != nil {
		t.Errorf("who says nothing is not accepted in the end: %v", err)
	}

	h.wants.Store(false)
	n.workers(b.listening("w1", func(c net.Conn) { _, _ = io.WriteString(c, "220 ") }))
	for range 2 {
		if _, err := io.ReadFull(n.connect(), buf); err != nil || string(buf) != "220 " {
			t.Errorf("%q, %v", buf, err)
		}
	}
	l := n.srv.Listeners.listenersOf(app)[0]
	if s, err := unix.GetsockoptInt(l.number(), unix.IPPROTO_TCP, unix.TCP_DEFER_ACCEPT); err != nil || s != 0 {
		t.Errorf("clients of an app that speaks first are kept back for %d s, %v", s, err)
	}
}
