package streams

import (
	"math"
	"time"
)

const (
	// maxSpread is over how long the streams of a worker end, unless their logins keep the other workers busy.
	maxSpread = 15 * time.Second
	// minRate is how many streams of a worker end each second at least, so that a few do not hold up a deploy.
	minRate = 10
	// busyUtilization is the load of the remaining workers above which streams end only as fast as the deadline requires.
	busyUtilization = 0.75
)

// Drain spreads the ends of all streams of a worker over time.
type Drain struct {
	lastAt, deadline time.Time
	rate             float64 // streams a second
	credit           float64
}

// NewDrain plans to end the open streams from start on, and before deadline.
func NewDrain(open int, start, deadline time.Time) *Drain {
	available := deadline.Sub(start)
	spread := max(min(available/2, maxSpread), time.Millisecond)
	// Clients need the last tenth to notice the end.
	return &Drain{lastAt: start, deadline: deadline.Add(-available / 10), rate: max(float64(open)/spread.Seconds(), minRate), credit: 1}
}

// CountDue returns how many of the open streams end now. utilization is the mean of the workers that get their clients.
func (d *Drain) CountDue(open int, utilization float64, now time.Time) int {
	if now.Before(d.lastAt) {
		return 0
	}
	if !now.Before(d.deadline) {
		return open
	}
	rate := float64(open) / d.deadline.Sub(d.lastAt).Seconds()
	if utilization <= busyUtilization {
		rate = max(rate, d.rate)
	}
	d.credit, d.lastAt = d.credit+rate*now.Sub(d.lastAt).Seconds(), now
	due := math.Floor(d.credit)
	d.credit -= due
	return min(int(due), open)
}

// IsEnding reports whether the deadline is so near that streams which might still finish by themselves must end too.
func (d *Drain) IsEnding(now time.Time) bool { return !now.Before(d.deadline) }

// TimeLeft returns how long the streams may still take to end.
func (d *Drain) TimeLeft(now time.Time) time.Duration { return d.deadline.Sub(now) }
