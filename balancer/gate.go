package balancer

import (
	"math"
	"time"
)

// A request that is inside a busy worker can neither be moved nor dropped. So each target has a gate, and requests wait in the queue
// while all gates are closed. A receipt says that the target has come to a request. See DESIGN.md.
const (
	leastBudget = 10 * time.Millisecond // of work that may wait before an event loop
	mostBudget  = 16 * leastBudget
	firstCost   = time.Millisecond // of a request, until it is measured
	loopMemory  = time.Second
	loopSample  = 50 * time.Millisecond  // the shortest time that is measured
	saturated   = 0.85                   // share of time from which a loop has nothing to spare
	paceFactor  = 1.5                    // a saturated loop is given work at most that much faster than it does it,
	paceBurst   = 100 * time.Millisecond // and this much ahead
)

// LoopTimes are how long a worker's event loop has worked and waited in its life. The zero value: the worker gives no receipts.
type LoopTimes struct{ Active, Idle time.Duration }

// workerGate limits the requests that a worker has not come to yet.
type workerGate struct {
	marks    int           // requests whose receipt is owed
	owed     time.Duration // the work that they stand for
	unmarked time.Duration // work that was given since the last mark
	markedAt time.Time
	heardAt  time.Time // of the last receipt, or since when one is owed
	silent   int       // reports since then
	epoch    int       // marks of an earlier one were dropped
	debt     time.Duration
	debtAt   time.Time
	loop     loopMeter
}

// loopMeter learns what an event loop can take.
type loopMeter struct {
	times  LoopTimes
	cost   time.Duration // loop time of one request; 0 = the worker has no loop that gives receipts
	budget time.Duration

	// Sums that fade within loopMemory:
	active, idle float64
	work         float64 // active time while it had requests
	given        float64 // requests

	// Since the last sample:
	hadWork bool // it has had a request
	waited  bool // a request came that had waited
	prompt  bool // one came that had not
}

// SetLoop takes in what a worker reports of its event loop. It does nothing for a worker that is not known.
func (p *Picker) SetLoop(worker string, t LoopTimes) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if w := p.ledger.workers[worker]; w != nil {
		if w.gate.loop.sample(t, w.open > w.long) && w.gate.dropLostMarks() {
			p.queue.wakeNext()
		}
	}
}

// dropLostMarks follows a report, which shows that the loop turns. A receipt that is still owed after several will not come, and its
// request may be a long poll.
func (g *workerGate) dropLostMarks() bool {
	const reports = 3
	if g.silent++; g.marks == 0 || g.silent <= reports {
		return false
	}
	g.marks, g.owed, g.unmarked, g.epoch = 0, 0, 0, g.epoch+1
	return true
}

// sample reports whether it has measured something.
func (m *loopMeter) sample(t LoopTimes, hasWork bool) bool {
	active, idle := t.Active-m.times.Active, t.Idle-m.times.Idle
	switch {
	case t == LoopTimes{}:
		*m = loopMeter{}
		return false
	case m.cost == 0 || active < 0 || idle < 0: // the first report, or one of another process
		*m = loopMeter{times: t, cost: firstCost, budget: leastBudget}
		return false
	case active+idle < loopSample:
		return false
	}
	if m.hadWork { // else the work was not for requests
		m.work += float64(active)
		m.cost = max(time.Duration(m.work/max(m.given, 1)), time.Microsecond)
	}
	m.active, m.idle = m.active+float64(active), m.idle+float64(idle)
	keep := math.Exp(-float64(active+idle) / float64(loopMemory))
	// A loop that idles while all requests wait is held up by round trips, as on a server that is short of CPU.
	if m.waited && !m.prompt && max(m.active/(m.active+m.idle), float64(active)/float64(active+idle)) < saturated {
		m.budget = min(2*m.budget, mostBudget)
	} else {
		m.budget = max(time.Duration(keep*float64(m.budget)), leastBudget)
	}
	m.active, m.idle, m.work, m.given = keep*m.active, keep*m.idle, keep*m.work, keep*m.given
	m.times, m.hadWork, m.waited, m.prompt = t, hasWork, false, false
	return true
}

// window is how much work may wait before the loop. Cheap requests get more: to queue one costs about as much as to serve it, and a
// loop that has lost the CPU for a moment is not blocked.
func (m *loopMeter) window() time.Duration {
	const cheap, cheapWindow = firstCost / 2, 5 * leastBudget
	if m.cost < cheap {
		return max(m.budget, cheapWindow)
	}
	return m.budget
}

