package relay

import (
	"io"
	"net"
	"slices"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// onLoop calls f on the engine's first loop, and waits for it.
func (r *rig) onLoop(f func(l *Loop)) {
	r.t.Helper()
	l, done := r.e.Loops()[0], make(chan bool)
	l.Run(func() { f(l); close(done) })
	receive(r.t, "the end of the call", done)
}

func TestEachDirectionKeepsAConnectionFromIdling(t *testing.T) {
	for name, connect := range map[string]func(t *testing.T, r *rig) (a, b *net.TCPConn){
		"pair": func(t *testing.T, r *rig) (a, b *net.TCPConn) {
			a, afd := tcp(t)
			b, bfd := tcp(t)
			r.carry(Side{FD: afd}, Side{FD: bfd})
			return a, b
		},
		"line":           func(_ *testing.T, r *rig) (a, b *net.TCPConn) { return r.newStreamPair(false).connect() },
		"line and layer": func(_ *testing.T, r *rig) (a, b *net.TCPConn) { return r.newStreamPair(true).connect() },
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, 1)
			a, b := connect(t, r)
			for range 4 {
				var before int64
				r.onLoop(func(l *Loop) { before = l.now })
				r.onLoop(func(*Loop) {}) // the clock moves on
				say(t, a, "x")
				if _, err := io.ReadFull(b, make([]byte, 1)); err != nil {
					t.Fatal(err)
				}
				r.onLoop(func(l *Loop) {
					for _, k := range l.slots.entries {
						if k != nil && (k.sweep(l, before) != 0 || r.e.timedOut.Load() != 0) {
							t.Error("a connection that has just carried a byte is idle")
						}
					}
				})
				a, b = b, a
			}
		})
	}
}

type quietHandler struct{ causes []Cause }

func (*quietHandler) Ready() bool      { return false }
func (h *quietHandler) Gone(why Cause) { h.causes = append(h.causes, why) }

func TestSocketsGiveTheirPlaceAndBufferBack(t *testing.T) {
	r := newRig(t, 1)
	var h quietHandler
	for _, end := range []func(k *Socket){
		func(k *Socket) { k.Close(false); k.Close(true) },
		func(k *Socket) { unix.Close(k.Release().FD) },
		func(k *Socket) {
			if err := k.Write(make([]byte, LargeSize)); err != nil || !k.Full() || k.loop.mem.largeInUse != 1 {
				t.Errorf("got %v, want the rest of the write held in a large buffer", err)
			}
			k.Close(true)
		},
	} {
		_, fd := local(t)
		if err := unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_SNDBUF, 4096); err != nil {
			t.Fatal(err)
		}
		r.onLoop(func(l *Loop) {
			k, err := l.Attach(Side{FD: fd}, "", &h)
			if err != nil {
				t.Error(err)
				return
			}
			if got := l.timeout(); got != 500 {
				t.Errorf("a loop with a socket sleeps for %d ms, want 500", got)
			}
			if end(k); l.guests.count != 0 || l.slots.used != 0 || l.mem.largeInUse != 0 {
				t.Errorf("%d sockets, %d slots and %d large buffers are left", l.guests.count, l.slots.used, l.mem.largeInUse)
			}
		})
	}
	if want := []Cause{Ended, Broken}; !slices.Equal(h.causes, want) {
		t.Errorf("got the causes %v, want %v", h.causes, want)
	}
}

func TestWhoIsHeardOut(t *testing.T) {
	for _, c := range []struct {
		client        side
		ago           time.Duration
		unheard, want bool
	}{
		{side{}, recentResponse - 1, false, true}, {side{}, recentResponse, false, false}, {side{}, lingerTime - 1, true, true},
		{side{readable: true}, lingerTime - 1, false, true}, {side{readable: true}, lingerTime, true, false},
		{side{failed: true}, 0, true, false}, {side{deaf: true}, 0, true, false},
	} {
		l := &Loop{now: 1 + int64(c.ago)}
		if got := l.shouldLinger(&c.client, 1, c.unheard); got != c.want || l.shouldLinger(&c.client, 0, true) {
			t.Errorf("%+v: got %v, or a client without an answer is heard out", c, got)
		}
	}
}
