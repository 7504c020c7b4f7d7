package balancer

import "time"

// Local returns this node's own load for the report to the peers, each of which counts for one in what is usual here. Where connections
// have a limit, those that wait here are reported too: what
// gets free here is theirs. So are all that wait for workers which are overloaded.
func (p *Picker) Local(now time.Time) Report {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.localReport(now)
}

func (p *Picker) localReport(now time.Time) Report {
	p.ledger.age(now)
	if p.confiner.hasReserved() { // peers send nothing that could end the reservation
		p.confiner.tracker.DropExpired(now)
		p.confiner.updateReserved()
	}
	r := Report{Ready: p.ledger.able(), Hung: p.ledger.hung(), Outstanding: p.ledger.allShort(), Long: p.ledger.allLong(),
		Service: p.ledger.service.measured(now)}
	r.Streams = p.streams.report()
	p.usual += reportAlpha * (float64(r.Outstanding)/float64(max(r.Ready, 1)) - p.usual)
	_, waiting := p.countWaiting()
	r.Outstanding += waiting - p.queue.line.n
	switch {
	case p.queue.isOverloaded(&p.set, now), p.queue.line.n > 0 && p.queue.line.first.gated:
		r.Outstanding += p.queue.line.n
	case p.queue.line.n > 0:
		r.Outstanding += min(p.queue.line.n, p.ledger.room(p.set.MaxConnections))
	}
	return r
}

// Accepted is the work that this node has accepted: its open short connections, those that peers serve included, per worker of its own
// (dimensionless).
func (p *Picker) Accepted() float64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.acceptedWork()
}

func (p *Picker) acceptedWork() float64 {
	hosts := p.peers.hosts
	if hosts != nil && !hosts.isSampled { // a wider sample would find no more workers
		return 0
	}
	work := p.ledger.allShort()
	if p.ledger.young.n+p.ledger.held.n > 0 { // else no claim is short, and an idle app is spared the walk
		for _, r := range p.peers.byName {
			work += max(r.flow.own, 0)
		}
	}
	workers := len(p.ledger.order)
	if workers == 0 && hosts != nil {
		workers = hosts.list[0].Workers
	}
	return float64(work) / float64(max(workers, 1))
}
