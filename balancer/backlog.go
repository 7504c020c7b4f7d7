package balancer

import "time"

// A burst and an overload start alike, but only an overload keeps growing. Under overload the oldest request's client has most likely left,
// so the newest request is served first. If the overload persists, excess requests are shed after a short wait.
const (
	maxBurstTime   = 2 * time.Second // a backlog that grows for longer is an overload
	burstPerWorker = 10              // this many waiting requests per worker never count as overload
)

// backlog tracks the growth of queue.line, the local clients waiting for capacity, since it was last empty.
type backlog struct {
	size, peak  int // requests that got no target, including abandoned and refused ones
	peakAt      time.Time
	growthStart time.Time
	newestFirst bool
	shedding    bool
}

// grow counts a newly queued request. It detects overload only if requests wait for busy workers (gated) rather than for a configured
// limit. age is how long the line has not been empty.
func (b *backlog) grow(oldest *Attempt, age time.Duration, pick *pickSummary, countWorkers func() int) {
	now := pick.now
	b.size++
	if b.size <= b.peak || (!b.newestFirst && b.size <= b.peak+b.peak/8) { // a draining burst may exceed its peak by chance
		return
	}
	// A new peak after a pause starts a new burst. The pause scales with the queue's age, since growing by an eighth takes ever longer.
	if now.Sub(b.peakAt) > max(maxBurstTime/2, age/4) {
		b.growthStart = now
	}
	b.peak, b.peakAt = b.size, now
	growth := now.Sub(b.growthStart)
	if b.newestFirst ||
		(oldest.gated && growth >= maxBurstTime && now.Sub(oldest.ArrivedAt) >= pick.set.shedTimeout() &&
			b.size > burstPerWorker*countWorkers()*pick.set.concurrency()) {
		b.newestFirst, b.shedding = true, growth >= pick.set.QueueTimeout
	}
}

// endOverload restores FIFO order once the queue is empty or the backlog has stopped growing.
func (q *queue) endOverload(now time.Time) {
	b := &q.policy.backlog
	if b.newestFirst && (q.line.n == 0 || now.Sub(b.peakAt) >= maxBurstTime) {
		b.newestFirst, b.shedding = false, false
		q.wakeNext()
	}
}

// countReadyWorkers counts the ready workers that serve a queue, on this node (ledger.order) and on peers.
func (p *Picker) countReadyWorkers(q *queue) int {
	if q.key.targets.isFixed() {
		return 1
	}
	n := len(p.ledger.order)
	for peer := range p.peers.serving {
		n += peer.report.Ready
	}
	return n
}

// isBehind reports whether a loop is saturated while many requests wait for the app, here or on peers. Its gate then lets more work in. No
// other worker would serve that work sooner, and the loop would otherwise idle for a round trip after each request.
func (p *Picker) isBehind(loop *loopMeter) bool {
	if !loop.isSaturated() {
		return false
	}
	waiting := p.queue.line.n
	for peer := range p.peers.serving {
		waiting += peer.report.Outstanding // a report does not tell queued requests from open ones
	}
	return waiting > burstPerWorker*p.countReadyWorkers(&p.queue)
}
