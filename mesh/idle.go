package mesh

import (
	"context"
	"time"

	"github.com/hashicorp/memberlist"
)

// The mesh is idle while this node rests, no peer follows it closely, and all its load streams are alive. No traffic depends on
// memberlist's probes then, and the streams notice a failure first.
const (
	maxFullyLinked   = apertureSize + 1 // nodes, of which each has a stream from all others
	idleProbePause   = 5 * time.Second
	idleLoadInterval = 30 * time.Second // between two gossiped records in which only figures differ
	// Peers with a stream do not pass a record on, so of 20 nodes one round misses a third of the others.
	loadRepeats = 15
)

// untilTick is the time until the clock shows a multiple of d. Timers that use it wake the process together.
func untilTick(d time.Duration) time.Duration {
	now := time.Now()
	return now.Truncate(d).Add(d).Sub(now)
}

// probePauser slows memberlist's probes, whose interval is fixed at its start. It reports a successful probe in the goroutine that
// probes, without a lock, so the next probe waits for the callback.
type probePauser struct {
	ctx    context.Context
	idle   *signal
	facts  *facts
	paused func(time.Duration) // may be nil
}

var _ memberlist.PingDelegate = probePauser{}

// AckPayload implements memberlist.PingDelegate.
func (probePauser) AckPayload() []byte { return nil }

// NotifyPingComplete implements memberlist.PingDelegate.
func (p probePauser) NotifyPingComplete(*memberlist.Node, time.Duration, []byte) {
	idle, changed := p.idle.get()
	// In a larger cluster most nodes have no stream to a failed one, and its suspicion needs their probes.
	if !idle || p.facts.alive.Load() > maxFullyLinked {
		return
	}
	begun := time.Now()
	select {
	case <-changed:
	case <-time.After(untilTick(idleProbePause)):
	case <-p.ctx.Done():
	}
	if p.paused != nil {
		p.paused(time.Since(begun))
	}
}

// allLinksStream reports whether every load stream that this node wants is alive.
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
	if last.repeats == 0 && now.Sub(last.at) < idleLoadInterval {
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
