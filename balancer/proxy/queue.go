package proxy

import (
	"sync"
	"time"

	"meshnode/balancer"
)

// queue lets c wait until a worker may have one more connection; false means that c was refused. The listener goes on: what waits here is bounded by the app's settings, and
// whoever comes then is refused at once.
func (s *Server) queue(c *conn) bool {
	t := &queueEntry{c: c}
	if !s.transport.waiting.enter(t, &s.wg) {
		c.refuse(ErrClosed)
		return false
	}
	t.mu.Lock() // it may be called before it has its place
	defer t.mu.Unlock()
	w, err := c.picker.Wait(time.Now(), c.state == connQueued, t.call)
	if err != nil {
		t.end()
		c.refuse(err)
		return false
	}
	if c.state != connQueued {
		c.state = connQueued
		c.until = w.Since().Add(c.picker.Settings().QueueTimeout)
	}
	t.w, t.alarm = w, time.AfterFunc(time.Until(c.until), t.call) // only the first in the queue has to look by itself
	return true
}

// waiter is called when its list closes. It must not leave the list within that call.
type waiter interface{ call() }

// waitList is where clients are while they wait for room at a worker.
type waitList struct {
	mu     sync.Mutex // guards all below
	here   map[waiter]*sync.WaitGroup
	closed bool
}

// enter takes one in, for whom the group waits; false means that nobody is let in any more.
func (l *waitList) enter(t waiter, until *sync.WaitGroup) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return false
	}
	if l.here == nil {
		l.here = make(map[waiter]*sync.WaitGroup)
	}
	until.Add(1)
	l.here[t] = until
	return true
}

func (l *waitList) leave(t waiter) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.here[t].Done()
	delete(l.here, t)
}

// close has all leave.
func (l *waitList) close() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.closed = true
	for t := range l.here {
		t.call()
	}
}

// queueEntry is a client's place in the queue. What wakes it does not wait for it: it looks on the relay's loop, where there is one.
type queueEntry struct {
	c *conn

	mu    sync.Mutex // guards all below
	w     *balancer.Waiter
	alarm *time.Timer
	over  bool
}

// call has it look soon whether there is room. It may be called from anywhere, and as often as one likes.
func (t *queueEntry) call() { t.c.s.transport.runOnLoop(t.look) }

// runOnLoop has a waiter's function called soon.
func (t *transport) runOnLoop(f func()) {
	if !t.engine.Loops()[0].Run(f) {
		go f() // Close waits for the waiter
	}
}

// look places the client if there is room, and does not block.
func (t *queueEntry) look() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.over {
		return
	}
	c := t.c
	r, err := c.pick(t.w)
	// A target that refused the client may have room now. It comes last, as it may be the best choice and fail each time.
	if err != nil && len(c.tried) > 0 {
		c.tried = nil
		r, err = c.pick(t.w)
	}
	left := time.Until(c.until)
	switch {
	case err == nil:
		defer t.end() // Close waits until then for what is started here
		if !c.giveNow(r) {
			c.s.later(c)
		}
	case left <= 0 || c.s.isClosing():
		c.picker.Leave(t.w, left <= 0)
		t.end()
		c.refuse(balancer.ErrFull)
	default:
		t.alarm.Reset(min(left, c.picker.Again(time.Now())))
	}
}

// end notes that the client waits no longer.
func (t *queueEntry) end() {
	t.over = true
	if t.alarm != nil {
		t.alarm.Stop()
	}
	t.c.s.transport.waiting.leave(t)
}
