package tcp

import (
	"errors"
	"sync"
	"time"

	"meshnode/balancer"
)

// waitState is the state of a connection in the balancer's queue. It has no goroutine; retries run on the relay's event loop.
type waitState struct {
	mu      sync.Mutex // guards all below, and the connection while it waits
	waiting bool
	timer   *time.Timer
	pause   chan bool // see placement.pause
}

// placement is the result of trying to find a target for a connection that the caller no longer owns.
type placement struct {
	refused bool
	// pause is non-nil while no worker accepts connections. The listener blocks on it, so that further clients stay in the kernel's
	// backlog. It delivers true if the connection is eventually refused.
	pause <-chan bool
}

// claimTarget reserves a worker or peer for c; c.way is the state of that search. If claimed is false, c has been queued or refused.
func (c *conn) claimTarget() (r balancer.PickResult, claimed bool, out placement) {
	c.wait.mu.Lock()
	defer c.wait.mu.Unlock()
	return c.claimTargetLocked()
}

func (c *conn) claimTargetLocked() (r balancer.PickResult, claimed bool, out placement) {
	w, step := &c.wait, c.picker.Next(&c.way, c, c.pickInfo())
	if step.ShouldWait() &&
		!c.s.isClosing() &&
		(w.waiting || c.s.transport.waiting.add(c, &c.s.wg)) {
		delay := max(time.Until(step.Until), c.s.o.minRetryDelay)
		if w.waiting = true; w.timer == nil {
			w.timer = time.AfterFunc(delay, c.wakeUp)
		} else {
			w.timer.Reset(delay)
		}
		if c.in != nil || errors.Is(step.Err, balancer.ErrFull) { // forwarded by a peer, or in a bounded queue: keep accepting
			w.endPause(false)
		} else if w.pause == nil {
			w.pause = make(chan bool, 1)
		}
		return r, false, placement{pause: w.pause}
	}
	if step.Err != nil {
		c.picker.Leave(&c.way)
		c.refuse(step.Err)
	}
	if w.endPause(step.Err != nil); w.waiting {
		w.waiting = false
		w.timer.Stop()
		c.s.transport.waiting.remove(c)
	}
	return step.Claim, step.Err == nil, placement{refused: step.Err != nil}
}

func (w *waitState) endPause(refused bool) {
	if w.pause != nil {
		w.pause <- refused
		w.pause = nil
	}
}

// WakeFunc implements balancer.Client.
func (c *conn) WakeFunc() func() { return c.wakeUp }

// IsWorkerComing implements balancer.Client. It reports whether a worker of the app is expected soon.
func (c *conn) IsWorkerComing() bool {
	return (c.s.o.Coming != nil && c.s.o.Coming(c.app)) ||
		(c.s.o.Stalled != nil && c.s.o.Stalled(c.app)) ||
		c.s.o.Balancer.Coming(c.app, time.Now())
}

// wakeUp schedules retryPlacement. It is safe to call from any goroutine at any time.
func (c *conn) wakeUp() {
	if !c.s.transport.engine.Loops()[0].Run(c.retryPlacement) {
		go c.retryPlacement() // the loop is closed, but Server.Close waits for the connection
	}
}

// retryPlacement passes a waiting connection to a free target without blocking (giveNow). If that fails, a goroutine retries (later).
func (c *conn) retryPlacement() {
	c.wait.mu.Lock()
	if !c.wait.waiting {
		c.wait.mu.Unlock()
		return
	}
	c.s.wg.Add(1) // Server.Close waits for the work started below
	defer c.s.wg.Done()
	r, claimed, _ := c.claimTargetLocked()
	c.wait.mu.Unlock()
	switch {
	case !claimed:
	case c.in != nil:
		c.dispatchIncoming(r)
	case !c.giveNow(r):
		c.s.later(c)
	}
}

// waiter is woken when its waitList closes. wakeUp must not remove it from the list synchronously.
type waiter interface{ wakeUp() }

type waitList struct {
	mu      sync.Mutex // guards all below
	waiters map[waiter]*sync.WaitGroup
	closed  bool
}

// add registers a waiter and counts it in wg. It returns false if the list is closed.
func (l *waitList) add(w waiter, wg *sync.WaitGroup) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return false
	}
	if l.waiters == nil {
		l.waiters = make(map[waiter]*sync.WaitGroup)
	}
	wg.Add(1)
	l.waiters[w] = wg
	return true
}

func (l *waitList) remove(w waiter) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.waiters[w].Done()
	delete(l.waiters, w)
}

func (l *waitList) close() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.closed = true
	for w := range l.waiters {
		w.wakeUp()
	}
}
