package balancer

import (
	"cmp"
	"slices"
	"time"

	"meshnode/balancer/confine"
	"meshnode/balancer/fairness"
	"meshnode/balancer/shares"
)

// Requests that can use the same targets, and have the same priority, share a queue. In a single queue, a request that waits for one
// worker would hold up those for all others. Picker.queue has the zero key, and the other queues exist while they are in use.

type queueKey struct {
	targets  targetSet
	priority fairness.Priority
}

// rank is highest for the queue that is served first.
func (k queueKey) rank() int {
	switch {
	case k.targets.confined != "":
		return -1
	case k.targets.isHeavy:
		return 2 * int(k.priority)
	}
	return 2*int(k.priority) + 1
}

// targetSet says what a request waits for. The zero value means any target.
type targetSet struct {
	home     *workerState // the worker that has its session
	confined string       // the key under which it is confined
	side     Side
	isHeavy  bool
	isFatal  bool // only the planned workers may get it
}

// yields reports whether a target may have no room for the request, and still have some for ordinary ones.
func (s targetSet) yields() bool { return s.isHeavy || s.confined != "" }

// isFixed reports whether no other server could serve the request. It then waits here, even if a peer has forwarded it.
func (s targetSet) isFixed() bool { return s.home != nil || s.isFatal }

// contentionTime is how long after the last wait the demand of clients and routes is measured.
const contentionTime = 2 * time.Second

// queueSet holds the queues beside Picker.queue.
type queueSet struct {
	all         []*queue
	empty       queue      // stands in for one that does not exist
	heads       []*Attempt // scratch space
	meter       *fairness.Meter
	waitedAt    time.Time
	connections shares.Table // that wait in a line; the meter knows only requests
}

func (p *Picker) listQueues(yield func(*queue) bool) {
	if !yield(&p.queue) {
		return
	}
	for _, q := range p.queues.all {
		if !yield(q) {
			return
		}
	}
}

func (p *Picker) findQueue(key queueKey) *queue {
	if key == (queueKey{}) {
		return &p.queue
	}
	for _, q := range p.queues.all {
		if q.key == key {
			return q
		}
	}
	return &p.queues.empty
}

// enqueueByKey moves an attempt into the queue for its last pick: among the clients of peers, or into the line.
func (p *Picker) enqueueByKey(a *Attempt, forwarded bool) *queue {
	if a.queue != nil && (a.queue.key != p.view.key || a.lane != a.queue.findLane(forwarded)) {
		p.dequeue(a)
	}
	q := p.findQueue(p.view.key)
	if q == &p.queues.empty {
		q = &queue{key: p.view.key}
		p.queues.all = append(p.queues.all, q)
	}
	p.enqueue(a, q, q.findLane(forwarded))
	return q
}

func (q *queue) findLane(forwarded bool) *lane {
	if forwarded {
		return &q.forwarded
	}
	return &q.line
}

func (p *Picker) dropIfEmpty(q *queue) {
	if q != &p.queue && q.line.n+q.forwarded.n == 0 {
		p.queues.all = slices.DeleteFunc(p.queues.all, func(other *queue) bool { return other == q })
	}
}

// countWaiting returns the length of all lines, and of those without confined requests.
func (p *Picker) countWaiting() (all, ordinary int) {
	for q := range p.listQueues {
		all += q.line.n
		if q.key.targets.confined == "" {
			ordinary += q.line.n
		}
	}
	return all, ordinary
}

// wakeNext lets the next clients of each queue look for room: by rank, and then the oldest first.
func (p *Picker) wakeNext() {
	if len(p.queues.all) == 0 {
		p.queue.wakeNext()
	} else {
		p.wakeQueues()
	}
}

func (p *Picker) wakeQueues() {
	heads := p.queues.heads[:0]
	for q := range p.listQueues {
		home, head := q.key.targets.home, cmp.Or(q.nextInLine(), q.forwarded.first)
		if head != nil &&
			(home == nil ||
				!home.ready ||
				home.gate.marks == 0 ||
				!home.isGateClosed(&p.set, p.view.info.Now)) {
			heads = append(heads, head)
		}
	}
	slices.SortFunc(heads, func(a, b *Attempt) int {
		return cmp.Or(b.queue.key.rank()-a.queue.key.rank(), a.ArrivedAt.Compare(b.ArrivedAt))
	})
	for _, a := range heads {
		a.queue.wakeNext()
	}
	clear(heads)
	p.queues.heads = heads
}

// isOutranked reports whether a lighter user waits for the target: a local worker, or a peer if that is nil.
func (p *Picker) isOutranked(key queueKey, w *workerState) bool {
	for _, q := range p.queues.all {
		theirs := q.key.targets
		wantsIt := theirs == key.targets ||
			(key.targets.confined == "" && (theirs == targetSet{} || theirs == targetSet{home: w}))
		if wantsIt &&
			q.key.priority > key.priority &&
			(q.line.n > 0 || w != nil) {
			return true
		}
	}
	return false
}

// makeRoom refuses the oldest request of a heavier user, and reports whether there was one.
func (p *Picker) makeRoom(key queueKey) bool {
	var victim *Attempt
	for q := range p.listQueues {
		if q.line.n > 0 && q.line.first.gated && q.key.rank() < key.rank() {
			victim, key = q.line.first, q.key
		}
	}
	if victim == nil {
		return false
	}
	p.evictAttempt(victim)
	return true
}

func (p *Picker) evictAttempt(a *Attempt) {
	a.isEvicted = true
	p.dequeue(a)
	a.wakeOnce()
}

// findMeter returns nil while no request waits, so that an app with room pays nothing for fairness.
func (s *queueSet) findMeter(now time.Time) *fairness.Meter {
	if s.meter != nil && now.Sub(s.waitedAt) > contentionTime {
		s.meter = nil
	}
	return s.meter
}

// prioritize gives a new attempt its priority. The request must be classified.
func (s *queueSet) prioritize(info *PickInfo) {
	a := info.attempt
	meter := s.findMeter(info.Now)
	if a != nil && !a.isMetered && meter != nil {
		a.isMetered, a.priority = true, meter.AddRequest(info.Client, info.class.Route, info.class.Cost, info.Now)
	}
	if a != nil && info.class.Harm == confine.Slows { // they keep their order, or those of a peak would wait behind all later ones
		a.priority = 0
	}
}

func (s *queueSet) noteWait(now time.Time) {
	s.waitedAt = now
	if s.meter == nil {
		s.meter = &fairness.Meter{}
	}
}
