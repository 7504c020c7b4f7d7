package balancer

import (
	"math"
	"time"
)

// A request sent to a busy worker can be neither moved nor dropped. Each target therefore has a gate that limits its pending work, and
// requests stay queued while all gates are closed. A marked request counts against the gate until the target responds or sends a receipt,
// which acknowledges that it has picked the request up. See REQUESTS.md.
const (
	minBudget     = 10 * time.Millisecond // work that may be pending at an event loop
	maxBudget     = 16 * minBudget
	initialCost   = time.Millisecond // assumed loop time per request until measured
	loopDecay     = time.Second
	minLoopSample = 50 * time.Millisecond
	saturation    = 0.85                   // utilization at which a loop has no spare capacity
	paceFactor    = 1.5                    // max ratio of work sent to work done for a saturated loop
	paceBurst     = 100 * time.Millisecond // work that may be sent ahead of that pace
)

// LoopTimes holds the total active and idle time of a worker's event loop. The zero value means that the worker sends no receipts.
type LoopTimes struct{ Active, Idle time.Duration }

// workerGate limits the requests that a worker has not picked up yet.
type workerGate struct {
	marks        int           // marked requests awaiting a receipt
	markedWork   time.Duration // estimated work covered by the marks
	unmarkedWork time.Duration // estimated work sent since the last mark
	markedAt     time.Time
	waitStart    time.Time     // when the wait for the next receipt began
	reports      int           // loop reports since waitStart
	epoch        int32         // incremented when marks are dropped
	unfinished   time.Duration // estimated work left as of unfinishedAt
	unfinishedAt time.Time
	loop         loopMeter
}

// loopMeter estimates the capacity of an event loop.
type loopMeter struct {
	times  LoopTimes
	cost   time.Duration // loop time per request; 0 if the worker sends no receipts
	budget time.Duration // adaptive limit on pending work

	isBehind bool // see Picker.isBehind

	// Sums that decay with the time constant loopDecay:
	active, idle float64
	work         float64 // active time while serving requests
	requests     float64

	// Since the last sample:
	hadWork      bool // the worker had a request
	sawDelayed   bool // a request arrived after waiting
	sawUndelayed bool // a request arrived without waiting
}

// SetLoop records a worker's event loop report; unknown workers are ignored. A worker has work if not all open requests are long-lived.
func (p *Picker) SetLoop(worker string, t LoopTimes) {
	p.mu.Lock()
	defer p.mu.Unlock()
	w := p.ledger.workers[worker]
	if w == nil {
		return
	}
	before := w.gate.loop.times
	if w.gate.loop.addSample(t, w.open > w.long, w.streams.fraction) {
		p.streams.pace(w, before)
		if w.gate.dropLostMarks() {
			p.wakeNext()
		}
	}
	w.gate.loop.isBehind = p.isBehind(&w.gate.loop)
}

// dropLostMarks is called after each loop report and reports whether it dropped the marks. Reports prove that the loop is running, so a
// receipt still missing after several is lost. Waiting for the response instead could take as long as a long poll.
func (g *workerGate) dropLostMarks() bool {
	const maxReports = 3
	if g.reports++; g.marks == 0 || g.reports <= maxReports {
		return false
	}
	g.marks, g.markedWork, g.unmarkedWork, g.epoch = 0, 0, 0, g.epoch+1
	return true
}

