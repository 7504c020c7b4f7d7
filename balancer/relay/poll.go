package relay

import (
	"errors"
	"fmt"
	"os"
	"runtime"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"meshnode/balancer/relay/nonblock"
)

// poll holds an event loop's epoll descriptor and waits for its events.
//
// A busy loop (an event every millisecond) sleeps in a raw system call and keeps its scheduler slot (P), because releasing and reacquiring
// the slot costs more than handling an event. A quiet loop waits in Go's poller. The kernel notifies that poller of every event, so the
// descriptor is registered there only while the loop uses it.
type poll struct {
	epoll    int
	file     *os.File // duplicate of epoll in Go's poller; nil while not registered
	raw      syscall.RawConn
	deadline time.Time // for waits in Go's poller; zero = none
}

func newPoll() (p poll, err error) {
	if p.epoll, err = unix.EpollCreate1(unix.EPOLL_CLOEXEC); err != nil {
		return p, fmt.Errorf("epoll: %w", err)
	}
	return p, nil
}

func (p *poll) joinGoPoller() error {
	dup, err := unix.FcntlInt(uintptr(p.epoll), unix.F_DUPFD_CLOEXEC, 0)
	if err != nil {
		return err
	}
	if err = unix.SetNonblock(dup, true); err != nil { // os.NewFile registers only non-blocking descriptors
		unix.Close(dup)
		return err
	}
	p.file, p.deadline = os.NewFile(uintptr(dup), "epoll"), time.Time{}
	if err = p.file.SetReadDeadline(p.deadline); err == nil { // fails if the file was not registered
		p.raw, err = p.file.SyscallConn()
	}
	if err != nil {
		p.leaveGoPoller()
	}
	return err
}

func (p *poll) leaveGoPoller() {
	p.file.Close()
	p.file = nil
}

// maxRawWaitMs limits how long a loop sleeps while holding its scheduler slot.
const maxRawWaitMs = 5

// maxRelaysToJoin is the number of relays up to which a loop rejoins Go's poller. Adding one epoll to another costs the kernel a
// microsecond per descriptor, which stalls a loop with 7,000 relays for 10 to 25 ms each time.
const maxRelaysToJoin = 500

// waitForEvents returns the number of events, and may return 0 before the timeout. A timeout of -1 means no limit.
func (p *poll) waitForEvents(events []unix.EpollEvent, timeoutMs int, busy bool, relays int) (n int) {
	if busy && p.file != nil {
		p.leaveGoPoller()
		// This thread may have been the one blocked in Go's poller. Unless another thread takes over, goroutines get no network events for
		// 10 ms (runtime.sysmon). Gosched wakes such a thread.
		runtime.Gosched()
	}
	switch {
	case timeoutMs == 0:
		return nonblock.EpollWait(p.epoll, events, 0)
	case busy:
		return nonblock.EpollWait(p.epoll, events, maxRawWaitMs)
	case p.file == nil && (relays > maxRelaysToJoin || p.joinGoPoller() != nil):
		n, _ = unix.EpollWait(p.epoll, events, timeoutMs) // a signal ends it early
		return max(n, 0)
	}
	return p.waitInPoller(events, timeoutMs)
}

// waitInPoller is a separate function because its closure moves n to the heap, which would cost a busy loop on every iteration.
func (p *poll) waitInPoller(events []unix.EpollEvent, timeoutMs int) (n int) {
	p.setTimeout(timeoutMs)
	err := p.raw.Read(func(uintptr) bool {
		n = nonblock.EpollWait(p.epoll, events, 0)
		return n > 0
	})
	if errors.Is(err, os.ErrDeadlineExceeded) { // clear the deadline, or every later wait would fail too
		p.deadline = time.Time{}
		_ = p.file.SetReadDeadline(p.deadline)
	}
	return n
}

// setTimeout sets the deadline for waits in Go's poller, unless one is already set. A negative ms clears it.
func (p *poll) setTimeout(ms int) {
	switch {
	case ms < 0 && !p.deadline.IsZero():
		p.deadline = time.Time{}
	case ms > 0 && p.deadline.IsZero():
		d, now := time.Duration(ms)*time.Millisecond, time.Now()
		p.deadline = now.Add(now.Truncate(d).Add(d).Sub(now)) // align with an idle node's other timers, but stay monotonic
	default:
		return
	}
	_ = p.file.SetReadDeadline(p.deadline)
}

func (p *poll) close() {
	if p.file != nil {
		p.leaveGoPoller()
	}
	unix.Close(p.epoll)
}
