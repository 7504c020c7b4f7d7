package relay

import (
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"meshnode/balancer/relay/nonblock"
)

const (
	// bufferSize is what one read takes at most, and so what may wait in one direction of a pair (bytes).
	bufferSize = 64 << 10
	// firstRead is what is read at once of a flow that is not bulk (bytes).
	firstRead = 16 << 10
	// layeredSize is the same with a layer on either side, for what it adds must find room as well.
	layeredSize = 40 << 10
	// sealRoom is what a layer adds to a whole buffer, and more.
	sealRoom = 4 << 10
	// buffersKept is how many buffers that nobody needs are kept for the next slow reader (count).
	buffersKept  = 16
	eventsAtOnce = 256
	sweepEvery   = time.Second
	// wakeMark stands for the loop's own descriptor among the events.
	wakeMark = -1
	// watched is what the kernel tells of a socket.
	watched = unix.EPOLLIN | unix.EPOLLOUT | unix.EPOLLRDHUP | unix.EPOLLET&0xffffffff
)

// carried is what a loop serves: a pair of sockets (link), or a stream between two nodes (PeerStream).
type carried interface {
	place() *seat
	// watch has the kernel tell of the sockets.
	watch(l *Loop) error
	// event notes what the kernel says of one of the two sockets. mark tells it from others that had the same number.
	event(i int, mark int32, events uint32)
	// serve does what can be done now. more means that there is more than one turn allows; a cause, that all is over.
	serve(l *Loop) (more bool, why Cause)
	// sweep looks after something on which no byte may have moved since then; a cause means that all is over.
	sweep(l *Loop, since int64) Cause
	// end closes the sockets and tells whoever waits for that.
	end(l *Loop, why Cause)
}

// seat is where something is in a loop's table.
type seat struct {
	slot   int // -1 once ended
	mark   int32
	queued bool   // it is among the loop's busy ones
	peer   string // the node that it leads to or came from, "" = none
}

// place implements carried.
func (s *seat) place() *seat { return s }

// Loop serves its pairs, peer streams and sockets, in one goroutine. Only what the mutex guards and the atomics are others' to touch.
type Loop struct {
	e *Engine
	poll
	bell  int // an eventfd
	open  atomic.Int32
	pipes pipes

	in inbox

	slots slotTable
	busy  []carried // have more to do than one turn allowed
	mem   loopBuffers
	now   int64 // nanoseconds since start, as of the last wait
	start time.Time
	swept int64

	guests  attachedSockets
	tardy   delayedCloses
	lasting keepAliveScanner
}

// inbox is what others leave for a loop.
type inbox struct {
	mu     sync.Mutex // guards all below
	coming []carried
	cuts   []cut // what leads to these nodes or came from them is to be cut
	calls  []func()
	closed bool
}

func newLoop(e *Engine) (*Loop, error) {
	p, err := newPoll()
	if err != nil {
		return nil, err
	}
	bell, err := unix.Eventfd(0, unix.EFD_CLOEXEC|unix.EFD_NONBLOCK)
	if err == nil {
		err = unix.EpollCtl(p.epoll, unix.EPOLL_CTL_ADD, bell, &unix.EpollEvent{Events: unix.EPOLLIN, Fd: wakeMark})
		if err != nil {
			unix.Close(bell)
		}
	}
	if err != nil {
		p.close()
		return nil, fmt.Errorf("eventfd: %w", err)
	}
	l := &Loop{e: e, poll: p, bell: bell, start: time.Now(), mem: newLoopBuffers()}
	l.OnTick(l.resetExpiredClients)
	return l, nil
}

// add gives a pair or a peer stream to the loop; false means that the loop is closed.
func (l *Loop) add(k carried) bool {
	l.in.mu.Lock()
	defer l.in.mu.Unlock()
	if l.in.closed {
		return false
	}
	l.in.coming = append(l.in.coming, k)
	if len(l.in.coming) == 1 {
		l.ring()
	}
	return true
}

// cut has the loop reset all pairs of a peer.
func (l *Loop) cut(c cut) {
	l.in.mu.Lock()
	defer l.in.mu.Unlock()
	if !l.in.closed {
		l.in.cuts = append(l.in.cuts, c)
		l.ring()
	}
}

// wake makes the loop look around.
func (l *Loop) wake() {
	l.in.mu.Lock()
	defer l.in.mu.Unlock()
	if !l.in.closed {
		l.ring()
	}
}

// ring writes to the bell. The lock is held, so that the descriptor is open.
func (l *Loop) ring() {
	var one = [8]byte{0: 1, 7: 1} // not zero in either order of bytes
	_, _ = nonblock.Write(l.bell, one[:])
}

// close has the loop end; its goroutine closes what it has.
func (l *Loop) close() {
	l.in.mu.Lock()
	defer l.in.mu.Unlock()
	if !l.in.closed {
		l.ring()
	}
	l.in.closed = true
}

// run serves until close.
func (l *Loop) run() {
	events := make([]unix.EpollEvent, eventsAtOnce)
	var rush rush
	for {
		n := l.waitForEvents(events, l.timeout(), rush.brisk, l.slots.used)
		l.now = int64(time.Since(l.start))
		rush.count(n, l.now)
		for i := range events[:n] {
			l.take(&events[i])
		}
		if !l.arrivals() {
			l.end()
			return
		}
		rush.n += len(l.busy) // who has just come makes no event
		l.turns()
		l.sweep()
		l.runTicks()
		l.tardy.flushDue(l.now, rush.brisk)
		l.lasting.scanIfDue(l)
		if rush.on {
			// Who is being relayed gets the processor before us if it wants it, and has more for us when we are back: that takes fewer turns for the
			// same bytes, a tenth of the processor time.
			_, _, _ = unix.Syscall(unix.SYS_SCHED_YIELD, 0, 0, 0)
		}
	}
}

