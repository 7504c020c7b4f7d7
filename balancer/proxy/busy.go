package proxy

import (
	"errors"
	"sync"
	"time"

	"meshnode/balancer"
)

// busyQueues hold the connections of peers while the windows of an app's workers are full. Whoever takes a worker's answer places the
// next one, so no goroutine waits. All may wait equally long, so the first is also the first to give up.
type busyQueues struct {
	mu    sync.Mutex
	byApp map[*balancer.Picker]*busyQueue // none is empty
}

type busyQueue struct {
	conns []*conn
	timer *time.Timer // for a deadline, or a new worker
}

// call implements waiter.
func (q *busyQueue) call() { q.timer.Reset(0) }

// placeIncoming gives a peer's connection to a worker, behind those that wait already. It does not block.
func (s *Server) placeIncoming(c *conn) {
	b := &s.transport.busy
	b.mu.Lock()
	if q := b.byApp[c.picker]; q != nil {
		q.conns = append(q.conns, c)
		b.mu.Unlock()
		return
	}
	r, err := c.pick(nil)
	waits := errors.Is(err, balancer.ErrBusy) && b.open(c)
	b.mu.Unlock()
	if !waits {
		c.giveIncoming(r, err)
	}
}

// open begins a queue with c; false means that the server is closed. The lock is held.
func (b *busyQueues) open(c *conn) bool {
	s, app := c.s, c.picker
	q := &busyQueue{conns: []*conn{c}, timer: time.AfterFunc(lookAgain, func() { s.placeWaiting(app) })}
	if !s.transport.waiting.enter(q, &s.wg) {
		q.timer.Stop()
		return false
	}
	if b.byApp == nil {
		b.byApp = make(map[*balancer.Picker]*busyQueue)
	}
	b.byApp[app] = q
	return true
}

// noteAnswer uses the place in a window that an answer has freed.
func (s *Server) noteAnswer(app *balancer.Picker, o Outcome) {
	if o == Accepted {
		s.placeWaiting(app)
	} else { // it may come from a worker's teardown, whose locks another offer would need
		s.start(func() { s.placeWaiting(app) })
	}
}

// placeWaiting places as many of an app's waiting connections as its workers take, and refuses those whose time is over.
func (s *Server) placeWaiting(app *balancer.Picker) {
	for b := &s.transport.busy; ; {
		b.mu.Lock()
		q := b.byApp[app]
		if q == nil {
			b.mu.Unlock()
			return
		}
		c := q.conns[0]
		r, err := c.pick(nil)
		if left := time.Until(c.until); errors.Is(err, balancer.ErrBusy) && left > 0 && !s.isClosing() {
			q.timer.Reset(min(left, lookAgain))
			b.mu.Unlock()
			return
		}
		q.conns = q.conns[1:]
		last := len(q.conns) == 0
		if last {
			q.timer.Stop()
			delete(b.byApp, app)
		}
		b.mu.Unlock()
		if c.giveIncoming(r, err); last {
			s.transport.waiting.leave(q)
		}
	}
}
