package mesh

import (
	"sync"
	"sync/atomic"
	"time"
)

// One-byte commands that the reader of a load stream (a peer's feed of load records) sends back. The sender obeys the last command it
// understands and ignores all other bytes.
const (
	cmdProbe = 0 // no-op that tests whether data arrives
	cmdFull  = 1 // send every record; the default on a new stream
	cmdSlow  = 2 // send state changes at once, but load figures only occasionally

	cmdDeltas = 3 // the reader understands deltas; this holds for the rest of the stream
	cmdRare   = 4 // like cmdSlow, and the reader leaves failure detection to gossip
	cmdEcho   = 5 // send frameEcho at once
)

// pace is how often a reader wants records in which only the load figures changed.
type pace uint8

const (
	paceFull pace = iota
	paceSlow
	paceRare
)

// commandBytes returns the commands that request p.
func (p pace) commandBytes() []byte {
	return [...][]byte{paceFull: {cmdFull}, paceSlow: {cmdSlow}, paceRare: {cmdSlow, cmdRare}}[p]
}

// recordTimeout is how long a stream may be silent before it counts as dead: 3 send intervals at full pace, else 2.5 intervals (beats).
func (p pace) recordTimeout() time.Duration {
	return [...]time.Duration{paceFull: linkDead, paceSlow: restBeat * 5 / 2, paceRare: rareBeat * 5 / 2}[p]
}

// paceState controls how closely this node tracks its peers.
type paceState struct {
	pace   watchable[pace]
	idle   watchable[bool] // no traffic needs fast failure detection; see idle.go
	noApps watchable[bool] // see SetHasApps

	alertUntil atomic.Pointer[time.Time] // nil until StayAlert is called
}

type watchable[T comparable] struct {
	mu      sync.Mutex
	value   T
	changed chan struct{} // closed at the next change; nil without waiters
}

// get returns the value, and a channel that is closed when it changes.
func (w *watchable[T]) get() (value T, changed <-chan struct{}) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.changed == nil {
		w.changed = make(chan struct{})
	}
	return w.value, w.changed
}

func (w *watchable[T]) set(value T) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if value == w.value {
		return
	}
	w.value = value
	if w.changed != nil {
		close(w.changed)
		w.changed = nil
	}
}

// SetResting sets whether this node is resting: it has no connections to balance and can tolerate stale load records. Peers then send
// figures twice a second and state changes at once, which keeps an idle cluster quiet. A silent peer is noticed after about a second. When
// resting ends, all peers are asked for a record immediately.
//
// In a large cluster a resting node requests even fewer records, unless StayAlert is in effect.
func (m *Mesh) SetResting(resting bool) {
	switch {
	case !resting:
		m.StayAlert()
		m.pace.set(paceFull)
	case m.isSmall() || m.isAlert():
		m.pace.set(paceSlow)
	default:
		m.pace.set(paceRare)
	}
}

// alertTime matches how long idle request streams to peers stay open, so that a partition is noticed before a dead stream is reused.
const alertTime = 30 * time.Second

// StayAlert makes the node detect partitions and failures within seconds for the next 30 s, even while resting.
func (m *Mesh) StayAlert() { m.alertUntil.Store(new(time.Now().Add(alertTime))) }

func (m *Mesh) isAlert() bool {
	until := m.alertUntil.Load()
	return until != nil && time.Now().Before(*until)
}

// HasActiveReader reports whether any peer has a stream at paceFull, and so wants every load record of this node.
func (m *Mesh) HasActiveReader() bool {
	on, _ := m.report.beats[paceFull].used.get()
	return on
}
