package relay

import (
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// Long-lived connections get TCP keep-alive on the sides that ask for it, even when they carry no traffic.
func TestLastingConnectionsAreKeptAlive(t *testing.T) {
	r := newRig(t, 1)
	newSocket := func() int {
		_, fd := tcp(t)
		if err := unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_KEEPALIVE, 0); err != nil { // Go has switched it on
			t.Fatal(err)
		}
		return fd
	}
	plain, watched, far := newSocket(), newSocket(), newSocket()
	r.carry(Side{FD: watched, Alive: 20 * time.Second}, Side{FD: plain})
	k := r.newStreamPair(false)
	k.negotiate()
	if err := k.entry.stream.Carry(Endpoint{FD: far, IsClient: true, KeepAlive: 20 * time.Second, OnClose: func(Cause) {}},
		nil); err != nil {
		t.Fatal(err)
	}
	option := func(fd, level, name int) int {
		t.Helper()
		v, err := unix.GetsockoptInt(fd, level, name)
		if err != nil {
			t.Fatal(err)
		}
		return v
	}
	for _, fd := range []int{watched, far} {
		for begun := time.Now(); ; <-time.After(10 * time.Millisecond) {
			on, idleSecs := option(fd, unix.SOL_SOCKET, unix.SO_KEEPALIVE), option(fd, unix.IPPROTO_TCP, unix.TCP_KEEPIDLE)
			if on != 0 && idleSecs == 20 {
				break
			}
			if time.Since(begun) > limit {
				t.Fatalf("a connection that lasts has keep-alive %d after %d s, want 1 after 20 s", on, idleSecs)
			}
		}
	}
	if option(plain, unix.SOL_SOCKET, unix.SO_KEEPALIVE) != 0 {
		t.Error("the other side has it as well")
	}
}
