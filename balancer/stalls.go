package balancer

import "time"

const (
	// stallGap is the silence between two load records that means that the peer, the link or this node stood still. The end of a rest can
	// look the same, but is forgotten by the time that its first client is due.
	stallGap = 2 * time.Second
	// stallTimeout is how long new clients wait for a silent peer. Open connections wait as long.
	stallTimeout = 10 * time.Second
)

// noteHeard records a load record that came over a working link.
func (k *link) noteHeard(now time.Time) {
	if !k.heardAt.IsZero() && now.Sub(k.heardAt) > stallGap {
		k.stalledAt = now
	}
	k.heardAt = now
}

// isStalled reports whether the way to a peer stands still, or did so a moment ago.
func (l *links) isStalled(peer string, now time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	k := l.peers[peer]
	if k == nil || now.Sub(k.heardAt) >= stallTimeout {
		return false
	}
	return now.Sub(k.heardAt) > stallGap || now.Sub(k.stalledAt) < ReadyTimeout
}

// waitsOutStall reports whether a client waits beyond its deadline, because a stall has kept it from a peer with ready workers. The stall
// may have been this node's own, which neither gossip nor the peer's kernel shows.
func (p *Picker) waitsOutStall(a *Attempt, info *PickInfo) bool {
	now := info.Now
	if now.Before(a.Deadline) || now.Sub(a.ArrivedAt) >= ReadyTimeout+stallTimeout {
		return false
	}
	if a.Forwarded || a.hasQueueTimeout() || info.LocalOnly {
		return false
	}
	for name, peer := range p.peers.byName {
		if peer.report.Ready > 0 && p.links.isStalled(name, now) {
			return true
		}
	}
	return false
}
