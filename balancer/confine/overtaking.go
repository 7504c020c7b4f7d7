package confine

import (
	"maps"
	"time"
)

// answer is what a worker has last shown about one route.
type answer struct {
	startedAt  time.Time // of the newest request that it has answered
	lastOnTime time.Time // the same, within the usual time
	isNew      bool      // since the last check
}

func (w *worker) noteAnswer(r *Request, isOnTime bool) {
	a := w.answers[r.route]
	if a == nil {
		a = &answer{}
		w.answers[r.route] = a
	}
	if r.startedAt.After(a.startedAt) {
		a.startedAt, a.isNew = r.startedAt, true
	}
	if isOnTime && r.startedAt.After(a.lastOnTime) {
		a.lastOnTime = r.startedAt
	}
}

// wasOnTimeSince reports whether the worker has answered a later request of the same route in the usual time.
func (w *worker) wasOnTimeSince(r *Request) bool {
	answer := w.answers[r.route]
	return answer != nil && answer.lastOnTime.After(r.startedAt)
}

// peak is the highest number since a moment.
type peak struct {
	n  int
	at time.Time
}

// findBearable returns how many requests of another route on a worker are known to leave this one unharmed.
func (r *route) findBearable(other *route, now time.Time) int {
	p := r.bearable[other]
	if now.Sub(p.at) > longMemory {
		return 1
	}
	return p.n
}

// measureOvertaking finds how many older requests the latest responses have left behind. A request that waits for a pool of N connections
// can overtake at most N-1 of those that hold one, however late it is. So that many are known to be harmless.
func (t *Tracker) measureOvertaking(w *worker, now time.Time) {
	for answered, answer := range w.answers {
		if !answer.isNew {
			continue
		}
		answer.isNew = false
		for other, n := range w.countAhead(answer.startedAt) {
			if n >= answered.findBearable(other, now) {
				answered.bearable[other] = peak{n, now}
			}
		}
		maps.DeleteFunc(answered.bearable, func(_ *route, p peak) bool { return now.Sub(p.at) > longMemory })
	}
	maps.DeleteFunc(w.answers, func(_ *route, a *answer) bool { return now.Sub(a.startedAt) > longMemory })
}

// countAhead returns how many open requests of each route have begun before a moment.
func (w *worker) countAhead(moment time.Time) map[*route]int {
	counts := make(map[*route]int)
	for r := range w.listOpen {
		if r.startedAt.Before(moment) && !r.IsPoll {
			counts[r.route]++
		}
	}
	return counts
}
