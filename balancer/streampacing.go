package balancer

import (
	"sync"
	"sync/atomic"
	"time"

	"meshnode/balancer/streams"
)

const (
	// MaxStreamHold is the longest time for which a client's messages wait in the node.
	MaxStreamHold = 5 * time.Second
	// pacingLifetime ends the pacing of a worker that no longer reports.
	pacingLifetime = 2 * time.Second
)

// readGate gives the WebSockets of an overloaded worker their turns. It has its own lock, because event loops ask it for each read.
type readGate struct {
	isPaced atomic.Bool

	mu        sync.Mutex // guards all below, and the turnState of each stream
	until     time.Time
	credit    int
	waiting   []*Stream
	pacer     streams.Pacer
	lastReads uint64
}

type turnState struct {
	wake    func() // nil unless it is among readGate.waiting
	heldAt  time.Time
	hasTurn bool
}

// IsPaced reports whether TakeTurn must be asked before a read from the client. It needs no lock.
func (s *Stream) IsPaced() bool { return s.set.reads.isPaced.Load() }

// TakeTurn reports whether the client's next messages may go to the worker. If not, ask again when wake is called, which must not block,
// or after the returned time.
func (s *Stream) TakeTurn(now time.Time, wake func()) (mayRead bool, retryAfter time.Duration) {
	g, t := &s.set.reads, &s.turn
	g.mu.Lock()
	defer g.mu.Unlock()
	switch {
	case t.hasTurn ||
		now.After(g.until) ||
		(t.wake != nil && now.Sub(t.heldAt) >= MaxStreamHold):
		t.hasTurn, t.heldAt = false, now
		return true, 0
	case t.wake != nil:
		return false, MaxStreamHold - now.Sub(t.heldAt)
	case g.credit > 0:
		g.credit--
		return true, 0
	}
	t.wake, t.heldAt, g.waiting = wake, now, append(g.waiting, s)
	return false, MaxStreamHold
}

// pace follows a report of the worker's event loop.
func (m *streamManager) pace(w *workerState, before LoopTimes) {
	set, g, loop := &w.streams, &w.streams.reads, w.gate.loop.times
	if set.count == 0 && !g.isPaced.Load() {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	reads := set.received.Load()
	window := g.pacer.Step(streams.Turn{Active: loop.Active - before.Active, Idle: loop.Idle - before.Idle, Share: set.share,
		Reads: int(reads - g.lastReads), Held: len(g.waiting)}, set.measuredAt)
	g.lastReads, g.until = reads, set.measuredAt.Add(pacingLifetime)
	if window == 0 || !m.set.MovesStreams {
		window, g.until = len(g.waiting), time.Time{}
	}
	g.isPaced.Store(!g.until.IsZero())
	due := min(window, len(g.waiting))
	for _, s := range g.waiting[:due] {
		s.turn.wake()
		s.turn.wake, s.turn.hasTurn = nil, true
	}
	clear(g.waiting[:due])
	g.waiting, g.credit = g.waiting[due:], window-due
	m.totals.heldReads.Add(uint64(due))
}
