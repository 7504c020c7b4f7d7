package confine

import (
	"cmp"
	"math"
	"slices"
	"time"
)

const (
	// exitDelay is how long after the end of a request the exit of its worker may be reported.
	exitDelay = 2 * time.Second

	maxInspected = 512 // requests of one worker, newest first
	maxSuspects  = 4   // requests that one incident blames
)

// incident is the crash of a worker, or a blocked event loop.
type incident struct {
	harm    Harm
	worker  *worker
	detail  string
	servers int
}

// listOpen leaves out the requests whose bodies are still coming.
func (w *worker) listOpen(yield func(*Request) bool) {
	for r, n := w.newest, 0; r != nil &&
		n < maxInspected &&
		(r.IsUploading || yield(r)); r = r.prev {
		n++
	}
}

func (w *worker) keepLost(r *Request, now time.Time) {
	if now.Sub(w.lostAt) > exitDelay {
		w.lost = nil
	}
	if len(w.lost) < maxInspected {
		kept := &Request{}
		kept.copyFrom(r)
		w.lost, w.lostAt = append(w.lost, kept), now
	}
}

// NoteCrash records that a worker has ended by itself, and reports whether it was serving a request. servers is how many run the app.
func (t *Tracker) NoteCrash(workerID, reason string, servers int, now time.Time) (wasServing bool) {
	w := t.workers[workerID]
	if w == nil {
		return false
	}
	t.pardonPause(w, now)
	present := slices.Collect(w.listOpen)
	if now.Sub(w.lostAt) <= exitDelay {
		present = append(present, w.lost...)
	}
	if now.Sub(w.lastEnd) <= exitDelay { // a handler may throw after its response, as when it responds twice
		present = append(present, &w.last)
	}
	wasServing, w.hasPulse = len(present) > 0, false
	t.blameRequests(present, incident{Crashes, w, reason, servers}, now)
	return wasServing
}

// measurePresence is the number of the route's requests that are open, or have just ended, at a random moment.
func (r *route) measurePresence() float64 {
	return min(r.starts, float64(r.samples)) / longMemory.Seconds() * (r.usual + checkInterval).Seconds()
}

// blameRequests gives a strike to the keys of the requests that are least likely to be there by chance, and confines at most one key.
func (t *Tracker) blameRequests(present []*Request, in incident, now time.Time) {
	for _, r := range present {
		known := t.findVerdict(r)
		if known != nil && known.Harm.IsFatal() {
			t.addStrike(known, in, now)
			return
		}
	}
	if in.harm == Crashes {
		t.crashes++
	}
	present = slices.DeleteFunc(present, func(r *Request) bool { // long polls are present at every incident
		return r.route.usual >= time.Second && r.route.measurePresence() >= float64(len(t.slots))/2
	})
	slices.SortStableFunc(present, func(a, b *Request) int { return cmp.Compare(a.route.measurePresence(), b.route.measurePresence()) })
	present = present[:min(len(present), maxSuspects)]
	var guilty *record
	for _, r := range present {
		guilty = cmp.Or(guilty, t.strikeKeys(r, in, now))
	}
	for _, rec := range t.records { // a key that works is cleared by an incident without it, which confining would not have prevented
		if rec.Strikes > 0 &&
			rec.answers > 0 &&
			(!rec.Confined || rec.worksMostly()) &&
			!slices.ContainsFunc(present, func(r *Request) bool { return r.isNamedBy(rec.Key) }) {
			t.clearRecord(rec, now)
		}
	}
	if guilty != nil && in.harm == Blocks && now.Sub(guilty.struckAt) < blockedTime {
		in.worker.accused = guilty
	} else if guilty != nil {
		t.convict(guilty, in.harm, now)
	}
}

func (t *Tracker) convict(rec *record, harm Harm, now time.Time) {
	rec.Confined, rec.Harm, rec.HasLasted = true, harm, rec.HasLasted || harm == Crashes
	t.publish(rec, fatalTerm, now)
}