// isClosed reports whether the worker has enough before it.
func (w *workerState) isClosed(set *Settings, now time.Time) bool {
	g, m := &w.gate, &w.gate.loop
	switch {
	case m.cost == 0:
		return set.Concurrency > 0 && g.marks >= set.Concurrency
	case g.marks > 0 && (g.owed+g.unmarked+m.cost > m.window() || now.Sub(g.heardAt) >= m.window()):
		return true
	}
	// Receipts come at once from an app that computes after its query, so its work is counted ahead.
	return w.debtAt(now) > max(paceBurst, 3*m.cost)
}

// debtAt is the work that the worker was given and has probably not done yet. WebSockets and long polls stand for none.
func (w *workerState) debtAt(now time.Time) time.Duration {
	g := &w.gate
	paid := time.Duration(paceFactor * float64(g.loop.budget) / float64(leastBudget) * float64(min(now.Sub(g.debtAt), time.Hour)))
	return min(max(g.debt-paid, 0), time.Duration(w.open-w.long)*g.loop.cost)
}

// passWorkerGate notes a request that was claimed for a worker. Cheap requests share a mark, because a receipt costs a write.
func (v *view) passWorkerGate(c *claim) {
	g, m, now := &c.worker.gate, &c.worker.gate.loop, v.info.Now
	m.given, m.hadWork = m.given+1, true
	if !v.gated || m.cost == 0 && v.set.Concurrency == 0 {
		return
	}
	if m.cost > 0 {
		waited := v.info.attempt != nil && now.Sub(v.info.attempt.Came) >= PeerHold
		m.waited, m.prompt = m.waited || waited, m.prompt || !waited
		g.debt, g.debtAt = c.worker.debtAt(now)+m.cost, now
		if g.unmarked += m.cost; g.unmarked < m.window()/2 && now.Sub(g.markedAt) < m.window()/2 {
			return
		}
	}
	if g.marks == 0 {
		g.heardAt, g.silent = now, 0
	}
	c.flags.marked, c.work, c.epoch = true, g.unmarked, g.epoch
	g.marks, g.owed, g.unmarked, g.markedAt = g.marks+1, g.owed+g.unmarked, 0, now
}

// crowdedFor is how long a peer's gate is watched after a request had to wait there.
const crowdedFor = time.Second

// peerGate limits the requests that wait on a peer. It asks for no receipts while the peer has room.
type peerGate struct {
	marks     int
	extra     int // requests that may be on their way beside one for each worker
	declined  int // in a row
	crowdedAt time.Time
	shutUntil time.Time
}

func (g *peerGate) isCrowded(now time.Time) bool { return now.Sub(g.crowdedAt) < crowdedFor }

func (p *peerApp) isClosed(now time.Time) bool {
	g := &p.gate
	return g.isCrowded(now) && (g.marks >= p.report.Ready+g.extra || now.Before(g.shutUntil))
}

// passPeerGate notes a request that was claimed for a peer.
func (v *view) passPeerGate(c *claim) {
	if g := &c.peer.gate; v.gated && g.isCrowded(v.info.Now) {
		c.flags.marked = true
		g.marks++
	}
}

// noteReceipt widens the gate while requests find room at once, so that a long way to the peer leaves no worker idle.
func (g *peerGate) noteReceipt(waited bool, now time.Time) {
	g.reopen()
	switch {
	case waited:
		g.crowdedAt, g.extra = now, min(g.extra, g.marks)/2
	case g.marks >= g.extra:
		g.extra++
	}
}

func (g *peerGate) reopen() { g.declined, g.shutUntil = 0, time.Time{} }

// noteDeclined leaves a peer alone whose workers had no room for PeerHold, for longer each time.
func (g *peerGate) noteDeclined(now time.Time) {
	const longest = 4
	g.crowdedAt, g.extra, g.shutUntil = now, 0, now.Add(time.Duration(min(g.declined, longest))*PeerHold)
	g.declined++
}

// unmark frees the place that a claim holds before its target.
func (c *claim) unmark(now time.Time) {
	if !c.flags.marked {
		return
	}
	c.flags.marked = false
	if c.peer != nil {
		c.peer.gate.marks--
		return
	}
	g := &c.worker.gate
	if c.epoch != g.epoch {
		return
	}
	g.marks, g.owed, g.heardAt, g.silent = g.marks-1, g.owed-c.work, now, 0
	if g.marks == 0 {
		g.unmarked = 0 // the loop has turned, and has read those too
	}
}

// Received notes the receipt of a request. waited tells that a peer had no room for it at first.
func (r PickResult) Received(now time.Time, waited bool) {
	if r.claim == nil {
		return
	}
	r.picker.mu.Lock()
	defer r.picker.mu.Unlock()
	if c := r.claim; !c.flags.done {
		if c.unmark(now); c.peer != nil {
			c.peer.gate.noteReceipt(waited, now)
		}
		r.picker.queue.wakeNext()
	}
}
