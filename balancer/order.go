package balancer

import "time"

// keepOrder decides whether a client takes the target that has room, or waits: behind others that wait already, or for a faster server.
// A slow server is worth its while only when the line is so long that the client's turn would come later (Lin and Kumar, "Optimal
// Control of a Queueing System with Two Heterogeneous Servers", IEEE TAC 1984).
func (p *Picker) keepOrder(v *view, peer *peerApp) (*peerApp, error) {
	q, a := &p.queue, v.info.attempt
	switch {
	case a != nil && a.Forwarded:
		if v.gated && !q.isBeforeLine(a) || q.forwarded.n > 0 && q.forwarded.first != a && q.forwarded.first.held == v.gated {
			v.look.Why = WhyLine
			return nil, v.fullOrBusy()
		}
		return peer, nil
	case v.info.LocalOnly, p.set.MaxConnections == 0 && !v.over && !v.gated:
		return peer, nil
	}
	ahead, own := q.countAhead(a), v.self.Service
	if peer != nil {
		own = peer.report.Service
	}
	if service := smoothService(own, v.median); v.avoidsSlow(service) {
		if f := v.fastest(); f != nil && ahead == 0 {
			v.look.Why = WhyCheaperThere
			return f, nil
		}
		waited, place := time.Duration(0), ahead
		if a != nil && !a.waitsSince.IsZero() {
			waited = v.info.Now.Sub(a.waitsSince)
		}
		if v.gated && ahead == 0 { // only the next request in line looks, so it decides for the last
			place = max(q.line.n-1, 0)
		}
		wait, any := v.turnOf(place, service)
		switch {
		case any && wait+v.median < service && waited+v.median < service:
			v.look.Why = WhyFaster
			return nil, ErrFull
		case any:
			return peer, nil
		}
	}
	if ahead > 0 {
		v.look.Why = WhyLine
		return nil, ErrFull
	}
	return peer, nil
}

// slowTimes is how many medians a server must take before requests wait for a faster one. A few heavy requests move a server's mean
// beyond serviceBand.
const slowTimes = 3

// avoidsSlow reports whether waiting may be better than a target with that service time.
func (v *view) avoidsSlow(service time.Duration) bool {
	if v.gated {
		return v.full && service > slowTimes*v.median
	}
	return v.set.leastLoad() && service > v.median
}

func (v *view) fullOrBusy() error {
	if v.gated {
		return ErrFull
	}
	return ErrBusy
}

// countAhead returns how many clients of the line come before an attempt, which may be nil. For one in the middle of a long line it
// gives the length of the line.
func (q *queue) countAhead(a *Attempt) int {
	const exactUpTo = 256
	switch {
	case a == nil:
		return q.line.n
	case a == q.nextInLine(), a.lane != &q.line && q.isBeforeLine(a):
		return 0
	case a.lane != &q.line || q.backlog.newestFirst || q.line.n > exactUpTo:
		return q.line.n
	}
	ahead := 0
	for ; a.prev != nil; a = a.prev {
		ahead++
	}
	return ahead
}

// turnOf is how long the connection behind so many others is expected to wait for a node that is faster than the given service time; false means
// that there is none.
func (v *view) turnOf(ahead int, slow time.Duration) (time.Duration, bool) {
	rate := 0.0 // ends of connections per nanosecond
	add := func(workers float64, own time.Duration) {
		if s := smoothService(own, v.median); float64(s)*serviceBand < float64(slow) {
			rate += workers * float64(v.set.concurrency()) / float64(s)
		}
	}
	if v.here == nil || v.rank != rankSuspect {
		add(v.self.Workers, v.self.Service)
	}
	for _, list := range [][]*peerApp{v.peers.near, v.peers.far} {
		for _, p := range list {
			if s := v.state(p, false); (s == StateFree || s == StateFull) && !v.avoids(&p.failures) {
				add(v.load(p).Workers, p.report.Service)
			}
		}
	}
	if rate == 0 {
		return 0, false
	}
	return time.Duration(float64(ahead+1) / rate), true
}
