package balancer

import "time"

// enforceOrder decides whether a client takes the chosen target (peer, or this node if nil) or waits, either behind queued clients or for a
// faster server. A slow server pays off only if the queue is so long that waiting would take longer (Lin and Kumar, "Optimal Control of a
// Queueing System with Two Heterogeneous Servers", IEEE TAC 1984).
// q.line queues local clients and q.forwarded the clients of peers. v is the state of this pick: gated means that requests queue while
// workers are busy, over that local workers are overloaded, and look.Why records the reason for the decision.
func (p *Picker) enforceOrder(v *view, peer *peerApp) (*peerApp, error) {
	q, a, here := p.findQueue(v.key), v.info.attempt, v.here
	if peer != nil {
		here = nil
	}
	switch {
	case v.gated && p.isOutranked(v.key, here):
		v.look.Why = WhyLine
		return nil, ErrFull
	case a != nil && a.Forwarded:
		if (v.gated && !q.isBeforeLine(a)) ||
			(q.forwarded.n > 0 && q.forwarded.first != a && q.forwarded.first.gated == v.gated) {
			v.look.Why = WhyLine
			return nil, v.waitError()
		}
		return peer, nil
	case v.info.LocalOnly, p.set.MaxConnections == 0 && !v.over && !v.gated:
		return peer, nil
	}
	if peer != nil &&
		peer.isDistant() &&
		v.full &&
		v.set.leastLoad() {
		return v.weighDistance(q, peer)
	}
	ahead, serviceTime := q.countAhead(a), v.self.Service
	if peer != nil {
		serviceTime = peer.report.Service
	}
	if service := smoothService(serviceTime, v.median); v.isTooSlow(service) {
		if f := v.fastest(); f != nil && ahead == 0 {
			v.look.Why = WhyCheaperThere
			return f, nil
		}
		waited, position := time.Duration(0), ahead
		if a != nil && !a.waitStart.IsZero() {
			waited = v.info.Now.Sub(a.waitStart)
		}
		if v.gated && ahead == 0 { // only the head of the queue polls, so it decides on behalf of the tail
			position = max(q.line.n-1, 0)
		}
		wait, hasFaster := v.estimateWait(position, service)
		switch {
		case hasFaster && wait+v.median < service && waited+v.median < service:
			v.look.Why = WhyFaster
			return nil, ErrFull
		case hasFaster:
			return peer, nil
		}
	}
	if ahead > 0 {
		v.look.Why = WhyLine
		return nil, ErrFull
	}
	return peer, nil
}

// slowFactor times the median service time marks a server as slow. It exceeds the noise margin, serviceBand, as heavy requests skew a mean.
const slowFactor = 3

// isTooSlow reports whether waiting may beat using a target with this service time. v.full means that a full target was passed over.
func (v *view) isTooSlow(service time.Duration) bool {
	if v.gated {
		return v.full && service > slowFactor*v.median
	}
	return v.set.leastLoad() && service > v.median
}

func (v *view) waitError() error {
	if v.gated {
		return ErrFull
	}
	return ErrBusy
}

// countAhead returns the number of clients queued ahead of a, which may be nil. In a long queue it settles for the queue length.
func (q *queue) countAhead(a *Attempt) int {
	const exactUpTo = 256
	switch {
	case a == nil:
		return q.line.n
	case a == q.nextInLine(), a.lane != &q.line && q.isBeforeLine(a):
		return 0
	case a.lane != &q.line || q.policy.backlog.newestFirst || q.line.n > exactUpTo:
		return q.line.n
	}
	ahead := 0
	for ; a.prev != nil; a = a.prev {
		ahead++
	}
	return ahead
}

// estimateWait estimates the wait at queue position ahead for a node that is clearly faster than slow. It returns false if none is.
func (v *view) estimateWait(ahead int, slow time.Duration) (time.Duration, bool) {
	rate := 0.0 // completed connections per nanosecond
	add := func(workers float64, serviceTime time.Duration) {
		if s := smoothService(serviceTime, v.median); float64(s)*serviceBand < float64(slow) {
			rate += workers * float64(v.set.concurrency()) / float64(s)
		}
	}
	// Count this node unless its best worker (v.here) keeps failing, then the peers in this zone and in others.
	if v.here == nil || v.rank != rankSuspect {
		add(v.self.Workers, v.self.Service)
	}
	for _, list := range [][]*peerApp{v.peers.near, v.peers.far} {
		for _, p := range list {
			if s := v.state(p, false); (s == StateFree || s == StateFull) && v.rankOf(p) < rankSuspect {
				add(v.load(p).Workers, p.report.Service)
			}
		}
	}
	if rate == 0 {
		return 0, false
	}
	return time.Duration(float64(ahead+1) / rate), true
}
