package balancer

import (
	"cmp"
	"slices"
	"time"
)

// stallAfter is how long a worker with a full window may take nothing before connections go elsewhere.
const stallAfter = 100 * time.Millisecond

// workerState is what is known of one local worker. It outlives the worker's membership in the ready set while claims are open.
type workerState struct {
	Worker
	hash     uint64
	ready    bool
	hung     bool // it accepts nothing at this moment
	open     int  // claims, short and long
	long     int  // of these, long-lived
	pending  int  // of these, offered and not yet taken
	ending   int  // released claims whose connection is not over
	heavy    int  // open requests that block its event loop for long
	reserved bool // for confined requests
	lastUse  uint64
	served   int // connections that have told something of service (count)

	gate     workerGate
	failures failureStats
	streams  streamSet
	direct   direct    // what it accepted by itself
	since    time.Time // when it became ready
	ended    time.Time // when it last ended a connection
	progress time.Time // when it last took something, or was offered something after having nothing to take
	moved    bool      // it took something since progress was looked at
}

// coldConnections is how many connections a new worker serves before it can count as slow: a program loads code and connects to its database with the first ones. A server
// that was measured by them would get no others, and could not show that it is quicker.
const coldConnections = 10

// measure is what n connections that have ended say of a worker's service.
func (l *ledger) measure(w *workerState, n int, took time.Duration) time.Duration {
	w.served = min(w.served+n, coldConnections+1)
	if w.served <= coldConnections && l.usual > 0 {
		return min(took, l.usual)
	}
	return took
}

// setReady replaces the set of workers that may be chosen. Since when they serve is noted at the next pick (begin): there is no clock here.
func (l *ledger) setReady(workers []Worker) {
	was := make(map[string]bool, len(l.order))
	for _, w := range l.order {
		was[w.ID], w.ready = true, false
	}
	l.order = l.order[:0]
	for _, w := range workers {
		s := l.state(w.ID)
		s.Worker, s.ready, s.hash = w, true, hashName(cmp.Or(w.Name, w.ID))
		if !was[w.ID] {
			s.since = time.Time{}
		}
		l.order = append(l.order, s)
	}
	slices.SortFunc(l.order, func(a, b *workerState) int { return cmp.Compare(a.ID, b.ID) })
	for _, w := range l.workers {
		l.forget(w)
	}
	if len(l.order) == 0 {
		l.since = time.Time{}
	}
	l.fresh = true
}

// begin notes since when workers serve.
func (l *ledger) begin(now time.Time) {
	if !l.fresh {
		return
	}
	l.fresh = false
	for _, w := range l.order {
		if w.since.IsZero() {
			w.since = now
		}
	}
	if l.since.IsZero() && len(l.order) > 0 {
		l.since = now
	}
}

// state returns what is known of a worker, made when there is nothing.
func (l *ledger) state(id string) *workerState {
	s := l.workers[id]
	if s == nil {
		s = &workerState{Worker: Worker{ID: id}}
		l.workers[id] = s
	}
	return s
}

// forget drops a worker that is neither ready nor in use, and reports nothing.
func (l *ledger) forget(w *workerState) {
	if !w.ready && !w.direct.reports && w.gate.loop.cost == 0 && w.load() == 0 && w.ending == 0 {
		delete(l.workers, w.ID)
	}
}

// local is what there is to choose from on this node.
type local struct {
	best    *workerState // nil = nobody here
	rank    rank
	stalled bool // one was passed over that takes nothing
	limited bool // one was passed over that has all it may have
}

