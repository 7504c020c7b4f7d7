package mesh

import "sync"

// What a reader says on a load stream, a byte each. Whoever pushes takes the last one that it knows, and throws all else away, as releases before these did.
const (
	sayAlive = 0 // nothing: to see whether it arrives
	sayEach  = 1 // each record is wanted as it is made; so it is on a new stream
	sayRest  = 2 // one now and then is enough, and what changes more than figures

	sayDeltas = 3 // the reader understands deltas; this holds for the rest of the stream
)

// attention is how closely this node follows its peers.
type attention struct {
	rests signal
	idle  signal // see idle.go
}

// signal is a flag whose changes can be waited for.
type signal struct {
	mu      sync.Mutex
	on      bool
	changed chan struct{} // closed at the next change; nil while nobody waits
}

// get returns the flag, and a channel that is closed when it changes.
func (s *signal) get() (on bool, changed <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.changed == nil {
		s.changed = make(chan struct{})
	}
	return s.on, s.changed
}

func (s *signal) set(on bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if on == s.on {
		return
	}
	s.on = on
	if s.changed != nil {
		close(s.changed)
		s.changed = nil
	}
}

// Rest says whether this node can do with old records of its peers: it has nothing to place. Then they send one twice a second, and what changes more than
// figures at once: the servers of an idle cluster would otherwise do little else than tell each other that they are idle. A peer that falls silent is noticed
// after a second then. When the rest ends all peers are asked for a record at once.
func (m *Mesh) Rest(rests bool) { m.rests.set(rests) }

// Followed reports whether a peer wants each record of this node as it is made.
func (m *Mesh) Followed() bool {
	on, _ := m.report.each.used.get()
	return on
}