// take follows one event.
func (l *Loop) take(ev *unix.EpollEvent) {
	if ev.Fd == wakeMark {
		var b [8]byte
		_, _ = nonblock.Read(l.bell, b[:])
		return
	}
	k := l.slots.entries[ev.Fd>>1]
	if k == nil {
		return // it ended earlier among the same events
	}
	k.event(int(ev.Fd&1), ev.Pad, ev.Events)
	l.serve(k)
}

// serve does what can be done for a pair or a peer stream now, and ends it when it is over.
func (l *Loop) serve(k carried) {
	more, why := k.serve(l)
	switch at := k.place(); {
	case why != 0:
		l.finish(k, why)
	case more && !at.queued:
		at.queued = true
		l.busy = append(l.busy, k)
	}
}

// turns gives one more turn to all that had not done what they could.
func (l *Loop) turns() {
	now := l.busy
	l.busy = nil
	for _, k := range now {
		at := k.place()
		at.queued = false
		if at.slot >= 0 {
			l.serve(k)
		}
	}
	if l.busy == nil {
		l.busy = now[:0]
	}
}

// arrivals takes in what is new, and cuts what is to be; false means that the loop was closed.
func (l *Loop) arrivals() bool {
	l.in.mu.Lock()
	coming, cuts, calls, closed := l.in.coming, l.in.cuts, l.in.calls, l.in.closed
	l.in.coming, l.in.cuts, l.in.calls = nil, nil, nil
	l.in.mu.Unlock()
	for _, k := range coming {
		l.slots.add(k)
		if err := k.watch(l); err != nil {
			l.finish(k, Broken)
		}
	}
	for _, f := range calls {
		f()
	}
	for _, c := range cuts {
		for _, k := range l.slots.entries {
			if k != nil && c.peer != "" && k.place().peer == c.peer && c.match(tagOf(k)) {
				l.finish(k, Cut)
			}
		}
	}
	return !closed
}

// cut is a call of CutPeer.
type cut struct {
	peer  string
	match func(Tag) bool
}

func tagOf(k carried) Tag {
	switch k := k.(type) {
	case *link:
		return k.tag
	case *PeerStream:
		k.mu.Lock()
		defer k.mu.Unlock()
		if k.conn.active {
			return k.conn.Tag
		}
	}
	return Tag{}
}

// watch has the kernel tell of a socket, which is known by where it belongs and a mark. What is there already is told at once.
func (l *Loop) watch(fd, slot, i int, mark int32) error {
	ev := unix.EpollEvent{Events: watched, Fd: int32(slot<<1 | i), Pad: mark}
	if err := unix.EpollCtl(l.epoll, unix.EPOLL_CTL_ADD, fd, &ev); err != nil {
		return fmt.Errorf("watch a socket: %w", err)
	}
	return nil
}

// finish ends a pair or a peer stream for good.
func (l *Loop) finish(k carried, why Cause) {
	l.slots.remove(k)
	k.end(l, why)
}

// give takes back what a direction holds.
func (l *Loop) give(f *flow) {
	if f.hold != nil {
		l.mem.put(f.hold)
		f.hold, f.left = nil, nil
	}
	if f.pipe != nil {
		l.pipes.giveBack(f.pipe, f.piped > 0)
		f.pipe, f.piped = nil, 0
	}
}

// write writes b, a part of one of the loop's buffers. What dst does not take now becomes the direction's, with the buffer.
func (l *Loop) write(f *flow, dst *side, b []byte, from *[]byte) error {
	for len(b) > 0 {
		n, err := dst.write(b)
		if err == nil {
			b = b[n:]
			continue
		}
		if err = again(dst, err); err != nil {
			return err
		}
		f.hold, f.left = *from, b
		*from = l.mem.get()
		return nil
	}
	return nil
}

// timeout is how long the loop may sleep, in milliseconds; -1 = until something happens.
func (l *Loop) timeout() int {
	switch {
	case len(l.busy) > 0:
		return 0
	case l.e.idle.Load() > 0 && l.slots.used > 0:
		return int(l.period() / time.Millisecond)
	case l.guests.count > 0:
		return int(tickInterval / time.Millisecond)
	case l.lasting.hasNew.Load():
		return int(keepAliveScanInterval / time.Millisecond)
	}
	return -1
}

// period is how often idle pairs are looked for.
func (l *Loop) period() time.Duration {
	return max(min(sweepEvery, time.Duration(l.e.idle.Load())/4), time.Millisecond)
}

// sweep resets the pairs on which nothing has moved for too long.
func (l *Loop) sweep() {
	idle := l.e.idle.Load()
	if idle == 0 || l.now-l.swept < int64(l.period()-l.period()/10) { // as in tick
		return
	}
	l.swept = l.now
	for _, k := range l.slots.entries {
		if k == nil {
			continue
		}
		if why := k.sweep(l, l.now-idle); why != 0 {
			l.finish(k, why)
		}
	}
}

// end resets all that is left, and closes what the loop has.
func (l *Loop) end() {
	l.guests.closed = true
	l.tardy.flushDue(l.now, false)
	for _, k := range l.slots.entries {
		if k != nil {
			l.finish(k, Cut)
		}
	}
	l.pipes.close()
	l.in.mu.Lock()
	defer l.in.mu.Unlock()
	unix.Close(l.bell)
	l.poll.close()
}

// look has the kernel tell anew what there is to know of a socket.
func (l *Loop) look(fd, slot int, mark int32) error {
	ev := unix.EpollEvent{Events: watched, Fd: int32(slot<<1 | 1), Pad: mark}
	return unix.EpollCtl(l.epoll, unix.EPOLL_CTL_MOD, fd, &ev)
}
