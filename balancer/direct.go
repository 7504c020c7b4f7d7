package balancer

import (
	"math"
	"sort"
	"time"
)

// Bounds of what is kept of the connections that a worker accepts by itself.
const (
	directPast   = 64 // readings kept of one worker (count)
	directWeight = 16 // observations that one report counts as, at most
	// directEvery is how often a worker reports whose connections are short. What is shorter comes and goes unseen between two reports. Where
	// connections take directSeen or more, on average, it reports each that begins or ends within that time.
	directEvery = 50 * time.Millisecond
	directSeen  = 5 * time.Millisecond
	directFew   = 8 // of them, in directEvery (count)
)

// Direct is what a worker says of the connections that it accepted by itself, from a listening socket of its own. They are no claims: nobody
// here sees them begin or end, so they are known by what the worker reports.
type Direct struct {
	Open  int           // Open connections (count).
	Taken uint64        // Taken is the number ever accepted (count).
	Timed uint64        // Timed is the number of those whose time from accept to end was taken, a sample (count).
	Spent time.Duration // Spent is the sum of these times.
}

// direct is what follows from a worker's reports. Long-lived connections are told from others by age, as for claims: no more of the open ones
// can be young than were accepted within the limit, and no more of the old ones have ended than the times of those that ended suggest.
type direct struct {
	Direct
	reports bool // until it has ended: what it was given last is reported after it has left the ready set
	short   int
	coming  int       // on their way to it, not reported yet
	past    []reading // oldest first
	line    acceptQueue
}

type reading struct {
	Direct
	at time.Time
}

// kept is how many of the connections that were open then are probably open still, if all of them are older than limit by now: each of them that has
// ended took that long, of which there are few where the times are exponential and their mean is short. Where that is wrong, it is for as long
// as limit, after which those that have ended were not open then.
func (r reading) kept(d Direct, limit time.Duration) int {
	ended := float64(r.Open + int(d.Taken-r.Taken) - d.Open)
	if timed := d.Timed - r.Timed; timed > 0 {
		mean := float64(d.Spent-r.Spent) / float64(timed)
		ended *= math.Exp(-float64(limit) / max(mean, 1))
	}
	return min(max(r.Open-max(int(math.Round(ended)), 0), 0), d.Open)
}

// SetDirect takes in what a worker reports of the connections that it accepted by itself. It does nothing for a worker that is not known.
func (p *Picker) SetDirect(worker string, d Direct, now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	w := p.ledger.workers[worker]
	if w == nil {
		return
	}
	if d.Taken > w.direct.Taken {
		p.totals.placing.markActive(now)
		p.used.markActive(now)
	}
	if d.Open > 0 && p.ledger.direct.short+p.ledger.direct.long == 0 {
		p.totals.direct.LoadOrStore(p, nil)
	}
	fewer := d.Open < w.direct.Open
	p.ledger.reported(w, d, now)
	w.direct.reports = true
	w.direct.line.updateRate(d.Taken, now)
	if fewer {
		p.wakeWaitersLocked()
	}
}

// Ended forgets what a worker has reported. Its process is gone.
func (p *Picker) Ended(worker string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if w := p.ledger.workers[worker]; w != nil {
		p.ledger.leave(w)
		w.gate.loop = loopMeter{}
		p.ledger.forget(w)
		p.wakeWaitersLocked()
	}
}

// SetComing says how many connections the kernel has given to a worker that the worker has not reported yet, and how many waited to be accepted when it last
// reported. Where connections are short, most of them have ended since.
func (p *Picker) SetComing(worker string, n, waits int, now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	w := p.ledger.workers[worker]
	if w == nil {
		return
	}
	if p.ledger.detectOverload(w, waits) {
		p.queue.policy.crowdedAt = now
	}
	turnover := p.ledger.turnover(now)
	if service := p.ledger.service.measured(now); n > directFew && service > 0 { // so many are not all seen
		turnover = max(turnover, float64(directEvery)/float64(service))
	}
	n = int(math.Round(float64(n) / turnover))
	p.ledger.direct.coming += n - w.direct.coming
	w.direct.coming = n
}

// turnover is how many connections that came and went unseen between two reports are as good as one that is open: the shorter they are, the more
// find place one after the other, and the less it matters where one of them goes. It is 1 where each is seen, or that is not known.
func (l *ledger) turnover(now time.Time) float64 {
	service := l.service.measured(now)
	if service == 0 || service >= directSeen {
		return 1
	}
	return math.Pow(float64(directEvery)/float64(service), 1.5)
}