// best returns the ready worker that should have the next connection: the first one in the policy's order, of those with the lowest rank. It may have its window full; then the connection waits for it rather than pile up where answers come sooner, unless a
// worker with room has hardly more (one claim), and clients are not tied to theirs. A worker that has its window full and has taken nothing for a while is passed
// over: it is blocked.
func (l *ledger) best(v *view, order policy) (out local) {
	var free *workerState
	now, set := v.info.Now, v.set
	first := func(a, b *workerState) bool {
		if ra, rb := v.rankOfWorker(a), v.rankOfWorker(b); ra != rb {
			return ra < rb
		}
		if v.info.IsStream {
			return order.before(v, a, b)
		}
		if a.heavy != b.heavy && v.gated {
			return a.heavy < b.heavy
		}
		if owes := a.gate.marks > 0; v.gated && owes != (b.gate.marks > 0) {
			return !owes // a loop that owes a receipt may be blocked
		}
		return order.before(v, a, b)
	}
	for _, w := range l.order {
		switch {
		case slices.Contains(v.info.Tried, w.ID):
			continue
		case v.isFull(w), v.gated && v.isAtLimit(w), v.key.targets.isHeavy && v.isKeptForLight(w, l),
			w.reserved && v.info.LocalOnly && v.gated && v.peers.accepts():
			out.limited = true
			v.noteFull(max(v.rankOfWorker(w), v.releaseRank(nil)))
			continue
		case w.full() && w.stalled(now, set.stall()):
			out.stalled = true
			continue
		}
		former, isFirst := out.best, out.best == nil || first(w, out.best)
		if isFirst {
			out.best = w
		}
		if !w.full() && !set.tied() && (free == nil || isFirst || free != former && first(w, free)) {
			free = w
		}
	}
	if free != nil && free != out.best && v.weigh(free) <= v.weigh(out.best)+1 && v.rankOfWorker(free) <= v.rankOfWorker(out.best) {
		out.best = free
	}
	if out.best != nil {
		out.rank = v.rankOfWorker(out.best)
	}
	return out
}

// room is the number of connections that local workers may still get (count).
func (l *ledger) room(limit int) int {
	n := 0
	for _, w := range l.order {
		n += max(limit-w.load(), 0)
	}
	return n
}

// rank tells who is asked only where nobody of a lower rank can be.
type rank uint8

const (
	rankSoft    rank = iota + 1 // it has reached the soft limit
	rankBusy                    // streams fill its event loop, or a stream would soon have to leave it
	rankSuspect                 // it fails more requests than the others
	rankOther                   // it runs another release than the connection is for
	rankHung                    // it accepts nothing at this moment; it may be slow, so that it is still better than no worker
)

// avoided reports whether the worker is chosen only where nobody else can be.
func (w *workerState) avoided() bool { return w.hung || w.LastResort || w.reserved }

func (v *view) rankOfWorker(w *workerState) rank {
	switch s := v.set; {
	case w.avoided():
		return rankHung
	case v.suspects && v.shouldAvoid(&w.failures):
		return rankSuspect
	case v.shouldSpare(w):
		return rankBusy
	case s.SoftLimit > 0 && w.load() >= s.SoftLimit:
		return rankSoft
	}
	return 0
}

// able is the number of ready workers that accept; of all where none does.
func (l *ledger) able() (n int) {
	for _, w := range l.order {
		if !w.avoided() {
			n++
		}
	}
	if n == 0 {
		return len(l.order)
	}
	return n
}

// hung tells that there are ready workers, none of which accepts anything.
func (l *ledger) hung() bool {
	for _, w := range l.order {
		if !w.avoided() {
			return false
		}
	}
	return len(l.order) > 0
}

// full tells that no more may be offered before the worker takes something.
func (w *workerState) full() bool { return w.Window > 0 && w.pending >= w.Window }

// stalled tells that the worker has taken nothing for a while, though something was offered.
func (w *workerState) stalled(now time.Time, after time.Duration) bool {
	if w.moved {
		w.moved, w.progress = false, now
	}
	return now.Sub(w.progress) >= after
}

// unused orders workers by how long they were unused, then by ID.
func (w *workerState) unused(o *workerState) bool {
	if w.lastUse != o.lastUse {
		return w.lastUse < o.lastUse
	}
	return w.ID < o.ID
}
