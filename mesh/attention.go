package mesh

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

// What a reader says on a load stream, a byte each. Whoever pushes takes the last one that it knows, and throws all else away, as releases before these did.
const (
	sayAlive = 0 // nothing: to see whether it arrives
	sayEach  = 1 // each record is wanted as it is made; so it is on a new stream
	sayRest  = 2 // one now and then is enough, and what changes more than figures

	sayDeltas = 3 // the reader understands deltas; this holds for the rest of the stream
	sayRarely = 4 // as sayRest, and the reader leaves it to gossip to find a failure
)

// pace is how often a reader wants a record that has only new figures.
type pace uint8

const (
	paceEach pace = iota
	paceRest
	paceRare
)

// words asks a peer for the pace. An older release does not know sayRarely, and keeps the word before it.
func (p pace) words() []byte {
	return [...][]byte{paceEach: {sayEach}, paceRest: {sayRest}, paceRare: {sayRest, sayRarely}}[p]
}

// silenceLimit is after how long without a record the stream counts as dead.
func (p pace) silenceLimit() time.Duration {
	return [...]time.Duration{paceEach: linkDead, paceRest: restBeat * 5 / 2, paceRare: rareBeat * 5 / 2}[p]
}

// attention is how closely this node follows its peers.
type attention struct {
	pace   signal[pace]
	idle   signal[bool] // see idle.go
	noApps signal[bool] // see SetHasApps

	alertUntil atomic.Pointer[time.Time] // see StayAlert; nil = it was never called
	endPauses  context.CancelFunc        // for good: a node that leaves waits for gossip
}

// signal is a value whose changes can be waited for.
type signal[T comparable] struct {
	mu      sync.Mutex
	value   T
	changed chan struct{} // closed at the next change; nil while nobody waits
}

// get returns the value, and a channel that is closed when it changes.
func (s *signal[T]) get() (value T, changed <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.changed == nil {
		s.changed = make(chan struct{})
	}
	return s.value, s.changed
}

func (s *signal[T]) set(value T) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if value == s.value {
		return
	}
	s.value = value
	if s.changed != nil {
		close(s.changed)
		s.changed = nil
	}
}

// Rest says whether this node can do with old records of its peers: it has nothing to place. Then they send one twice a second, and what changes more than
// figures at once: the servers of an idle cluster would otherwise do little else than tell each other that they are idle. A peer that falls silent is noticed
// after a second then. When the rest ends all peers are asked for a record at once.
//
// In a large cluster a node asks for still fewer records, unless it is alert.
func (m *Mesh) Rest(rests bool) {
	switch {
	case !rests:
		m.StayAlert()
		m.pace.set(paceEach)
	case m.isSmall() || m.isAlert():
		m.pace.set(paceRest)
	default:
		m.pace.set(paceRare)
	}
}

// alertTime is as long as unused streams to peers are kept: a cut must close them before a request is written to one.
const alertTime = 30 * time.Second

// StayAlert says that something depends on a cut or a failure being noticed within seconds, though the node may rest. That holds for 30 s.
func (m *Mesh) StayAlert() { m.alertUntil.Store(new(time.Now().Add(alertTime))) }

func (m *Mesh) isAlert() bool {
	until := m.alertUntil.Load()
	return until != nil && time.Now().Before(*until)
}

// Followed reports whether a peer wants each record of this node as it is made.
func (m *Mesh) Followed() bool {
	on, _ := m.report.beats[paceEach].used.get()
	return on
}