// Ready reports whether a worker may be chosen.
func (p *Picker) Ready(worker string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	w := p.ledger.workers[worker]
	return w != nil && w.ready
}

// Able reports whether any worker here may be chosen.
func (p *Picker) Able() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.ledger.order) > 0
}

// Special values of Room.
const (
	Unbounded  = 1 << 16 // Unbounded is the Room where nobody else could serve.
	Overloaded = -1      // Overloaded: what waits for the workers already is the node's to place, too.
)

// Room is how many connections that came in until the workers' next reports, one after the other, would all be served here, whichever peers were
// drawn and whoever the clients are: so many the workers may as well accept by themselves. It is Unbounded at most (count). Nothing is
// claimed. Limits and shares hold for claims alone: where there are some, there is no room.
func (p *Picker) Room(now time.Time) int { return p.room(now, &p.peers) }

// RoomAtHome is Room for connections that only workers here may serve.
func (p *Picker) RoomAtHome(now time.Time) int { return p.room(now, &peerSet{hop: minHop}) }

func (p *Picker) room(now time.Time, peers *peerSet) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case p.set.MaxConnections > 0 || p.set.SoftLimit > 0 || p.set.Canary.Share > 0:
		return 0
	case p.queue.isOverloaded(&p.set, now):
		return Overloaded
	}
	p.ledger.begin(now)
	p.ledger.age(now)
	v := &p.view
	v.begin(p, &PickInfo{Now: now}, &Decision{})
	v.peers = peers
	v.settle(p.ledger.best(v, p.policy))
	switch {
	case v.here == nil || !p.policy.stays(v):
		return 0
	case v.alone():
		return Unbounded
	}
	idle, open, here, busy := p.ledger.idle(), v.self.Open, v.here, &workerState{open: 1}
	k := sort.Search(Unbounded, func(k int) bool {
		v.self.Open, v.here = open+float64(k), here
		if k >= idle {
			v.here = busy
		}
		return !p.policy.stays(v)
	})
	return min(int(float64(k)*p.ledger.turnover(now)), Unbounded)
}

// idle is the number of workers that have no connection.
func (l *ledger) idle() (n int) {
	for _, w := range l.workers {
		if w.ready && w.load() == 0 {
			n++
		}
	}
	return n
}

// reported takes a worker's report in.
func (l *ledger) reported(w *workerState, d Direct, now time.Time) {
	s := &w.direct
	if d.Taken < s.Taken { // of another process
		l.leave(w)
	}
	if n := d.Timed - s.Timed; n > 0 && n <= d.Timed {
		took := l.measure(w, int(min(n, coldConnections)), (d.Spent-s.Spent)/time.Duration(n))
		for range min(n, directWeight) {
			l.service.timed(now, took)
		}
	}
	limit := l.longAfter(now)
	if n := len(s.past); n == 0 || now.Sub(s.past[n-1].at) >= limit/directPast {
		s.past = append(s.past, reading{d, now})
	}
	for len(s.past) > 1 && (now.Sub(s.past[1].at) >= limit || len(s.past) > directPast+1) {
		s.past = s.past[1:]
	}
	l.direct.short -= s.short
	l.direct.long -= s.Open - s.short
	s.Direct = d
	since := s.past[0]
	s.short = min(d.Open, int(d.Taken-since.Taken))
	if now.Sub(since.at) >= limit {
		s.short = min(s.short, d.Open-since.kept(d, limit))
	}
	l.direct.short += s.short
	l.direct.long += s.Open - s.short
}

// direct is how many open connections the workers have accepted by themselves. With none, the picker is not asked again
// before a worker reports one.
func (p *Picker) direct() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	n := p.ledger.direct.short + p.ledger.direct.long
	if n == 0 {
		p.totals.direct.Delete(p)
	}
	return n
}

// load is what is open on the worker, claimed or not (count).
func (w *workerState) load() int { return w.open + w.direct.Open + w.direct.coming }

// leave forgets what the worker accepted by itself.
func (l *ledger) leave(w *workerState) {
	l.direct.short -= w.direct.short
	l.direct.long -= w.direct.Open - w.direct.short
	l.direct.coming -= w.direct.coming
	w.direct = direct{}
}

// directSum is what is open on all local workers that accept by themselves (counts).
type directSum struct{ short, long, coming int }

// allShort and allLong are what is open on local workers, claimed or not (count).
func (l *ledger) allShort() int { return l.short + l.direct.short + l.direct.coming }

func (l *ledger) allLong() int { return l.long + l.direct.long }
