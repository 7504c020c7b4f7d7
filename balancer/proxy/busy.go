package proxy

import (
	"errors"
	"sync"
	"time"

	"meshnode/balancer"
)

// stallLook is how often a queue looks without a change: a worker counts as stalled by time alone, and others get its share then.
const stallLook = 20 * time.Millisecond

// busyQueues hold the connections of peers while the windows of an app's workers are full. Only the first of an app looks for a worker,
// on the relay's loop. All may wait equally long, so the first is also the first to give up.
type busyQueues struct {
	mu    sync.Mutex
	byApp map[*balancer.Picker]*busyQueue // none is empty
}

type busyQueue struct {
	s     *Server
	app   *balancer.Picker
	conns []*conn
	timer *time.Timer
}

// place gives a peer's connection to a worker, behind those that wait already. It does not block.
func (b *busyQueues) place(c *conn) {
	b.mu.Lock()
	if q := b.byApp[c.picker]; q != nil {
		q.conns = append(q.conns, c)
		b.mu.Unlock()
		return
	}
	r, err := c.pick(nil)
	busy := errors.Is(err, balancer.ErrBusy)
	// By hash each client waits for its own worker, and must not hold up those of the others.
	queued := busy && c.picker.Settings().Policy != balancer.PolicyHash && b.open(c)
	b.mu.Unlock()
	switch {
	case queued:
	case busy:
		c.s.later(c)
	default:
		c.giveIncoming(r, err)
	}
}

// open begins a queue with c; false means that the server is closed. The lock is held.
func (b *busyQueues) open(c *conn) bool {
	q := &busyQueue{s: c.s, app: c.picker, conns: []*conn{c}}
	if !c.s.transport.waiting.enter(q, &c.s.wg) {
		return false
	}
	if b.byApp == nil {
		b.byApp = make(map[*balancer.Picker]*busyQueue)
	}
	b.byApp[q.app], q.timer = q, time.AfterFunc(stallLook, q.call)
	q.call() // a change may have come since the pick
	return true
}

// call has the queue look soon. It may be called from anywhere.
func (q *busyQueue) call() { q.s.transport.runOnLoop(q.look) }

// look places as many connections as the workers take, and refuses those whose time is over.
func (q *busyQueue) look() {
	for b := &q.s.transport.busy; ; {
		b.mu.Lock()
		if len(q.conns) == 0 {
			b.mu.Unlock()
			return
		}
		c := q.conns[0]
		q.app.OnChange(q.call) // before the pick, so that no change between the two is missed
		r, err := c.pick(nil)
		if left := time.Until(c.until); errors.Is(err, balancer.ErrBusy) && left > 0 && !q.s.isClosing() {
			q.timer.Reset(min(left, stallLook))
			b.mu.Unlock()
			return
		}
		q.conns = q.conns[1:]
		last := len(q.conns) == 0
		if last {
			q.timer.Stop()
			q.app.OnChange(nil)
			delete(b.byApp, q.app)
		}
		b.mu.Unlock()
		if c.giveIncoming(r, err); last {
			q.s.transport.waiting.leave(q)
		}
	}
}