// strikeKeys returns the narrowest of the request's keys that has enough strikes, or nil.
func (t *Tracker) strikeKeys(r *Request, in incident, now time.Time) (guilty *record) {
	const never, oneInAThousand = math.MaxInt, 6.9
	needed := [scopes]int{never, 2, 2, 3, 2, 3, 3}
	if r.route.works() {
		needed = [scopes]int{2, 2, 2, 3, 4, 4, 5}
	}
	for s, key := range r.listKeys() {
		if key == "" ||
			(scope(s) >= scopeRoute && t.routes.isMain(r.route)) ||
			r.isExempt(s) {
			continue
		}
		rec, sender := t.findOrAddRecord(key), r.findSender(scope(s))
		// Workers that crash at the same moment have a common cause, and count once. So do the incidents of one client.
		if rec == nil ||
			(rec.Strikes > 0 && ((in.harm == Crashes && !r.startedAt.After(rec.changedAt)) ||
				(sender != 0 && sender == rec.Sender))) {
			continue
		}
		if rec.Strikes > 0 && in.harm == Crashes {
			rec.Surprise = max(rec.Surprise-math.Log(max(t.measureChance(r, rec, in, now), t.measureShare(r, rec, scope(s)))), 0)
		}
		rec.Sender = sender
		t.addStrike(rec, in, now)
		// Such a key may stand for most visitors, as a URL or a proxy's address does, and the harm is in the body of a few.
		isPopular := scope(s) != scopeOwnPath && t.routes.isMain(r.route) && rec.worksMostly()
		// Confining a key does not help if most crashes happen without it.
		isSure := rec.Surprise >= oneInAThousand && float64(2*rec.Strikes) >= t.crashes*float64(in.servers)
		if in.harm == Blocks { // the loop may yet run again, which is likely if the route has ever responded
			isSure = rec.HasLasted || r.route.samples == 0
		}
		if guilty == nil &&
			rec.Strikes >= needed[s] &&
			!isPopular &&
			isSure {
			guilty = rec
		}
	}
	return guilty
}

// measureChance says how often a leak or a timer would have hit one of the key's requests since its last strike. Those end each worker
// after about as many requests, or as much time, as the longest-lived one has had.
func (t *Tracker) measureChance(r *Request, rec *record, in incident, now time.Time) float64 {
	const caution = 3 // without it, chance alone would add up to a verdict
	served, age := 1, time.Duration(1)
	exposure, others := max(now.Sub(r.startedAt), r.route.usual), 0
	if exposure >= slowTime { // slow requests that are still open are tries too
		others = r.route.open
	}
	if rec.allAnswers == 0 &&
		!r.route.works() &&
		r.route.usual < slowTime &&
		r.route.open <= 1 &&
		exposure < 2*slowTime {
		return 1e-4 // each of its few short requests was lost
	}
	if rec.allAnswers == 0 && exposure < slowTime { // it may be what ends all workers early
		served, age = 100, 10*time.Second
	}
	for _, w := range t.order {
		served, age = max(served, w.served), max(age, w.lastSign.Sub(w.firstSign))
	}
	risk := max(1/float64(served), float64(exposure)/float64(age))
	return caution * risk * float64(in.servers*(rec.answers+others+1))
}

// measureShare says how often a wide key that works is at a crash in any case, because its route is slow or popular.
func (t *Tracker) measureShare(r *Request, rec *record, s scope) float64 {
	if s < scopeClient || (rec.allAnswers == 0 && r.route.usual < slowTime) {
		return 0
	}
	return 2 * max(r.route.measurePresence()/float64(max(len(t.slots), 1)), r.route.quick/max(t.routes.quick, 1))
}

func (t *Tracker) addStrike(rec *record, in incident, now time.Time) {
	rec.IsOnlyCanary = t.runsCanary(t.self) &&
		(rec.IsOnlyCanary || (rec.Strikes == 0 && !rec.Confined))
	rec.Node, rec.Worker, rec.Detail = t.self, in.worker.id, in.detail
	rec.Strikes, rec.IsFormer = rec.Strikes+1, false
	rec.struckAt = cmp.Or(rec.struckAt, now)
	if in.harm == Blocks {
		in.worker.blamed, in.worker.blamedAt = append(in.worker.blamed, rec), now
	}
	term := watchTerm
	if rec.Confined {
		term = rec.Term
	}
	if !rec.Confined { // one incident does not change a verdict
		rec.Harm = in.harm
	}
	t.publish(rec, term, now)
}

// countAnswer clears the keys that work again. Under a canary, only the release that has failed can show that.
func (t *Tracker) countAnswer(r *Request, now time.Time) {
	const few, enough, plenty = 3, 16, 200
	for s, key := range r.listKeys() {
		rec := t.records[key]
		if rec == nil ||
			rec.Strikes == 0 ||
			!rec.Harm.IsFatal() ||
			t.runsCanary(rec.Node) != t.runsCanary(t.self) ||
			r.isExempt(s) {
			continue
		}
		rec.answers++
		rec.allAnswers++
		quiet := now.Sub(rec.changedAt)
		switch {
		case r.hasBlocked && rec.Harm == Blocks && r.route.heavyShare > 0.5, // it is heavy, and not endless
			rec.answers >= enough && (!rec.Confined || quiet >= middleMemory),
			rec.IsFormer && rec.answers > 1, // a single answer may be followed by the crash
			rec.answers >= plenty, rec.answers >= few && quiet >= longMemory:
			t.clearRecord(rec, now)
		}
	}
}
