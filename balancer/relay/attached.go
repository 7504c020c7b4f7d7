package relay

import (
	"errors"
	"time"

	"golang.org/x/sys/unix"
)

// Handler serves a Socket. Its methods are called on the event loop and must not block.
type Handler interface {
	// Ready is called when the socket may be readable or writable. Returning true requests another call after other sockets are served.
	Ready() (more bool)
	// Gone is called once, when the socket is closed for any reason.
	Gone(Cause)
}

// Socket is a socket that is attached to an event loop but served by a Handler, such as the HTTP proxy. Its methods must be called on the
// loop: from a Handler, or from a function passed to Run.
type Socket struct {
	// position in the loop's table; slot is -1 once closed, and queued means listed in Loop.busy
	seat
	loop        *Loop
	side        side // descriptor and readiness flags
	handler     Handler
	pending     []byte // written, but not yet accepted by the kernel
	pendingBuf  []byte // the pooled buffer behind pending
	writeClosed bool   // shut down the write side once pending is sent
	readErr     error  // arrived together with the last bytes, as a TLS close does
	watched     bool   // registered with epoll
}

// attachedSockets is a loop's bookkeeping for its Sockets, stored in Loop.guests.
type attachedSockets struct {
	count    int
	closed   bool
	lastTick int64
	onTick   []func()

	lingering []*lingeringClient // clients whose reset is delayed, ordered by deadline
}

const tickInterval = 500 * time.Millisecond

// Loops returns the engine's event loops.
func (e *Engine) Loops() []*Loop { return e.loops }

// Run queues f and wakes the loop (ring). It returns false if the loop is closed, and may be called from any goroutine.
func (l *Loop) Run(f func()) bool {
	l.in.mu.Lock()
	defer l.in.mu.Unlock()
	if l.in.closed {
		return false
	}
	l.in.calls = append(l.in.calls, f)
	if len(l.in.calls) == 1 {
		l.ring()
	}
	return true
}

// OnTick registers f to run every half second while any socket is attached. It must be called on the loop.
func (l *Loop) OnTick(f func()) { l.guests.onTick = append(l.guests.onTick, f) }

func (l *Loop) runTicks() {
	if l.guests.count == 0 || l.now-l.guests.lastTick < int64(tickInterval-tickInterval/10) { // the last wake-up may have been late
		return
	}
	l.guests.lastTick = l.now
	for _, f := range l.guests.onTick {
		f()
	}
}

// Now returns the time since the loop started, as of its last wake-up.
func (l *Loop) Now() time.Duration { return time.Duration(l.now) }

// Attach adds a socket to the loop, to be served by h. The loop takes ownership of the socket, even on error. peer is the node at the other
// end, or "". Attach must be called on the loop.
func (l *Loop) Attach(s Side, peer string, h Handler) (*Socket, error) {
	// A Layer (such as TLS) may already have buffered data, for which epoll reports no event.
	sock := &Socket{seat: seat{slot: -1, peer: peer}, loop: l, handler: h, side: side{Side: s, readable: s.Layer != nil, writable: true}}
	if l.guests.closed {
		sock.side.close(true)
		return nil, ErrClosed
	}
	l.slots.add(sock)
	if err := l.watch(s.FD, sock.slot, 0, sock.mark); err != nil {
		l.slots.remove(sock)
		sock.side.close(true)
		return nil, err
	}
	sock.watched = true
	l.guests.count++
	if s.Layer != nil {
		sock.queued = true
		l.busy = append(l.busy, sock)
	}
	return sock, nil
}

// AttachClient is Attach for a newly accepted client that already has TCP_NODELAY (prompt). It delays epoll registration until a read or
// write would block, because most clients have sent data by the time they are served, and many close after one response.
func (l *Loop) AttachClient(s Side, h Handler) (*Socket, error) {
	if s.Layer != nil {
		return l.Attach(s, "", h)
	}
	sock := &Socket{seat: seat{slot: -1}, loop: l, handler: h, side: side{Side: s, readable: true, writable: true, prompt: true}}
	if l.guests.closed {
		sock.side.close(true)
		return nil, ErrClosed
	}
	l.slots.add(sock)
	l.guests.count++
	sock.queued = true
	l.busy = append(l.busy, sock)
	return sock, nil
}

// Watch registers the socket with epoll unless it is already registered. Pending events are reported immediately.
func (sock *Socket) Watch() {
	if sock.watched || sock.slot < 0 {
		return
	}
	sock.watched = true
	if sock.loop.watch(sock.side.FD, sock.slot, 0, sock.mark) != nil { // the kernel is out of memory
		sock.side.failed = true
	}
}

// ScheduleReady makes the loop call Ready in its next iteration, even without a new event.
func (sock *Socket) ScheduleReady() {
	if sock.slot >= 0 && !sock.queued {
		sock.queued = true
		sock.loop.busy = append(sock.loop.busy, sock)
	}
}

