package relay

import (
	"testing"

	"golang.org/x/sys/unix"
)

// Registering with Go's poller costs time per relay, so only a loop with few relays does it. Events are delivered either way.
func TestOnlyASmallLoopEntersGosPoller(t *testing.T) {
	for relays, enters := range map[int]bool{maxRelaysToJoin: true, maxRelaysToJoin + 1: false} {
		p, err := newPoll()
		if err != nil {
			t.Fatal(err)
		}
		defer p.close()
		ready, err := unix.Eventfd(1, unix.EFD_CLOEXEC)
		if err != nil {
			t.Fatal(err)
		}
		defer unix.Close(ready)
		if err := unix.EpollCtl(p.epoll, unix.EPOLL_CTL_ADD, ready, &unix.EpollEvent{Events: unix.EPOLLIN}); err != nil {
			t.Fatal(err)
		}
		if n := p.waitForEvents(make([]unix.EpollEvent, 1), -1, false, relays); n != 1 || (p.file != nil) != enters {
			t.Errorf("%d relays: %d events, in Go's poller: %v", relays, n, p.file != nil)
		}
	}
}

// A busy loop waits about twice for each request.
func TestABusyLoopWaitsWithoutAllocating(t *testing.T) {
	p, err := newPoll()
	if err != nil {
		t.Fatal(err)
	}
	defer p.close()
	events := make([]unix.EpollEvent, 1)
	if n := testing.AllocsPerRun(10, func() { p.waitForEvents(events, 0, true, 1) }); n > 0 {
		t.Errorf("%v allocations for one wait", n)
	}
}
