package proxy

import (
	"errors"
	"sync"
	"time"

	"meshnode/balancer"
)

// waitState is how a connection waits in the balancer's queue. It has no goroutine meanwhile: it looks on the relay's loop.
type waitState struct {
	mu      sync.Mutex // guards all below, and the connection while it waits
	waiting bool
	alarm   *time.Timer
	pause   chan bool
}

// placement is what became of a connection that is no longer its caller's.
type placement struct {
	refused bool
	// pause is set while no worker takes anything. A listener waits for it, so that the kernel's backlog holds further clients back.
	// It tells whether the connection was refused in the end.
	pause <-chan bool
}

// advance asks the balancer for c's next step. Without a claim, c waits or was refused.
func (c *conn) advance() (r balancer.PickResult, claimed bool, out placement) {
	c.wait.mu.Lock()
	defer c.wait.mu.Unlock()
	return c.step()
}

// step is advance with the lock held.
func (c *conn) step() (r balancer.PickResult, claimed bool, out placement) {
	w, step := &c.wait, c.picker.Next(&c.way, c, c.pickInfo())
	if step.Waits() && !c.s.isClosing() && (w.waiting || c.s.transport.waiting.enter(c, &c.s.wg)) {
		if w.waiting = true; w.alarm == nil {
			w.alarm = time.AfterFunc(time.Until(step.Until), c.call)
		} else {
			w.alarm.Reset(time.Until(step.Until))
		}
		if c.in != nil || errors.Is(step.Err, balancer.ErrFull) { // the queue has a limit of its own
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
		w.alarm.Stop()
		c.s.transport.waiting.leave(c)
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
func (c *conn) WakeFunc() func() { return c.call }

// IsWorkerComing implements balancer.Client.
func (c *conn) IsWorkerComing() bool {
	return c.s.o.Coming != nil && c.s.o.Coming(c.app) || c.s.o.Balancer.Coming(c.app, time.Now())
}

// call has c look soon. It may be called from anywhere, and at any time.
func (c *conn) call() {
	if !c.s.transport.engine.Loops()[0].Run(c.look) {
		go c.look() // Close waits for the connection
	}
}

// look places a waiting connection if there is a target, and does not block.
func (c *conn) look() {
	c.wait.mu.Lock()
	if !c.wait.waiting {
		c.wait.mu.Unlock()
		return
	}
	c.s.wg.Add(1) // Close waits for what is started here
	defer c.s.wg.Done()
	r, claimed, _ := c.step()
	c.wait.mu.Unlock()
	switch {
	case !claimed:
	case c.in != nil:
		c.giveIncoming(r)
	case !c.giveNow(r):
		c.s.later(c)
	}
}

// waiter is called when its list closes. It must not leave the list within that call.
type waiter interface{ call() }

// waitList is where clients are while they wait for room at a worker.
type waitList struct {
	mu     sync.Mutex // guards all below
	here   map[waiter]*sync.WaitGroup
	closed bool
}

// enter adds a waiter and counts it in until. It returns false if the list is closed.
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