// addSample updates the estimates and reports whether t was a usable sample. forStreams is the part of the work that is not
// for requests.
func (m *loopMeter) addSample(t LoopTimes, hasWork bool, forStreams float64) bool {
	active, idle := t.Active-m.times.Active, t.Idle-m.times.Idle
	switch {
	case t == LoopTimes{}:
		*m = loopMeter{}
		return false
	case m.cost == 0 || active < 0 || idle < 0: // first report, or a new process
		*m = loopMeter{times: t, cost: initialCost, budget: minBudget}
		return false
	case active+idle < minLoopSample:
		return false
	}
	if m.hadWork { // otherwise the active time was not spent on requests
		m.work += max(1-forStreams, minRequestShare) * float64(active)
		m.cost = max(time.Duration(m.work/max(m.requests, 1)), time.Microsecond)
	}
	m.active, m.idle = m.active+float64(active), m.idle+float64(idle)
	decay := math.Exp(-float64(active+idle) / float64(loopDecay))
	// A loop that idles while all requests wait is limited by round trips, as on a CPU-starved server, so allow more pending work.
	if m.sawDelayed && !m.sawUndelayed && max(m.active/(m.active+m.idle), float64(active)/float64(active+idle)) < saturation {
		m.budget = min(2*m.budget, maxBudget)
	} else {
		m.budget = max(time.Duration(decay*float64(m.budget)), minBudget)
	}
	m.active, m.idle, m.work, m.requests = decay*m.active, decay*m.idle, decay*m.work, decay*m.requests
	m.times, m.hadWork, m.sawDelayed, m.sawUndelayed = t, hasWork, false, false
	return true
}

func (m *loopMeter) isSaturated() bool { return m.active > saturation*(m.active+m.idle) }

// maxPending returns how much work may be pending at the loop. Cheap requests get a higher limit: queueing one costs about as much as
// serving it, and a briefly descheduled loop is not blocked. So does a loop that is behind.
func (m *loopMeter) maxPending() time.Duration {
	const cheap, cheapBudget = initialCost / 2, 5 * minBudget
	if m.cost < cheap || m.isBehind {
		return max(m.budget, cheapBudget)
	}
	return m.budget
}

func (w *workerState) isGateClosed(settings *Settings, now time.Time) bool {
	g, m := &w.gate, &w.gate.loop
	switch {
	case m.cost == 0:
		return settings.Concurrency > 0 && g.marks >= settings.Concurrency
	case w.streams.share >= busyShare && w.open-w.long < maxBesideStreams: // streams delay its receipts, whatever the requests do
		return false
	case g.marks > 0 && (g.markedWork+g.unmarkedWork+m.cost > m.maxPending() || now.Sub(g.waitStart) >= m.maxPending()):
		return true
	}
	// An app that computes after a database query sends receipts immediately, so limit its estimated unfinished work too.
	return w.estimateUnfinished(now) > max(paceBurst, 3*m.cost)
}

// estimateUnfinished returns the work that the worker probably has left. Long-lived requests (w.long), such as WebSockets, do not count.
func (w *workerState) estimateUnfinished(now time.Time) time.Duration {
	g := &w.gate
	finished := time.Duration(paceFactor * float64(g.loop.budget) / float64(minBudget) * float64(min(now.Sub(g.unfinishedAt), time.Hour)))
	return min(max(g.unfinished-finished, 0), time.Duration(w.open-w.long)*g.loop.cost)
}

// claimRequest passes the claim of a request through its target's gate.
func (p *Picker) claimRequest(c *claim) PickResult {
	v, r := &p.view, p.result(c)
	p.startRequest(c)
	if c.peer != nil {
		v.passPeerGate(c)
	} else {
		v.passWorkerGate(c)
	}
	if f := c.targetStats(); v.isSuspect(f) {
		c.flags.probe, f.probedAt = true, v.info.Now
	}
	r.Gated, r.HideFailure, r.IsConfined = v.gated, c.flags.probe && v.info.Repeatable, v.info.class.Harm.IsFatal()
	r.WantsReceipt = c.flags.marked && (c.peer != nil || c.worker.gate.loop.cost > 0)
	return r
}

