package balancer

import "time"

// Most apps of a large cluster are idle, and a peer says so twenty times a second. Their pickers need not hear it again.

// settledBelow is the mean of connections per worker that counts as none.
const settledBelow = 1.0 / 1024

// SetReport takes in what a peer says of this app, received at now on the local clock. It reports whether the same
// report again would change nothing.
func (p *Picker) SetReport(peer string, r Report, now time.Time) (settled bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	s := p.peers.byName[peer]
	if s == nil {
		s = &peerApp{name: peer, hash: hashName(peer)}
		s.node, s.heard = p.links.of(peer)
		p.peers.byName[peer] = s
	}
	if r.Coming {
		s.coming = now
	}
	switch {
	case p.peers.set(s, r, now, p.clusterMean, p.links.facts()):
		p.notify()
	case p.queue.line.n > 0 && s.report.Outstanding+s.report.Long < s.report.Ready*max(p.set.MaxConnections, 1):
		p.queue.wakeNext()
	}
	return s.settled()
}

// LastReport is what a picker has last heard from one peer. The zero value has heard nothing: use it again after the
// picker was told to forget the peer.
type LastReport struct {
	report  Report
	settled bool
}

// Set is Picker.SetReport, but leaves the picker alone where the same report again would change nothing.
func (l *LastReport) Set(p *Picker, peer string, r Report, now time.Time) {
	if !l.settled || r != l.report {
		l.report, l.settled = r, p.SetReport(peer, r, now)
	}
}

// Heard notes that a load record of a peer has come. It reports whether the pickers may be spared repeated reports:
// a report also wakes the connections that wait for room.
func (b *Balancer) Heard(peer string, now time.Time) (spare bool) {
	b.links.mu.Lock()
	defer b.links.mu.Unlock()
	if k := b.links.peers[peer]; k != nil {
		k.recordAt = now
	}
	return b.totals.waiting.Load() == 0
}

// settled reports whether the peer is idle, and has been so for long enough that its mean says the same.
func (p *peerApp) settled() bool {
	return p.report.Outstanding == 0 && !p.report.Coming && p.mean < settledBelow
}

// ageOf is how old the last word of a peer is.
func (l *links) ageOf(p *peerApp, now time.Time) time.Duration {
	age := now.Sub(p.receivedAt)
	if !p.settled() {
		return age
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if k := l.peers[p.name]; k != nil {
		return min(age, now.Sub(k.recordAt))
	}
	return age
}
