package balancer

import "time"

// Peers report their load twenty times a second, and most apps of a large cluster are idle. Repeats of an idle report are skipped.

// idleThreshold is the mean number of connections per worker below which an app counts as idle.
const idleThreshold = 1.0 / 1024

// SetReport records a peer's load report, received at now on the local clock. settled means that a repeat would change nothing. It wakes
// the waiting clients if the peer started or stopped serving, or one if its short (Outstanding) and Long connections leave room.
func (p *Picker) SetReport(peer string, r Report, now time.Time) (settled bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	state := p.peers.byName[peer]
	if state == nil {
		state = &peerApp{name: peer, hash: hashName(peer)}
		state.linkFacts = p.links.of(peer)
		p.peers.byName[peer] = state
	}
	if r.Coming {
		state.coming = now
	}
	switch {
	case p.peers.set(state, r, now, p.clusterMean, p.links.facts()):
		p.wakeWaitersLocked()
	case p.queue.line.n+len(p.queues.all) > 0 &&
		state.report.Outstanding+state.report.Long < state.report.Ready*max(p.set.MaxConnections, 1):
		p.wakeNext()
	}
	return state.isSettled()
}

// PeerReportCache holds the last report that a picker got from one peer. Reset it to the zero value after Picker.Forget.
type PeerReportCache struct {
	report  Report
	settled bool
}

// Set calls Picker.SetReport unless r is a repeat that would change nothing.
func (c *PeerReportCache) Set(p *Picker, peer string, r Report, now time.Time) {
	if !c.settled || r != c.report {
		c.report, c.settled = r, p.SetReport(peer, r, now)
	}
}

// MarkPeerSeen records the arrival of a peer's load record. It reports whether repeated reports may be skipped. They may not while
// connections are queued, because reports also wake them.
func (b *Balancer) MarkPeerSeen(peer string, now time.Time) (canSkip bool) {
	b.links.mu.Lock()
	defer b.links.mu.Unlock()
	if link := b.links.peers[peer]; link != nil {
		link.recordAt = now
		if link.up {
			link.noteHeard(now)
		}
	}
	return b.totals.waiting.Load() == 0
}

// isSettled reports whether the peer has no starting worker (Coming) and has been idle long enough for its mean load to decay.
func (p *peerApp) isSettled() bool {
	return p.report.Outstanding == 0 && !p.report.Coming && p.mean < idleThreshold
}

// reportAge returns the time since the peer's last report, including skipped repeats.
func (l *links) reportAge(p *peerApp, now time.Time) time.Duration {
	if p.isStandIn {
		return 0
	}
	age := now.Sub(p.receivedAt)
	if !p.isSettled() {
		return age
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if link := l.peers[p.name]; link != nil {
		return min(age, now.Sub(link.recordAt))
	}
	return age
}
