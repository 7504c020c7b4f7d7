package relay

import (
	"testing"

	"golang.org/x/sys/unix"
)

type idleHandler struct{}

func (idleHandler) Ready() bool { return false }
func (idleHandler) Gone(Cause)  {}

func TestSlowReceiversUseUpTheLargeBuffers(t *testing.T) {
	e, err := Open(1)
	if err != nil {
		t.Fatal(err)
	}
	defer e.Close()
	l, done := e.Loops()[0], make(chan struct{})
	l.Run(func() {
		defer close(done)
		var slow []*Socket
		for l.HasLargeBuffers() && len(slow) <= maxLargeBuffers {
			fds, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
			if err != nil {
				t.Error(err)
				return
			}
			t.Cleanup(func() { unix.Close(fds[1]) })
			_ = unix.SetsockoptInt(fds[0], unix.SOL_SOCKET, unix.SO_SNDBUF, 4096) // the count below shows a failure
			k, err := l.Attach(Side{FD: fds[0]}, "", idleHandler{})
			if err != nil || k.Write(make([]byte, LargeSize)) != nil {
				t.Errorf("the socket takes no bytes: %v", err)
				return
			}
			slow = append(slow, k)
		}
		if slow[0].Close(true); len(slow) != maxLargeBuffers || !l.HasLargeBuffers() {
			t.Errorf("%d receivers got large buffers; one is free again: %v", len(slow), l.HasLargeBuffers())
		}
	})
	<-done
}
