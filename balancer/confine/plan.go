package confine

import (
	"cmp"
	"slices"
	"time"
)

const (
	// reserveTime is how long other requests avoid a slot after a confined request has asked for it. It covers a restart.
	reserveTime = 2 * time.Second
	// drainTime is how long a fatal request waits for another request to leave its worker.
	drainTime = time.Second
	// The only worker gets no fatal request for so long after an incident.
	crashPause, blockPause = 10 * time.Second, time.Minute
)

// Server is a server that can be reached.
type Server struct {
	Name  string
	Ready int // workers that serve all requests at this moment
	Slots int // as configured; they count while the server sends this one no reports
	Share int // set by Plan: how many of its workers take the confined requests
}

// AddSlot records that a slot has a ready worker. A slot is the name that a worker shares with its successors.
func (t *Tracker) AddSlot(name string) {
	t.readyAt[name] = time.Time{}
	i, isKnown := slices.BinarySearch(t.slots, name)
	if !isKnown {
		t.slots = slices.Insert(t.slots, i, name)
	}
}

// SetSlots replaces the slots of this server, without those that have been down for longer than a blocked worker's replacement takes.
func (t *Tracker) SetSlots(names []string, now time.Time) {
	const maxDownTime = 25 * time.Second
	t.slots = t.slots[:0]
	for name, at := range t.readyAt {
		t.readyAt[name] = cmp.Or(at, now)
		if slices.Contains(names, name) && now.Sub(t.readyAt[name]) < maxDownTime {
			t.slots = append(t.slots, name)
		} else {
			delete(t.readyAt, name)
		}
	}
	slices.Sort(t.slots)
}

// Plan gives fatal requests a third of the workers, and returns the number of all. It counts slots, and not the workers that run, or the
// requests would move on to new victims after each crash. A server without known slots gets no share, because it cannot keep others away.
func (t *Tracker) Plan(servers []Server) (total int) {
	slices.SortFunc(servers, func(a, b Server) int { return cmp.Compare(b.Name, a.Name) })
	for i, s := range servers {
		report, hasReported := t.servers[s.Name]
		switch {
		case s.Name == t.self:
			report.slots = len(t.slots)
		case !hasReported:
			report.slots = s.Slots
		}
		servers[i].Share, total = report.slots, total+cmp.Or(report.slots, s.Ready)
	}
	left := total / 3
	unassigned := left
	for _, s := range servers {
		if unassigned <= 0 { // workers that were lost before the verdict count against the third
			left -= max(s.Share-s.Ready, 0)
		}
		unassigned -= s.Share
	}
	left = max(left, 1)
	for i := range servers {
		servers[i].Share = min(servers[i].Share, left)
		left -= servers[i].Share
	}
	return total
}

// ListSlots returns the slots of this server that make up a share. They are the last, because the first worker often has further jobs.
func (t *Tracker) ListSlots(share int) []string { return t.slots[max(len(t.slots)-share, 0):] }

// Reserve keeps other requests away from a slot for a while.
func (t *Tracker) Reserve(slot string, now time.Time) { t.keptFor[slot] = now.Add(reserveTime) }

// IsReserved reports whether other requests should avoid a worker.
func (t *Tracker) IsReserved(slot, workerID string) bool {
	_, isKept := t.keptFor[slot]
	w := t.workers[workerID]
	return isKept || (w != nil && slices.ContainsFunc(w.confined, func(r *Request) bool { return r.verdict.Harm.IsFatal() }))
}

// IsPaused reports whether a fatal request must be refused. It would cost the app its only worker again, or have a release refused for
// a fault that is not new.
func (t *Tracker) IsPaused(r *Request, workers int, now time.Time) bool {
	const settleTime = 2 * time.Second // in which the leader completes the deploy
	rec, pause := r.verdict, crashPause
	if rec.awaitsRollout && !t.settings.IsReplacing {
		rec.awaitsRollout, rec.resumesAt = false, now.Add(settleTime)
	}
	if rec.awaitsRollout || workers > 1 {
		return rec.awaitsRollout
	}
	if rec.Harm == Blocks {
		pause = blockPause
	}
	return !rec.IsFormer &&
		now.Sub(rec.changedAt) < pause &&
		t.routes.quick >= minSamples &&
		!rec.worksMostly()
}

// HasRoom reports whether a worker may take another confined request.
func (t *Tracker) HasRoom(r *Request, workerID string, now time.Time) bool {
	w, rec := t.findWorker(workerID), r.verdict
	if rec.Harm.IsFatal() {
		return !now.Before(rec.resumesAt)
	}
	taken := w.countConfined(now)
	if taken < rec.Limit || (rec.load.fits && taken <= rec.Experiment.SafeLimit) {
		return true
	}
	// Requests that have had twice their time to compute are waiting for something else, and the event loop would idle.
	return rec.Harm == Occupies &&
		w.hasPulse &&
		len(w.confined) > 0 &&
		now.Sub(w.confined[len(w.confined)-1].startedAt) > 2*r.route.cost
}

func (w *worker) countConfined(now time.Time) int {
	w.holds = slices.DeleteFunc(w.holds, func(until time.Time) bool { return !now.Before(until) })
	return len(w.confined) + len(w.holds)
}

// HasBystanders reports whether a worker has other requests that will probably end soon, and that a request should still wait for.
func (t *Tracker) HasBystanders(workerID string, waited time.Duration, now time.Time) bool {
	for r := range t.findWorker(workerID).listOpen {
		if r.verdict == nil && r.route.usual < drainTime && now.Sub(r.startedAt) < drainTime {
			return waited < 2*drainTime
		}
	}
	return false
}

// freePlace keeps the place of a request whose client has left for as long again, because the worker goes on with it.
func (w *worker) freePlace(r *Request, end End, now time.Time) {
	took := now.Sub(r.startedAt)
	w.confined = slices.DeleteFunc(w.confined, func(other *Request) bool { return other == r })
	if end == Answered {
		r.verdict.load.addSample(r.startedAt, now)
	}
	if end == Abandoned && r.verdict.Harm == Slows {
		w.holds = append(w.holds, now.Add(min(max(took, r.route.usual-took), middleMemory)))
	}
}
