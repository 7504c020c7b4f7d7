package streams

import "time"

const (
	// Pacing begins when an event loop has worked for slowTurn between two reports, mostly on at least minReads messages.
	slowTurn      = 225 * time.Millisecond
	minPacedShare = 0.6
	minReads      = 8
	// targetTurn is the work that a paced loop gets at a time. A request waits for one or two of them.
	targetTurn = 150 * time.Millisecond
	// calmTurns is after how many short turns in a row, with nothing held, pacing ends.
	calmTurns = 10
	// After maxMisses turns that pacing has not helped, it is given up for failedRest.
	maxMisses  = 5
	failedRest = time.Minute
)

// Turn is the time between two reports of an event loop.
type Turn struct {
	Active, Idle time.Duration
	Share        float64 // of the loop's time that its streams take
	Reads        int     // from clients, that were passed to the worker
	Held         int     // streams that wait now
}

// Pacer keeps the backlog of an overloaded worker's WebSockets in the node, so that requests can pass it. The zero value is ready for use.
type Pacer struct {
	window    float64 // 0 while nothing is paced
	misses    float64
	calm      int
	restUntil time.Time
}

// Step returns how many reads from clients the worker gets until its next report, or 0 for any number.
func (p *Pacer) Step(t Turn, now time.Time) int {
	switch {
	case p.window > 0:
		p.adjustWindow(t, now)
	case t.Active >= slowTurn &&
		t.Share >= minPacedShare &&
		t.Reads >= minReads &&
		!now.Before(p.restUntil):
		*p = Pacer{window: max(float64(t.Reads)*float64(targetTurn)/float64(t.Active), 1)}
	}
	return int(p.window)
}

func (p *Pacer) adjustWindow(t Turn, now time.Time) {
	const forgiven, leastGrowth = 0.5, 1.02 // for each good turn
	fit := min(max(float64(targetTurn)/float64(max(t.Active, 1)), 0.5), 8)
	switch {
	case t.Active >= slowTurn:
		p.window, p.calm = max(p.window*fit, 1), 0
	case t.Held > 0:
		p.window, p.calm = p.window*max((1+fit)/2, leastGrowth), 0
	default:
		p.calm++
	}
	// Either the messages are not what makes the turns long, or holding them leaves the worker without work.
	if t.Active >= slowTurn || (t.Held > 0 && t.Idle > t.Active/4) {
		p.misses++
	} else if t.Active <= targetTurn+targetTurn/8 {
		p.misses = max(p.misses-forgiven, 0)
	}
	switch {
	case p.misses >= maxMisses:
		*p = Pacer{restUntil: now.Add(failedRest)}
	case p.calm >= calmTurns:
		*p = Pacer{}
	}
}
