package balancer

import "time"

// A burst and an overload begin alike, and only an overload keeps growing. Under overload the oldest request is the one whose client has
// most likely left, so the newest goes first; and when it lasts, the surplus is refused at once.
const (
	burstGrowth    = 2 * time.Second // a backlog that grows for longer is no burst
	burstPerWorker = 10              // requests that wait for each worker and are no overload, however slow they are
)

// backlog follows the line of requests since it was last empty.
type backlog struct {
	size, peak  int       // requests that came and got no target, those that left or were refused included
	peakAt      time.Time // when it last became larger than ever
	growsSince  time.Time
	newestFirst bool
	shedding    bool
}

// noteQueued follows an attempt that has entered the line.
func (p *Picker) noteQueued(now time.Time) {
	q, b := &p.queue, &p.queue.backlog
	if q.line.n == 1 {
		q.begun, *b = now, backlog{}
	}
	if b.size++; b.size <= b.peak || !b.newestFirst && b.size <= b.peak+b.peak/8 { // a burst that drains may pass its peak by chance
		return
	}
	// A peak after a pause is a new burst. The peaks of a steady overload come an eighth of the line's age apart.
	if now.Sub(b.peakAt) > max(burstGrowth/2, now.Sub(q.begun)/4) {
		b.growsSince = now
	}
	b.peak, b.peakAt = b.size, now
	oldest, growth := q.line.first, now.Sub(b.growsSince)
	if b.newestFirst || oldest.held && growth >= burstGrowth && now.Sub(oldest.Came) >= p.set.shortWait() &&
		b.size > burstPerWorker*p.countWorkers()*p.set.concurrency() {
		b.newestFirst, b.shedding = true, growth >= p.set.QueueTimeout
	}
}

// endOverload returns to the usual order when the line is empty, or the backlog has stopped growing.
func (q *queue) endOverload(now time.Time) {
	if b := &q.backlog; b.newestFirst && (q.line.n == 0 || now.Sub(b.peakAt) >= burstGrowth) {
		b.newestFirst, b.shedding = false, false
		q.wakeNext()
	}
}

// longestWait is how long a request may wait for a busy worker.
func (b *backlog) longestWait(set *Settings) time.Duration {
	if b.shedding {
		return set.shortWait()
	}
	return set.BurstTimeout
}

// shortWait is how long a request waits under lasting overload.
func (s *Settings) shortWait() time.Duration { return max(s.QueueTimeout/10, time.Millisecond) }

// countWorkers returns the number of ready workers here and on the peers that are heard.
func (p *Picker) countWorkers() int {
	n := len(p.ledger.order)
	for o := range p.peers.serving {
		n += o.report.Ready
	}
	return n
}
