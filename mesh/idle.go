package mesh

import "time"

// The mesh is idle while this node rests, no peer follows it closely, and all its load streams are alive. No traffic depends on how soon
// a failure is found then. A small cluster leaves that to its streams, and a large one to memberlist's probes, whose cost does not grow.
const (
	maxSmallCluster  = 5               // nodes
	idleLoadInterval = 2 * time.Minute // between two gossiped records in which only figures differ
	// Peers with a stream do not pass a record on, so of 20 nodes one round misses a third of the others.
	loadRepeats = 15
)

func (m *Mesh) isSmall() bool { return m.facts.alive.Load() <= maxSmallCluster }

// untilTick is the time until the clock shows a multiple of d. Timers that use it wake the process together.
func untilTick(d time.Duration) time.Duration {
	now := time.Now()
	return now.Truncate(d).Add(d).Sub(now)
}

// allLinksStream reports whether every load stream that this node has opened is alive.
func (k *keeper) allLinksStream() bool {
	for name := range k.links {
		if e := k.roster.entries[name]; e == nil || !e.streaming {
			return false
		}
	}
	return true
}

// gossipOwnLoad gossips this node's record for the peers that have no stream from it. An idle node leaves out what says nothing new.
func (k *keeper) gossipOwnLoad(now time.Time) {
	own := k.own.Load()
	idle, _ := k.mesh.idle.get()
	if own == nil {
		return
	}
	last := &k.due.last
	if !idle || last.at.IsZero() || own.tells(last.load) {
		last.repeats = loadRepeats
	}
	// All nodes repeat theirs at the same time, so that the records share packets.
	if last.repeats == 0 && now.Truncate(idleLoadInterval).Equal(last.at.Truncate(idleLoadInterval)) {
		return
	}
	*last = gossipedLoad{*own, now, max(0, last.repeats-1)}
	k.gossipLoad(originOf(k.facts.self), *own)
}

// gossipedLoad is this node's last gossiped record.
type gossipedLoad struct {
	load    Load
	at      time.Time
	repeats int // still to come
}

// GossipsChanges reports whether the cluster is small enough that each change of a peer's state arrives, also without a stream.
// An old record then means that nothing has changed.
func (m *Mesh) GossipsChanges() bool { return m.facts.alive.Load() <= loadGossipNodes }
