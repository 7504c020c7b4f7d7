package balancer

import (
	"math"
	"sync/atomic"
	"time"
)

// queue holds clients of an app that wait on this server. Of the first two lanes only the next client is woken, and it wakes
// the one after it when it leaves.
type queue struct {
	key       queueKey
	line      lane // clients of this server that wait for room
	forwarded lane // clients of peers that wait for a worker here
	apart     lane // clients that wait for a ready worker, or for their own; a change wakes them all

	policy queuePolicy
	became Waits // without the clients that wait now
}

// lane is a list of attempts in the order of their ArrivedAt.
type lane struct {
	first, last *Attempt
	n           int
}

// insert searches from the nearer end: most attempts are the newest, and one that returns from a peer is among the oldest.
func (l *lane) insert(a *Attempt) {
	prev := l.last
	if l.n > 0 && a.ArrivedAt.Sub(l.first.ArrivedAt) < l.last.ArrivedAt.Sub(a.ArrivedAt) {
		prev = nil
		for o := l.first; o != nil && !o.ArrivedAt.After(a.ArrivedAt); o = o.next {
			prev = o
		}
	}
	for prev != nil && prev.ArrivedAt.After(a.ArrivedAt) {
		prev = prev.prev
	}
	if a.lane, a.prev = l, prev; prev == nil {
		a.next, l.first = l.first, a
	} else {
		a.next, prev.next = prev.next, a
	}
	if a.next == nil {
		l.last = a
	} else {
		a.next.prev = a
	}
	l.n++
}

func (l *lane) remove(a *Attempt) {
	if a.prev == nil {
		l.first = a.next
	} else {
		a.prev.next = a.next
	}
	if a.next == nil {
		l.last = a.prev
	} else {
		a.next.prev = a.prev
	}
	a.queue, a.lane, a.prev, a.next = nil, nil, nil, nil
	l.n--
}

// enqueue moves an attempt into a lane.
func (p *Picker) enqueue(a *Attempt, q *queue, l *lane) {
	if a.lane == l {
		return
	}
	p.dequeue(a)
	a.queue = q
	if l.insert(a); l == &q.line {
		p.totals.waiting.Add(1)
	}
}

// dequeue ends the wait of an attempt, if it waits, and lets the next one look.
func (p *Picker) dequeue(a *Attempt) {
	q, l := a.queue, a.lane
	if l == nil {
		return
	}
	if l.remove(a); l == &q.line {
		p.totals.waiting.Add(-1)
		p.queues.connections.Remove(&a.place)
	}
	if l != &p.queue.apart {
		p.dropIfEmpty(q)
		p.wakeNext()
		q.wakeNext() // its next client must begin to look by itself
	}
}

// nextInLine is the attempt that gets the next free place, or nil.
func (q *queue) nextInLine() *Attempt { return q.policy.findNext(&q.line) }

// isBeforeLine reports whether an attempt outside the line comes before all that are in it.
func (q *queue) isBeforeLine(a *Attempt) bool {
	next := q.nextInLine()
	return next == nil || a.ArrivedAt.Before(next.ArrivedAt) != q.policy.backlog.newestFirst
}

// wakeNext lets the next client of this server and the next of a peer look for room, in their order.
func (q *queue) wakeNext() {
	if a := q.forwarded.first; a != nil && q.isBeforeLine(a) {
		a.wakeOnce()
	}
	q.nextInLine().wakeOnce()
	q.forwarded.first.wakeOnce()
}

// wakeApart follows a change that may have brought room or a worker.
func (q *queue) wakeApart() {
	for a := q.apart.first; a != nil; a = q.apart.first {
		q.apart.remove(a) // so the next change does not walk over it again
		a.wakeOnce()
	}
}

func (a *Attempt) wakeOnce() {
	if a != nil && !a.woken && a.wake != nil {
		a.woken = true
		a.wake()
	}
}

// Bounds of how often the next client looks by itself.
const (
	lookMin = time.Millisecond
	lookMax = 100 * time.Millisecond
)

// lookIn is when an attempt in an ordered lane looks by itself. Time alone can bring room, so the next one does so often.
func lookIn(a *Attempt, pick *pickSummary) time.Duration {
	switch q := a.queue; {
	case a == q.forwarded.first, a == q.nextInLine() && a.gated:
		return MaxPeerWait / 2
	case a == q.nextInLine():
		return min(max(pick.median/refusedSteps, lookMin), lookMax)
	case a.gated:
		return pick.set.shedTimeout() // an overload may have begun
	}
	return math.MaxInt64
}

// findPlace reports whether another client may wait on this server, if need be in the place of a heavier user.
func (p *Picker) findPlace(pick *pickSummary) bool {
	waiting, _ := p.countWaiting()
	return waiting < p.set.Queue || p.makeRoom(pick.key) || p.queues.connections.EvictFor(pick.client)
}

// Waits are what became of connections that found no room (counts).
type Waits struct {
	Waiting  int    // Waiting now
	Refused  uint64 // Refused at once because the queue was full
	TimedOut uint64 // TimedOut in the queue
	Lately   uint64 // Lately refused or timed out, since a minute passed without that
	Last     time.Time
}

// lost notes one that found no room.
func (w *Waits) lost(now time.Time) {
	if now.Sub(w.Last) > time.Minute {
		w.Lately = 0
	}
	w.Lately++
	w.Last = now
}

func (p *Picker) countLost(ofApp *uint64, ofAll *atomic.Uint64, pick *pickSummary) {
	if pick.key.targets.confined != "" { // more workers would not help
		return
	}
	*ofApp++
	ofAll.Add(1)
	p.queue.became.lost(pick.now)
}

// Waits tells how many connections wait, and what became of others.
func (p *Picker) Waits() Waits {
	p.mu.Lock()
	defer p.mu.Unlock()
	out := p.queue.became
	out.Waiting, _ = p.countWaiting()
	return out
}
