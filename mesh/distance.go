package mesh

import (
	"net"
	"time"
)

// A reader measures the round trip to a peer by echoes on its load stream.
const (
	// measureInterval is how often a node that has clients measures. A resting node does not.
	measureInterval = 2 * time.Second
	// slowMeasureInterval is the same for a peer with many readers.
	slowMeasureInterval = 10 * time.Second
	// maxEchoes is how many slow echoes in a row make a distance grow. Fewer may have met a process that was waiting for the CPU.
	maxEchoes = 4
	// maxEcho bounds a distance, and with it the time limits that follow from it.
	maxEcho = 500 * time.Millisecond
)

// distanceMeter finds the round trip of one stream.
type distanceMeter struct {
	distance  time.Duration // 0 until the first echo
	confirmed time.Duration // by the last complete measurement
	askedAt   time.Time     // zero unless an echo is due
	echoes    int           // in this measurement
	shortest  time.Duration // of these
}

// start reports whether the caller should ask for an echo.
func (m *distanceMeter) start(now time.Time) bool {
	if !m.askedAt.IsZero() {
		return false
	}
	m.askedAt = now
	return true
}

// addEcho reports whether the measurement is complete. If not, the caller starts another echo.
func (m *distanceMeter) addEcho(now time.Time) (isComplete bool) {
	if m.askedAt.IsZero() {
		return true
	}
	took := min(max(now.Sub(m.askedAt), time.Microsecond), maxEcho)
	if m.echoes == 0 || took < m.shortest {
		m.shortest = took
	}
	m.askedAt = time.Time{}
	m.echoes++
	if m.distance == 0 { // a first guess, which further echoes may lower
		m.distance = m.shortest
	}
	if m.shortest > m.confirmed+m.confirmed/4+time.Millisecond && m.echoes < maxEchoes {
		return false
	}
	m.distance, m.confirmed, m.echoes = m.shortest, m.shortest, 0
	return true
}

// scheduleMeasure returns nil for a node that rests. All links measure at the same moment, so that they share a wake-up.
func scheduleMeasure(own pace, isCrowded bool) <-chan time.Time {
	switch {
	case own != paceFull:
		return nil
	case isCrowded:
		return time.After(slowMeasureInterval) // not aligned, or all its readers would ask at once
	}
	return time.After(untilTick(measureInterval))
}

// askForEcho leaves a silent stream alone: an unacknowledged byte there means that the path is cut.
func (p *pulse) askForEcho(c net.Conn) {
	p.mu.Lock()
	isSilent := p.alive && !p.up
	p.mu.Unlock()
	if !isSilent && p.meter.start(time.Now()) {
		say(c, cmdEcho)
	}
}

func (p *pulse) handleEcho(c net.Conn, at time.Time) {
	isComplete := p.meter.addEcho(at)
	if !isComplete {
		p.askForEcho(c)
	}
	if isComplete || p.link.distance == 0 {
		p.link.distance = p.meter.distance
		p.link.tell(linkEvent{link: p.link, distance: p.meter.distance}, p.done)
	}
}

// Farthest returns the longest round trip to a peer that this node follows.
func (m *Mesh) Farthest() time.Duration { return time.Duration(m.tracker.farthest.Load()) }

func (tr *tracker) recordDistance(l *link, distance time.Duration) {
	tr.roster.entries[l.peer].distance = distance
	farthest := distance
	for name := range tr.links {
		e := tr.roster.entries[name]
		if e != nil {
			farthest = max(farthest, e.distance)
		}
	}
	tr.farthest.Store(int64(farthest))
	if tr.call.distance != nil {
		tr.call.distance(l.peer, distance)
	}
}