// Read reads available data into buf, and may return both data and an error. It returns unix.EAGAIN if there is no data, and io.EOF at the
// end. If the socket has a Layer, len(buf) must be between 64 KiB and LargeSize.
func (sock *Socket) Read(buf []byte) ([]byte, error) {
	if sock.readErr != nil {
		return nil, sock.readErr
	}
	for sock.side.readable {
		wire := buf
		if sock.side.Layer != nil {
			wire = sock.loop.mem.sealed[:len(buf)-decryptRoom]
		}
		b, err := sock.side.read(wire, buf)
		if errors.Is(err, unix.EAGAIN) {
			sock.side.readable = false
			err = nil
		}
		if len(b) > 0 && err != nil {
			sock.readErr, sock.side.readable = err, true
		}
		if len(b) > 0 || err != nil {
			return b, err
		}
	}
	sock.Watch()
	return nil, unix.EAGAIN
}

// Readable reports whether Read may return data.
func (sock *Socket) Readable() bool { return sock.side.readable }

// Failed reports whether the other side has reset the connection, or is gone.
func (sock *Socket) Failed() bool { return sock.side.failed }

// Write sends b, buffering whatever the kernel does not accept yet; see Full. An error means that the connection is broken.
func (sock *Socket) Write(b []byte) error {
	if sock.side.Layer != nil {
		var err error
		if b, err = sock.side.Layer.Seal(sock.loop.mem.sealed[:0], b); err != nil {
			return err
		}
	}
	return sock.sendOrBuffer(b)
}

// sendOrBuffer writes b and buffers the unsent rest. The helper again absorbs EAGAIN by marking the socket unwritable.
func (sock *Socket) sendOrBuffer(b []byte) error {
	for len(b) > 0 && len(sock.pending) == 0 && sock.side.writable {
		n, err := sock.side.write(b)
		if err != nil {
			if err = again(&sock.side, err); err != nil {
				return err
			}
			sock.Watch()
			break
		}
		b = b[n:]
	}
	if len(b) > 0 {
		if sock.pendingBuf == nil {
			sock.pendingBuf = sock.loop.mem.getForSize(len(b))
			sock.pending = sock.pendingBuf[:0]
		}
		sock.pending = append(sock.pending, b...)
	}
	return nil
}

// Full reports whether unsent data is buffered. Callers should then stop writing, because the buffer is unbounded.
func (sock *Socket) Full() bool { return len(sock.pending) > 0 }

// Unsent returns the number of bytes in the kernel that the other side has not acknowledged.
func (sock *Socket) Unsent() int {
	n, err := unix.IoctlGetInt(sock.side.FD, unix.SIOCOUTQ)
	if err != nil {
		return 0
	}
	return n
}

// CloseWrite shuts down the write side once all buffered data is sent.
func (sock *Socket) CloseWrite() error {
	if sock.side.Layer != nil {
		b, err := sock.side.Layer.End(sock.loop.mem.sealed[:0])
		if err != nil {
			return err
		}
		if err = sock.sendOrBuffer(b); err != nil {
			return err
		}
	}
	if sock.writeClosed = true; len(sock.pending) > 0 {
		return nil
	}
	return sock.side.shut()
}

// Close closes the socket immediately. If reset is true, the other side sees a connection reset.
func (sock *Socket) Close(reset bool) {
	if sock.slot < 0 {
		return
	}
	cause := Ended
	if reset {
		cause = Broken
	}
	sock.loop.finish(sock, cause)
}

// KeepAlive enables TCP keep-alive probes at the given interval.
func (sock *Socket) KeepAlive(interval time.Duration) {
	sock.side.Alive = interval
	sock.side.enableKeepAlive()
}

// Release detaches the socket from the loop without closing it or calling Gone. All buffered data must have been sent.
func (sock *Socket) Release() Side {
	_ = unix.EpollCtl(sock.loop.epoll, unix.EPOLL_CTL_DEL, sock.side.FD, nil) // known to be registered
	sock.loop.slots.remove(sock)
	sock.loop.guests.count--
	return sock.side.Side
}

// watch is the loop's hook for epoll registration, which Attach and Watch perform instead.
func (sock *Socket) watch(*Loop) error { return nil }

// event records epoll events. mark filters out stale events for an earlier user of the same table slot.
func (sock *Socket) event(_ int, mark int32, events uint32) {
	if mark == sock.mark {
		sock.side.event(events)
	}
}

func (sock *Socket) serve(l *Loop) (more bool, cause Cause) {
	for len(sock.pending) > 0 && sock.side.writable {
		n, err := sock.side.write(sock.pending)
		if err != nil {
			if again(&sock.side, err) != nil {
				sock.pending = nil // undeliverable; the handler can still read the received data, then the error
			}
			break
		}
		sock.pending = sock.pending[n:]
	}
	if len(sock.pending) == 0 && sock.pendingBuf != nil {
		l.mem.put(sock.pendingBuf)
		sock.pendingBuf, sock.pending = nil, nil
		if sock.writeClosed && sock.side.shut() != nil {
			return false, Broken
		}
	}
	return sock.handler.Ready(), 0
}

// sweep skips the loop's idle timeout, because the handler applies its own.
func (sock *Socket) sweep(*Loop, int64) Cause { return 0 }

func (sock *Socket) end(l *Loop, cause Cause) {
	l.guests.count--
	if sock.pendingBuf != nil {
		l.mem.put(sock.pendingBuf)
		sock.pendingBuf, sock.pending = nil, nil
	}
	sock.side.close(cause != Ended)
	sock.handler.Gone(cause)
}
