package balancer

import (
	"time"

	"meshnode/balancer/confine"
)

// Bounds of what counts as a short connection.
const (
	// longFloor is the least age at which a connection counts as long-lived; see ledger.age.
	longFloor = 100 * time.Millisecond
	// longFactor times the service time is the age at which a connection counts as long-lived.
	longFactor = 10
)

// claim is one connection given to a target and not given back. Exactly one of worker and peer is set.
type claim struct {
	target     Target
	since      time.Time
	worker     *workerState
	peer       *peerApp
	answers    uint64        // how often the peer had answered when it was asked (count)
	work       time.Duration // that its mark stands for
	extraHold  time.Duration // see PickResult.ExtraHold
	epoch      int32         // of its mark
	client     uint32        // a hash of its address
	outcome    Outcome
	flags      claimFlags
	stream     *Stream          // nil unless its response stays open
	subject    *confine.Request // until its response begins
	prev, next *claim           // in ledger.young or ledger.held while the claim is short, and in none after that
}

type claimFlags struct {
	pending  bool // offered, not yet taken
	long     bool // older than ledger.age's limit
	held     bool // as old, but pending
	ended    bool // its target has sent all it will
	done     bool // given back
	alone    bool // its worker did not have to let it wait
	door     bool // it came in at this node
	marked   bool // it holds a place in its target's gate
	probe    bool // its target is a suspect
	heavy    bool // it blocks an event loop for long
	yields   bool // it leaves some workers to light requests, so its wait on a peer says nothing about those
	confined bool // it harms others, and says nothing about its target
}

// claimList is a list of claims, oldest first. It is its claims' own: adding one allocates nothing.
type claimList struct {
	first, last *claim
	n           int
}

func (l *claimList) push(c *claim) { l.insert(c, l.last) }

// insert puts a claim behind another one of the list, nil = before all.
func (l *claimList) insert(c, prev *claim) {
	c.prev = prev
	if prev == nil {
		c.next, l.first = l.first, c
	} else {
		c.next, prev.next = prev.next, c
	}
	if c.next == nil {
		l.last = c
	} else {
		c.next.prev = c
	}
	l.n++
}

func (l *claimList) remove(c *claim) {
	if c.prev == nil {
		l.first = c.next
	} else {
		c.prev.next = c.next
	}
	if c.next == nil {
		l.last = c.prev
	} else {
		c.next.prev = c.prev
	}
	c.prev, c.next = nil, nil
	l.n--
}

// ledger keeps the claims: how many are open on local workers, how many of these are long-lived, how long the short ones take; and
// which of the claims on peers are still short.
type ledger struct {
	workers map[string]*workerState
	order   []*workerState // the ready ones, by ID
	young   claimList
	held    claimList
	short   int // on local workers
	long    int // on local workers
	streams int // on local workers; they are part of long
	door    int // on local workers, of connections that came in here
	heavy   int // on local workers
	picks   uint64
	since   time.Time // when the node began to serve, zero while it does not
	fresh   bool      // it is not yet noted since when some workers serve
	service service
	delays  delayMeter
	usual   time.Duration // service of the peers, 0 = not known
	direct  directSum
}

func newLedger() ledger { return ledger{workers: make(map[string]*workerState)} }

// claimWorker gives a connection to a worker that serves so many at once.
func (l *ledger) claimWorker(w *workerState, now time.Time, door bool, concurrency int) *claim {
	l.picks++
	if w.pending == 0 {
		w.progress, w.moved = now, false
	}
	c := &claim{target: Target{KindWorker, w.ID}, worker: w, since: now}
	c.flags = claimFlags{pending: true, alone: w.open-w.long+w.direct.short < concurrency, door: door}
	w.open++
	w.pending++
	w.lastUse = l.picks
	l.short++
	if door {
		l.door++
	}
	l.young.push(c)
	return c
}

func (l *ledger) claimPeer(p *peerApp, answers uint64, now time.Time) *claim {
	p.flow.open++
	p.flow.own++
	c := &claim{target: Target{KindPeer, p.name}, peer: p, answers: answers, since: now, flags: claimFlags{pending: true}}
	l.young.push(c)
	return c
}

// taken notes that the target has the connection.
func (l *ledger) taken(c *claim) {
	c.flags.pending = false
	if c.flags.held {
		l.held.remove(c)
		c.flags.held = false
		l.young.insert(c, nil) // it is older than all others
	}
	if c.worker != nil {
		c.worker.pending--
		c.worker.moved = true
	}
}

// release takes a claim off its target. What a long-lived connection took is no service time; but one that was merely slow counts, else a node that takes
// longer than longFloor for everything would never learn that it is slow.
func (l *ledger) release(c *claim, d DoneInfo) {
	if c.releaseMark(d.Now); c.flags.pending {
		l.taken(c)
	}
	if !c.flags.long {
		l.listOf(c).remove(c)
	}
	if c.stream != nil {
		l.releaseStream(c)
	}
	isSample := c.stream == nil && !d.Refused && !d.Failed && c.outcome != Failed && !c.flags.confined && !c.flags.heavy
	if isSample {
		l.noteDelay(c, d.Now)
	}
	if c.worker == nil {
		c.peer.flow.open--
		if !c.flags.long {
			c.peer.flow.own--
		}
		return
	}
	w := c.worker
	w.open--
	if c.flags.door {
		l.door--
	}
	if c.flags.long {
		w.long--
		l.long--
	} else {
		l.short--
	}
	l.forget(w)
	if isSample {
		whole := d.Now.Sub(c.since)
		took := l.measure(w, 1, whole)
		l.service.observe(d.Now, took, min(took, d.Now.Sub(later(c.since, w.ended))), c.flags.alone)
		w.ended = d.Now
	}
}

// listOf is the list that holds a claim which is short.
func (l *ledger) listOf(c *claim) *claimList {
	if c.flags.held {
		return &l.held
	}
	return &l.young
}

// linger marks a claim that is about to be released while its worker still has the connection, from which it may read.
func (l *ledger) linger(c *claim) {
	c.flags.ended = true
	if c.worker != nil {
		c.worker.ending++
	}
}

// part ends a claim that has lingered.
func (l *ledger) part(c *claim) {
	if c.worker != nil {
		c.worker.ending--
		l.forget(c.worker)
	}
}

func later(a, b time.Time) time.Time {
	if a.Before(b) {
		return b
	}
	return a
}

// longAfter is the age at which a connection counts as long-lived.
func (l *ledger) longAfter(now time.Time) time.Duration {
	return max(longFloor, longFactor*l.service.measured(now))
}

// age counts claims as long-lived from when they are much older than the service time. A claim that is pending stays short: it waits behind
// a busy worker, or for its turn to cross, which says nothing about the connection. Cost: a step for each of these turns.
func (l *ledger) age(now time.Time) {
	limit := l.longAfter(now)
	for c := l.young.first; c != nil && now.Sub(c.since) >= limit; {
		next := c.next
		if c.flags.pending {
			l.young.remove(c)
			c.flags.held = true
			l.held.push(c)
		} else {
			l.makeLong(c)
		}
		c = next
	}
}

func (l *ledger) makeLong(c *claim) {
	if c.flags.long {
		return
	}
	l.listOf(c).remove(c)
	c.flags.long, c.flags.held = true, false
	if c.worker == nil {
		c.peer.flow.own--
		return
	}
	c.worker.long++
	l.short--
	l.long++
}
