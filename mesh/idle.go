package mesh

import "time"

// The mesh is idle while this node has no connections to balance, no peer wants all its load records, and its load streams are alive. It
// then gossips its load rarely. In a large cluster its streams slow down too, and memberlist's probes detect failures.
const (
	maxSmallCluster  = 5               // nodes
	idleLoadInterval = 2 * time.Minute // between gossiped records that differ only in load figures
	// loadRepeats is how often a change is gossiped. Peers with a stream do not relay it, so one round misses a third of 20 nodes.
	loadRepeats = 15
)

func (m *Mesh) isSmall() bool { return m.facts.alive.Load() <= maxSmallCluster }

// untilTick returns the time until the next wall-clock multiple of d, so that timers share one process wakeup.
func untilTick(d time.Duration) time.Duration {
	now := time.Now()
	return now.Truncate(d).Add(d).Sub(now)
}

// allStreamsAlive reports whether load records arrive on every link. It runs on the tracker, the goroutine that owns the member roster.
func (tr *tracker) allStreamsAlive() bool {
	for name := range tr.links {
		if e := tr.roster.entries[name]; e == nil || !e.streaming {
			return false
		}
	}
	return true
}

// gossipOwnLoad gossips this node's load record for peers that have no stream from it. While idle, it sends one record per
// idleLoadInterval, or loadRepeats records if more than the load figures changed (own.tells).
func (tr *tracker) gossipOwnLoad(now time.Time) {
	own := tr.own.Load()
	idle, _ := tr.mesh.idle.get()
	if own == nil {
		return
	}
	last := &tr.due.last
	if !idle || last.at.IsZero() || own.tells(last.load) {
		last.repeats = loadRepeats
	}
	// All nodes resend at the same wall-clock time, so that their records share packets.
	if last.repeats == 0 && now.Truncate(idleLoadInterval).Equal(last.at.Truncate(idleLoadInterval)) {
		return
	}
	*last = gossipedLoad{*own, now, max(0, last.repeats-1)}
	tr.gossipLoad(originOf(tr.facts.self), *own)
}

type gossipedLoad struct {
	load    Load
	at      time.Time
	repeats int // remaining
}

// GossipsChanges reports whether the cluster is small enough for gossip to deliver every state change of a peer, even without a stream. An
// old record then means that nothing has changed.
func (m *Mesh) GossipsChanges() bool { return m.facts.alive.Load() <= loadGossipNodes }
