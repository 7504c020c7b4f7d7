package relay

import (
	"errors"
	"fmt"
	"os"
	"runtime"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"meshnode/balancer/proxy/nonblock"
)

// poll is a loop's epoll descriptor, and how the loop waits for it.
//
// While something comes each millisecond the loop sleeps in the kernel, and keeps its thread's place in the scheduler meanwhile: to give it away and to get it back costs more than
// what is done with an event. At other times it waits in Go's poller, as a goroutine does for a socket. The kernel tells that poller of every event, wanted or not, and
// so it has the descriptor only as long as somebody waits there.
type poll struct {
	epoll int
	file  *os.File // a duplicate of the descriptor that Go's poller has, nil while nobody waits there
	raw   syscall.RawConn
	until time.Time // when a wait in Go's poller is to end, zero = never
}

func newPoll() (p poll, err error) {
	if p.epoll, err = unix.EpollCreate1(unix.EPOLL_CLOEXEC); err != nil {
		return p, fmt.Errorf("epoll: %w", err)
	}
	return p, nil
}

// enter gives the descriptor to Go's poller.
func (p *poll) enter() error {
	dup, err := unix.FcntlInt(uintptr(p.epoll), unix.F_DUPFD_CLOEXEC, 0)
	if err != nil {
		return err
	}
	if err = unix.SetNonblock(dup, true); err != nil { // else os.NewFile does not
		unix.Close(dup)
		return err
	}
	p.file, p.until = os.NewFile(uintptr(dup), "epoll"), time.Time{}
	if err = p.file.SetReadDeadline(p.until); err == nil { // it says whether the poller has it
		p.raw, err = p.file.SyscallConn()
	}
	if err != nil {
		p.leave()
	}
	return err
}

// leave takes it back.
func (p *poll) leave() {
	p.file.Close()
	p.file = nil
}

// heldMost is how long a loop sleeps with its place in the scheduler, in milliseconds.
const heldMost = 5

// maxEntering is the number of relays up to which a loop returns to Go's poller. The kernel checks each descriptor of an epoll
// that is added to another one, for a microsecond: with 7,000 relays the loop stood still for 10 to 25 ms at each return.
const maxEntering = 500

// wait returns how many events there are, after so many milliseconds at the latest; -1 = never. It may return early with none. brisk: something comes each
// millisecond.
func (p *poll) wait(events []unix.EpollEvent, limit int, brisk bool, relays int) (n int) {
	if brisk && p.file != nil {
		p.leave()
		// This thread may be the one that has waited in Go's poller. Unless another takes over, no goroutine hears of its
		// socket for 10 ms (runtime.sysmon). Gosched wakes such a thread.
		runtime.Gosched()
	}
	switch {
	case limit == 0:
		return nonblock.EpollWait(p.epoll, events, 0)
	case brisk:
		return nonblock.EpollWait(p.epoll, events, heldMost)
	case p.file == nil && (relays > maxEntering || p.enter() != nil):
		n, _ = unix.EpollWait(p.epoll, events, limit) // a signal ends it early
		return max(n, 0)
	}
	return p.waitInPoller(events, limit)
}

// waitInPoller is apart from wait because its closure moves the result to the heap, which a busy loop would pay for at each turn.
func (p *poll) waitInPoller(events []unix.EpollEvent, limit int) (n int) {
	p.limit(limit)
	err := p.raw.Read(func(uintptr) bool {
		n = nonblock.EpollWait(p.epoll, events, 0)
		return n > 0
	})
	if errors.Is(err, os.ErrDeadlineExceeded) { // else it would be so each time
		p.until = time.Time{}
		_ = p.file.SetReadDeadline(p.until)
	}
	return n
}

// limit sets when a wait in Go's poller is to end, unless it will by then anyway.
func (p *poll) limit(ms int) {
	switch {
	case ms < 0 && !p.until.IsZero():
		p.until = time.Time{}
	case ms > 0 && p.until.IsZero():
		d, now := time.Duration(ms)*time.Millisecond, time.Now()
		p.until = now.Add(now.Truncate(d).Add(d).Sub(now)) // with the other timers of an idle node, but by the monotonic clock
	default:
		return
	}
	_ = p.file.SetReadDeadline(p.until)
}

func (p *poll) close() {
	if p.file != nil {
		p.leave()
	}
	unix.Close(p.epoll)
}
