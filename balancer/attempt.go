package balancer

import (
	"errors"
	"net/netip"
	"time"

	"meshnode/balancer/fairness"
	"meshnode/balancer/shares"
)

// Limits on how long a client waits for a target (a local worker or a peer).
const (
	// ReadyTimeout applies while no worker is ready or accepting connections. It covers a worker restart.
	ReadyTimeout = 5 * time.Second
	// StartupTimeout applies while a worker is starting.
	StartupTimeout = time.Minute
	// MaxPeerWait is how long a forwarded request may wait for a busy worker before it is returned to the sending node.
	MaxPeerWait = 25 * time.Millisecond
	// retryInterval is how often a waiting client polls, because nothing signals when an unresponsive peer may be tried again.
	retryInterval = 100 * time.Millisecond
)

// Attempt tracks the search for a target for one connection or request. The caller sets ArrivedAt and Deadline, then calls Picker.Next
// until it gets a target or is refused. A caller that gives up earlier must call Picker.Leave.
type Attempt struct {
	ArrivedAt time.Time     // when the client reached the cluster; orders the queue
	Deadline  time.Time     // when to stop waiting; extended while queued behind a configured limit
	Tried     []string      // IDs of the targets that refused the client
	Forwarded bool          // sent by a peer, which has other targets to try
	Queued    bool          // was queued before, so it may re-enter even a full queue
	ExtraHold time.Duration // as the forwarding peer asks; see PickResult.ExtraHold

	// The picker's lock guards the rest.
	wake       func()
	woken      bool // since the last call to Next
	gated      bool // waiting for busy workers to catch up, not for a configured limit
	waitStart  time.Time
	queuedAt   time.Time // when it last entered queue.line, the main queue
	lane       *lane     // the list that it waits in (see planWait), or nil
	queue      *queue    // that has the lane
	prev, next *Attempt

	place     shares.Entry // in queueSet.connections
	priority  fairness.Priority
	isCounted bool // the tracker knows of its arrival
	isMetered bool // it has its priority
	isEvicted bool // a lighter user has taken its place in a full queue

	lacksWorker bool // it has waited because the app had no worker
	isRestarted bool // see restartWait
}

// restartWait lets a client that has waited for the app's first worker wait for room like a new one. The time without a worker is no
// sign of an overload, and has used up its deadline.
func (a *Attempt) restartWait(now time.Time) {
	a.ArrivedAt, a.Deadline, a.isRestarted = now, now.Add(ReadyTimeout), true
}

func (a *Attempt) isInLine() bool { return a.queue != nil && a.lane == &a.queue.line }

// hasQueueTimeout reports whether Deadline is that of the connection queue.
func (a *Attempt) hasQueueTimeout() bool { return a.Queued && !a.gated }

// pickSummary is what a pick has found out that decides where and how long its client waits.
type pickSummary struct {
	now       time.Time
	set       *Settings
	client    netip.Addr
	key       queueKey
	median    time.Duration // service time
	isGated   bool          // the client waits for busy workers, not for a configured limit
	isCrowded bool          // the accept queues of the workers here are too long
	isFatal   bool          // the request may end its worker
}

func (p *Picker) summarizePick(v *view) pickSummary {
	return pickSummary{now: v.info.Now, set: &p.set, client: v.info.Client, key: v.key, median: v.median,
		isGated: v.gated || v.key.targets.isFixed(), isCrowded: v.over, isFatal: v.info.class.Harm.IsFatal()}
}

// Client is the owner of an Attempt. Next calls it on the caller's goroutine.
type Client interface {
	// WakeFunc returns a callback, run on any goroutine when Next is worth retrying. It must not block or call the picker.
	WakeFunc() func()
	// IsWorkerComing reports whether a worker of the app is starting, locally or on a peer.
	IsWorkerComing() bool
}

// Step is the result of Picker.Next: use Claim if Err is nil, else wait if Until is set, else refuse the client.
type Step struct {
	Claim PickResult
	Err   error     // why there is no target
	Until time.Time // when to call Next again, unless woken sooner
	// IsFinal tells that no other server can serve the refused request, so a forwarding peer must not try.
	IsFinal bool
}

// ShouldWait reports whether the client should wait and call Next again.
func (s Step) ShouldWait() bool { return !s.Until.IsZero() }

// HasWaited reports whether Next has ever made the client wait. Only the attempt's owner may call it.
func (a *Attempt) HasWaited() bool { return a.wake != nil }

