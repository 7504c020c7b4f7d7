package streams

import "time"

const (
	// A worker is overloaded if its event loop is busier than overloadedAbove for confirmTime, and streams take minShare of its time.
	overloadedAbove = 0.9
	minShare        = 0.3
	confirmTime     = time.Second
	// A round brings a worker down to the mean of all workers, but no lower than restingLevel. There is room if that mean is at most
	// maxMean.
	restingLevel = 0.75
	maxMean      = 0.85
	// movePace is the part of a worker's messages that moves each second.
	movePace = 0.08
	// restTime follows a round. The worker has a backlog to work off, and looks overloaded until then.
	restTime = 15 * time.Second
)

// Load is what a Mover knows of its worker. All figures are shares of an event loop's time.
type Load struct {
	Utilization float64
	Share       float64 // of the worker's streams
	Mean        float64 // utilization of all workers that could take them, and of this one
}

// IsUneven reports whether moving streams would help.
func (l Load) IsUneven() bool {
	return l.Utilization >= overloadedAbove && l.Share >= minShare && l.Mean <= maxMean
}

// Mover decides how many streams leave one worker. The zero value is ready for use.
type Mover struct {
	unevenSince time.Time
	restUntil   time.Time
	lastAt      time.Time
	left        float64 // of this round
}

// Step returns the part of the worker's stream messages that should move now, and the part that the whole round has still to move,
// this step included. A stream that is larger than that would only overload another worker.
func (m *Mover) Step(l Load, now time.Time) (part, left float64) {
	if m.left == 0 && !m.startRound(l, now) {
		return 0, 0
	}
	if l.Mean > overloadedAbove || l.Utilization <= restingLevel || l.Share < minShare { // the others are full too, or the load has passed
		m.left = 0
	}
	left = m.left
	part = min(movePace*now.Sub(m.lastAt).Seconds(), left)
	m.left, m.lastAt, m.restUntil = left-part, now, now.Add(restTime)
	return part, left
}

func (m *Mover) startRound(l Load, now time.Time) bool {
	switch {
	case !l.IsUneven():
		m.unevenSince = time.Time{}
		return false
	case m.unevenSince.IsZero():
		m.unevenSince = now
	}
	if now.Sub(m.unevenSince) < confirmTime || now.Before(m.restUntil) {
		return false
	}
	m.left, m.lastAt, m.unevenSince = (l.Utilization-max(l.Mean, restingLevel))/l.Share, now, time.Time{}
	return true
}
