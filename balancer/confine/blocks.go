package confine

import "time"

const (
	// blockedTime is how long an event loop must be silent for an incident.
	blockedTime = time.Second
	// pauseTime is how long it may stay so, and the incident is taken back when it runs again.
	pauseTime = 5 * time.Second
)

// checkBlocked waits for a second check, because a stalled node has yet to read the worker's reports.
func (t *Tracker) checkBlocked(w *worker, now time.Time) {
	t.escalateBlock(w, now)
	if w.newest == nil || t.measureSilence(w, now) < blockedTime {
		return
	}
	w.silentFor++
	if w.silentFor != 2 {
		return
	}
	var present []*Request
	for r := range w.listOpen {
		if r.isExpectedToBlock(now) {
			w.silentFor = 1 // look again
			return
		}
		if r.startedAt.Sub(w.lastSign) < heavyTime { // later ones have found the loop blocked
			r.hasBlocked, present = true, append(present, r)
		}
	}
	t.blameRequests(present, incident{harm: Blocks, worker: w}, now)
}

// isExpectedToBlock is true for a route that always computes so long, and then responds. Only a flood of those is harm.
func (r *Request) isExpectedToBlock(now time.Time) bool {
	return r.route.heavyShare > 0.5 && now.Sub(r.startedAt) < 2*r.route.cost
}

// escalateBlock draws the conclusions from an event loop that stays blocked.
func (t *Tracker) escalateBlock(w *worker, now time.Time) {
	if w.accused != nil && now.Sub(w.blamedAt) >= blockedTime {
		if w.accused.Strikes >= 2 {
			t.convict(w.accused, Blocks, now)
		}
		w.accused = nil
	}
	if now.Sub(w.blamedAt) > pauseTime-blockedTime {
		for _, rec := range w.blamed {
			rec.HasLasted = rec.Strikes > 0
			t.publish(rec, rec.Term, now)
		}
		w.blamed = nil
	}
}

// pardonPause takes back the strikes for a blocked event loop that runs again. Its request was heavy, and not endless.
func (t *Tracker) pardonPause(w *worker, now time.Time) {
	for _, rec := range w.blamed {
		if rec.Strikes == 0 || now.Sub(w.blamedAt) > pauseTime-blockedTime {
			continue
		}
		rec.Strikes, rec.struckAt = rec.Strikes-1, now
		if rec.Harm.IsFatal() && rec.Strikes < 2 {
			rec.Confined, rec.Term = false, watchTerm
		}
		t.publish(rec, rec.Term, now)
	}
	w.blamed, w.accused = nil, nil
}
