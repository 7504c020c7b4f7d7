package relay

import (
	"io"
	"net"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// An end frame that is not urgent is sent in one packet with the next request, or alone after a delay.
func TestEndGoesWithTheNextQuestion(t *testing.T) {
	fds, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_SEQPACKET|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Close(fds[0])
	defer unix.Close(fds[1])
	expectSent := func(when, want string) {
		t.Helper()
		b := make([]byte, 100)
		n, err := unix.Read(fds[0], b)
		if got := string(b[:max(n, 0)]); got != want {
			t.Errorf("%s: %q was sent (%v), want %q", when, got, err, want)
		}
	}
	const end, ms = "\x02\x00\x00\x00", int64(time.Millisecond)
	n, delayed := &PeerStream{loopSlot: -1, wire: side{Side: Side{FD: fds[1]}, writable: true}}, delayedCloses{enabled: true}
	delayEnd := func(now int64) {
		n.conn.gen++
		delayed.delayEnd(n, now)
	}
	send := func(msg string) {
		if err := n.SendMessage([]byte(msg)); err != nil {
			t.Error(err)
		}
	}

	delayEnd(0)
	expectSent("at once", "")
	send("next")
	expectSent("with the next question", end+"\x04\x00\x00\x04next")
	delayEnd(5 * ms)
	delayed.flushDue(6*ms, true) // the first end frame would be due, but is already sent
	expectSent("too early", "")
	delayed.flushDue(10*ms, true)
	expectSent("after a while", end)
	send("again")
	expectSent("after that", "\x04\x00\x00\x05again")
	delayEnd(10 * ms)
	delayed.flushDue(10*ms, false)
	expectSent("when little goes on", end)
	delayEnd(11 * ms)
	n.Close()
	expectSent("before the line ends", end)
}

// keepBusy has each of the engine's loops relay a byte back and forth until the test ends.
func (r *rig) keepBusy() {
	for range r.e.loops {
		a, fa := tcp(r.t)
		b, fb := tcp(r.t)
		r.carry(Side{FD: fa}, Side{FD: fb})
		for _, c := range []net.Conn{a, b} {
			go func() { _, _ = io.Copy(c, c) }()
		}
		say(r.t, a, "x")
	}
}
