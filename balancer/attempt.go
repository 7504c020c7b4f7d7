package balancer

import (
	"errors"
	"time"
)

// How long a client waits for a target.
const (
	// Patience is the wait while no worker is ready, or none takes anything. A worker's restart takes that long.
	Patience = 5 * time.Second
	// ComingLimit is the wait while a worker is on its way.
	ComingLimit = time.Minute
	// PeerHold is the longest wait of a forwarded request for a busy worker. Then it goes back to the server that has its client.
	PeerHold = 25 * time.Millisecond
	// lookAgain is how often a waiting client looks by itself: an ejection that ends is no event.
	lookAgain = 100 * time.Millisecond
)

// Attempt is the way of one connection or request to a target. Its owner sets Came and Deadline, and calls Picker.Next until it
// has a target or is refused. An owner that gives up earlier calls Picker.Leave.
type Attempt struct {
	Came      time.Time // Came is when the client came to the cluster. It orders the queue.
	Deadline  time.Time // Deadline ends the wait for a ready worker. Entering a queue of explicit limits moves it.
	Tried     []string  // Tried are the IDs of the targets that have refused it.
	Forwarded bool      // Forwarded: a peer has sent it, and has other targets to ask.
	Queued    bool      // Queued: it has had a place in the queue, and gets one again even if the queue is full.

	// The picker's lock guards the rest.
	wake       func()
	woken      bool // since its last call of Next
	held       bool // it waits because of the gates, not because of explicit limits
	waitsSince time.Time
	queuedAt   time.Time // when it last entered the line
	lane       *lane
	prev, next *Attempt
}

// Client is the owner of an Attempt. Next calls it on the caller's goroutine.
type Client interface {
	// WakeFunc returns what the picker calls, from any goroutine, when Next may say something new. That function must neither block nor
	// call the picker.
	WakeFunc() func()
	// IsWorkerComing reports whether a worker of the app is on its way, here or on a peer.
	IsWorkerComing() bool
}

// Step is what to do next with an Attempt: use Claim if Err is nil, else wait if Until is set, else refuse the client.
type Step struct {
	Claim PickResult
	Err   error     // Err is why there is no target.
	Until time.Time // Until is when to call Next again, if the client is not woken sooner.
}

// Waits reports whether the client is to wait.
func (s Step) Waits() bool { return !s.Until.IsZero() }

// HasWaited reports whether Next has ever told the client to wait. Only its owner may ask.
func (a *Attempt) HasWaited() bool { return a.wake != nil }

// Next claims a target for an attempt, or has it wait, or refuses it. It sets the Tried of info itself.
func (p *Picker) Next(a *Attempt, client Client, info PickInfo) Step {
	now := info.Now
	// Asked before the lock is taken, because the answer may need it.
	coming := !now.Before(a.Deadline) && !a.Forwarded && now.Sub(a.Came) < ComingLimit && client.IsWorkerComing()
	p.notePlacing(info)
	p.mu.Lock()
	defer p.mu.Unlock()
	a.woken, info.attempt, info.Tried = false, a, a.Tried
	switch {
	case a.Queued && !a.held:
		a.Deadline = later(a.Deadline, p.queue.movingDeadline(&p.set, a.Came, now))
	case a.lane == &p.queue.line: // the wait for a busy worker does not use up the wait for a ready one
		a.Deadline = now.Add(Patience)
	}
	claim, err := p.pick(info)
	// A target that has refused the client may have room now. It comes last, as it may be the best choice and fail each time.
	if err != nil && len(a.Tried) > 0 && a.lane == &p.queue.line && (!a.held || now.Sub(a.queuedAt) >= lookAgain) {
		a.Tried, info.Tried = nil, nil
		claim, err = p.pick(info)
	}
	if err == nil {
		if a.lane == &p.queue.line {
			p.queue.notePlaced(p.set.waitInLine(p.view.over, p.view.median), now)
		}
		p.dequeue(a)
		return Step{Claim: claim}
	}
	step := p.planWait(a, err, coming, now)
	switch {
	case !step.Waits():
		p.dequeue(a)
	case a.wake == nil:
		a.wake = client.WakeFunc()
	}
	return step
}

// planWait puts an attempt that has found no target into its lane of the queue, or refuses it.
func (p *Picker) planWait(a *Attempt, err error, coming bool, now time.Time) Step {
	full, busy := errors.Is(err, ErrFull), errors.Is(err, ErrBusy)
	if a.waitsSince.IsZero() {
		a.waitsSince = now
	}
	switch q := &p.queue; {
	case a.Forwarded && full && p.view.gated:
		a.held = true
		p.enqueue(a, &q.forwarded)
		// A request that has hardly waited may find room on another server, and returns soon.
		hold := min(max(a.waitsSince.Sub(a.Came), PeerHold/5), PeerHold)
		return waitUntil(a.waitsSince.Add(hold), p.lookIn(a, now), err, now)
	case a.Forwarded && !busy:
		return Step{Err: err}
	case a.Forwarded && !p.set.tied(): // by hash each client waits for its own worker, and must not hold up the others
		p.enqueue(a, &q.forwarded)
		return waitUntil(a.Deadline, p.lookIn(a, now), err, now)
	case full, busy && a.lane == &q.line:
		return p.waitInLine(a, now)
	case !busy && len(a.Tried) > 0:
		// All have refused it. They may be asked again, but not at once: the claim that another such client gives back is a change,
		// and the two would wake each other without end.
		a.Tried = nil
		p.dequeue(a)
	default:
		p.enqueue(a, &q.apart)
	}
	if coming && !busy {
		return Step{Err: err, Until: now.Add(lookAgain)}
	}
	return waitUntil(a.Deadline, lookAgain, err, now)
}

// waitInLine has an attempt wait for room at a worker.
func (p *Picker) waitInLine(a *Attempt, now time.Time) Step {
	q := &p.queue
	if a.lane != &q.line {
		if a.held = p.view.gated; !a.Queued && !p.admits(a, now) {
			p.countLost(&q.became.Refused, &p.totals.refused, now)
			return Step{Err: ErrQueueFull}
		}
		if !a.Queued && !a.held {
			a.Deadline = now.Add(p.set.QueueTimeout)
		}
		a.Queued, a.queuedAt = true, now
		p.enqueue(a, &q.line)
		p.noteQueued(now)
	}
	deadline := a.Deadline
	if a.held {
		deadline = a.Came.Add(q.backlog.longestWait(&p.set))
	}
	step := waitUntil(deadline, p.lookIn(a, now), ErrFull, now)
	if !step.Waits() {
		p.countLost(&q.became.TimedOut, &p.totals.timedOut, now)
	}
	return step
}

// waitUntil refuses a client whose deadline has come, and has any other look again after a while.
func waitUntil(deadline time.Time, look time.Duration, err error, now time.Time) Step {
	if !now.Before(deadline) {
		return Step{Err: err}
	}
	return Step{Err: err, Until: now.Add(min(look, deadline.Sub(now)))}
}

// Leave takes an attempt out of the queue, if it is there.
func (p *Picker) Leave(a *Attempt) {
	if !a.HasWaited() {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.dequeue(a)
}