// Next claims (reserves) a target for the attempt, makes it wait, or refuses it. It overrides info.Tried with a.Tried.
func (p *Picker) Next(a *Attempt, client Client, info PickInfo) Step {
	now := info.Now
	// IsWorkerComing may need p.mu, so call it before locking.
	starting := !now.Before(a.Deadline) &&
		!a.Forwarded &&
		now.Sub(a.ArrivedAt) < StartupTimeout &&
		client.IsWorkerComing()
	p.notePlacing(&info)
	p.mu.Lock()
	defer p.mu.Unlock()
	a.woken, info.attempt, info.Tried = false, a, a.Tried
	p.queue.policy.extendDeadline(&p.queue.line, a, &p.set, now)
	claim, err := p.pick(&info)
	// A target that refused the client may have capacity again. Try it last, because it could rank best and fail every time.
	if err != nil &&
		len(a.Tried) > 0 &&
		a.isInLine() &&
		(!a.gated || now.Sub(a.queuedAt) >= retryInterval) {
		a.Tried, info.Tried = nil, nil
		claim, err = p.pick(&info)
	}
	pick := p.summarizePick(&p.view)
	waitsLonger := starting || p.waitsOutStall(a, &info)
	if err == nil {
		if waitsLonger && !a.hasQueueTimeout() { // an offer is withdrawn at the deadline
			a.Deadline = now.Add(ReadyTimeout)
		}
		if a.isInLine() {
			a.queue.policy.notePlaced(&pick)
		}
		p.dequeue(a)
		return Step{Claim: claim}
	}
	if a.lacksWorker && !a.isRestarted && !errors.Is(err, ErrNoTarget) {
		p.dequeue(a)
		a.restartWait(now)
	}
	a.lacksWorker = errors.Is(err, ErrNoTarget) && !a.isInLine()
	step := p.planWait(a, &pick, err, waitsLonger)
	if info.Subject != nil && errors.Is(err, ErrFull) {
		p.queues.noteWait(now)
		p.confiner.tracker.NoteWait(info.Subject, now.Sub(a.ArrivedAt), !step.ShouldWait() && a.Queued,
			func() int { return p.countReadyWorkers(&p.queue) }, now)
	}
	switch {
	case !step.ShouldWait():
		p.dequeue(a)
		step.IsFinal = pick.key.targets.isFixed()
		if pick.key.targets.confined != "" && (step.IsFinal || !a.Forwarded) {
			step.Err = ErrConfined
		}
	case a.wake == nil:
		a.wake = client.WakeFunc()
	}
	return step
}

// planWait refuses an attempt that found no target, or queues it in one of three lanes: line for local clients waiting for capacity,
// forwarded for clients of peers, and apart for clients waiting for a ready or sticky worker. lookIn gives the polling interval. ErrFull
// means that all targets are at capacity, and ErrBusy that the workers have yet to accept earlier connections.
func (p *Picker) planWait(a *Attempt, pick *pickSummary, err error, waitsLonger bool) Step {
	now, full, busy := pick.now, errors.Is(err, ErrFull), errors.Is(err, ErrBusy)
	if a.waitStart.IsZero() {
		a.waitStart = now
	}
	switch q := &p.queue; {
	case errors.Is(err, ErrConfined):
		return Step{Err: err}
	case full && pick.key.targets.isFixed():
		return p.waitForCapacity(a, pick)
	case a.Forwarded && full && pick.isGated:
		a.gated = true
		p.enqueueByKey(a, true)
		// Return a fresh request sooner, since another server may have capacity.
		hold := min(max(a.waitStart.Sub(a.ArrivedAt), MaxPeerWait/5), MaxPeerWait) + a.ExtraHold
		return waitUntil(a.waitStart.Add(hold), lookIn(a, pick), err, now)
	case a.Forwarded && !busy:
		return Step{Err: err}
	case a.Forwarded && !p.set.tied(): // if clients are tied to workers by hash, one must not block the others
		p.enqueueByKey(a, true)
		return waitUntil(a.Deadline, lookIn(a, pick), err, now)
	case full, busy && a.isInLine():
		return p.waitForCapacity(a, pick)
	case !busy && len(a.Tried) > 0:
		// All targets refused. Retry by timer only, or two refused clients would wake each other forever by releasing their claims.
		a.Tried = nil
		p.dequeue(a)
	default:
		p.enqueue(a, q, &q.apart)
	}
	if waitsLonger && !busy {
		return Step{Err: err, Until: now.Add(retryInterval)}
	}
	return waitUntil(a.Deadline, retryInterval, err, now)
}

// waitForCapacity puts a in its line if there is room. Refusals and timeouts are counted per app (q.became) and per node.
func (p *Picker) waitForCapacity(a *Attempt, pick *pickSummary) Step {
	if !a.isInLine() || a.queue.key != pick.key {
		a.gated = pick.isGated
		q := p.findQueue(pick.key)
		if !q.policy.admit(&q.line, a, pick) ||
			a.isEvicted ||
			(!a.Queued && !p.findPlace(pick)) {
			p.countLost(&p.queue.became.Refused, &p.totals.refused, pick)
			return Step{Err: ErrQueueFull}
		}
		q = p.enqueueByKey(a, false)
		q.policy.noteJoined(&q.line, a, pick, func() int { return p.countReadyWorkers(q) })
		a.Queued, a.queuedAt = true, pick.now
		if !a.gated {
			p.queues.connections.Add(&a.place, pick.client, func() { p.evictAttempt(a) })
		}
	}
	step := waitUntil(a.queue.policy.findDeadline(a, pick), lookIn(a, pick), ErrFull, pick.now)
	if !step.ShouldWait() {
		p.countLost(&p.queue.became.TimedOut, &p.totals.timedOut, pick)
	}
	return step
}

func waitUntil(deadline time.Time, interval time.Duration, err error, now time.Time) Step {
	if !now.Before(deadline) {
		return Step{Err: err}
	}
	return Step{Err: err, Until: now.Add(min(interval, deadline.Sub(now)))}
}

// Leave removes a from the queue, if it is queued.
func (p *Picker) Leave(a *Attempt) {
	if !a.HasWaited() {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.dequeue(a)
}