// passWorkerGate counts request c against its worker's gate, if gates apply (v.gated). Cheap requests share a mark to save receipts.
func (v *view) passWorkerGate(c *claim) {
	g, m, now := &c.worker.gate, &c.worker.gate.loop, v.info.Now
	m.requests, m.hadWork = m.requests+1, true
	if !v.gated || (m.cost == 0 && v.set.Concurrency == 0) {
		return
	}
	if m.cost > 0 {
		waited := v.info.attempt != nil && now.Sub(v.info.attempt.ArrivedAt) >= MaxPeerWait
		m.sawDelayed, m.sawUndelayed = m.sawDelayed || waited, m.sawUndelayed || !waited
		g.unfinished, g.unfinishedAt = c.worker.estimateUnfinished(now)+m.cost, now
		if c.flags.heavy {
			g.unmarkedWork += v.info.class.Cost
		}
		if g.unmarkedWork += m.cost; g.unmarkedWork < m.maxPending()/2 && now.Sub(g.markedAt) < m.maxPending()/2 {
			return
		}
	}
	if g.marks == 0 {
		g.waitStart, g.reports = now, 0
	}
	c.flags.marked, c.work, c.epoch = true, g.unmarkedWork, g.epoch
	g.marks, g.markedWork, g.unmarkedWork, g.markedAt = g.marks+1, g.markedWork+g.unmarkedWork, 0, now
}

// congestionPeriod is how long a peer's gate stays in effect after a request had to wait there.
const congestionPeriod = time.Second

// peerGate limits the requests waiting on a peer. Receipts are requested only while the peer is congested.
type peerGate struct {
	marks        int
	extra        int // marks allowed beyond one per worker
	declined     int // consecutive requests returned as busy
	congestedAt  time.Time
	closedUntil  time.Time
	noHeavyUntil time.Time // it has returned a heavy request, and may still have room for light ones

	responses   float64 // of a peer with a long round trip, decaying with rateMemory
	respondedAt time.Time
}

func (g *peerGate) isCongested(now time.Time) bool { return now.Sub(g.congestedAt) < congestionPeriod }

func (p *peerApp) isGateClosed(now time.Time) bool {
	g := &p.gate
	return g.isCongested(now) && (g.marks >= p.report.Ready+g.extra+p.countInFlight(now) || now.Before(g.closedUntil))
}

func (v *view) passPeerGate(c *claim) {
	if c.peer.distance >= distantHop {
		c.extraHold = c.peer.distance
	}
	if g := &c.peer.gate; v.gated && !c.flags.yields && g.isCongested(v.info.Now) {
		c.flags.marked = true
		g.marks++
	}
}

// recordReceipt widens the gate while requests are served without waiting, so that network latency leaves no worker idle.
func (g *peerGate) recordReceipt(waited bool, now time.Time) {
	g.reopen()
	switch {
	case waited:
		g.congestedAt, g.extra = now, min(g.extra, g.marks)/2
	case g.marks >= g.extra:
		g.extra++
	}
}

func (g *peerGate) reopen() { g.declined, g.closedUntil = 0, time.Time{} }

// backOff closes the gate, for longer each time, after the peer returned a request because its workers were busy.
func (g *peerGate) backOff(now time.Time) {
	const maxFactor = 4
	g.congestedAt, g.extra, g.closedUntil = now, 0, now.Add(time.Duration(min(g.declined, maxFactor))*MaxPeerWait)
	g.declined++
}

func (c *claim) releaseMark(now time.Time) {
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
	g.marks, g.markedWork, g.waitStart, g.reports = g.marks-1, g.markedWork-c.work, now, 0
	if g.marks == 0 {
		g.unmarkedWork = 0 // the loop has run, so it has read the unmarked requests too
	}
}

// RecordReceipt records the target's receipt for the request. waited is true if the request had to wait on a peer.
func (r PickResult) RecordReceipt(now time.Time, waited bool) {
	if r.claim == nil {
		return
	}
	r.picker.mu.Lock()
	defer r.picker.mu.Unlock()
	if c := r.claim; !c.flags.done {
		if c.releaseMark(now); c.peer != nil && !c.flags.yields {
			c.peer.gate.recordReceipt(waited, now)
		}
		c.noteRequestOutput(now)
		if c.subject != nil {
			r.picker.confiner.tracker.NoteReceipt(c.subject, now)
		}
		r.picker.wakeNext()
	}
}
