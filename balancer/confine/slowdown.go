package confine

import (
	"slices"
	"strings"
	"time"
)

const (
	minCrowd   = 3  // requests on one worker that can exhaust something
	minVictims = 3  // late requests in a row that are no chance
	maxTried   = 16 // of those, in one check
)

// checkSlowdown looks for requests that hold what others wait for inside a worker, such as its database connections. It reports whether
// there are victims.
func (t *Tracker) checkSlowdown(now time.Time) (hasVictims bool) {
	for _, w := range t.order {
		t.measureOvertaking(w, now)
	}
	for _, w := range t.order {
		victims := w.listVictims(now)
		for len(victims) > 0 {
			route := victims[0].route
			isOther := func(r *Request) bool { return r.route != route }
			row := slices.DeleteFunc(slices.Clone(victims), isOther)
			victims = slices.DeleteFunc(victims, func(r *Request) bool { return !isOther(r) })
			if len(row) >= minVictims {
				hasVictims = true
				t.judgeExperiments(row[:min(len(row), maxTried)], now)
				t.blameCrowd(row, now)
			}
		}
	}
	return hasVictims
}

// listVictims returns the requests that take much longer than their routes usually do, the oldest first. One that a later request of its
// route has overtaken in time belongs to the latency tail. It also marks the routes that are slow.
func (w *worker) listVictims(now time.Time) (late []*Request) {
	for r := range w.listOpen {
		waited := now.Sub(r.startedAt)
		if w.hasPulse { // only the time counts in which the event loop ran
			waited = min(w.lastSign.Sub(r.startedAt), w.lastSign.Sub(w.resumedAt))
		}
		if waited >= slowTime && r.route.slowSince.IsZero() {
			r.route.slowSince = now.Add(-waited)
		}
		if r.route.quick >= minSamples &&
			waited >= r.route.lateTime() &&
			r.verdict == nil &&
			!r.IsPoll &&
			!w.wasOnTimeSince(r) {
			late = append(late, r)
		}
	}
	slices.Reverse(late)
	return late
}

func (r *route) isPilingUp() bool { return float64(r.open) > 1.5*r.harmlessOpen }

// mayHaveDelayed tells cause from effect. If a database slows down, all routes pile up at the same moment, at their usual rates.
func (r *route) mayHaveDelayed(victim *route) bool {
	if r == victim || !r.isPilingUp() {
		return false
	}
	wasSlowFirst := !r.slowSince.IsZero() && (r.quick < minSamples ||
		(victim.lastOnTime.Sub(r.slowSince) > 2*checkInterval && victim.lastOnTime.Sub(r.lastOnTime) > slowTime))
	isFlooded := r.startsNow > victim.startsNow && r.startsNow*victim.starts > 3*victim.startsNow*r.starts
	return wasSlowFirst || isFlooded
}

// blameCrowd begins an experiment if more requests of one kind were ahead of the first victims than their route is known to bear. If not,
// the route is late for another reason, and what piles up later is an effect.
func (t *Tracker) blameCrowd(row []*Request, now time.Time) {
	route := row[0].route
	if route.quick < 4*minSamples || route.unwellAt.After(route.lastOnTime) { // it was not well before
		return
	}
	isExplained := false
	for i, victim := range row[:min(len(row), maxTried)] {
		crowd := findCrowd(victim, now)
		isExplained = isExplained || len(crowd) > 0 || victim.besideLately > 0
		if !isExplained && i+1 == minVictims {
			route.unwellAt = victim.startedAt
			return
		}
		key := t.findCommonKey(crowd, victim)
		if key != "" && len(row)-i >= minVictims {
			experiment := t.startExperiment(victim, crowd[0].route, now)
			t.confineLoad(Record{Key: key, Harm: Slows, Limit: experiment.SafeLimit, Experiment: experiment}, now)
			return
		}
	}
}

// findCrowd returns the requests that may have delayed a victim, if they are most of what has piled up ahead of it.
func findCrowd(victim *Request, now time.Time) (crowd []*Request) {
	counts := victim.worker.countAhead(victim.startedAt)
	ahead := 0
	for r := range victim.worker.listOpen {
		if !r.startedAt.Before(victim.startedAt) || r.IsPoll || counts[r.route] <= victim.route.findBearable(r.route, now) {
			continue
		}
		// Behind confined requests, any route piles up. A second culprit is one that was never quick.
		if r.verdict != nil || (len(r.worker.confined) > 0 && r.route.quick >= 1) {
			continue
		}
		ahead++
		wasOvertaken := r.route == victim.route && r.route.lastOnTime.Sub(r.startedAt) > 2*checkInterval
		if wasOvertaken || r.route.mayHaveDelayed(victim.route) {
			crowd = append(crowd, r)
		}
	}
	if 2*len(crowd) <= ahead {
		return nil
	}
	return keepLargestSection(crowd)
}

// keepLargestSection lets two culprits be found one after the other.
func keepLargestSection(crowd []*Request) []*Request {
	findSection := func(r *Request) string { return strings.TrimSuffix(r.listKeys()[scopeSection], r.formatHost()) }
	counts, largest := make(map[string]int), ""
	for _, r := range crowd {
		section := findSection(r)
		counts[section]++
		if counts[section] > counts[largest] {
			largest = section
		}
	}
	return slices.DeleteFunc(crowd, func(r *Request) bool { return findSection(r) != largest })
}

// findCommonKey returns the narrowest key that most of the crowd has and the victim has not, or "".
func (t *Tracker) findCommonKey(crowd []*Request, victim *Request) string {
	type group struct {
		size       int
		sender     uint32
		hasSeveral bool // senders, or needs only one
	}
	for _, s := range []scope{scopeOwnPath, scopeClient, scopeRoute, scopeSection, scopeAllHosts} {
		groups := make(map[string]group)
		for _, r := range crowd {
			key := r.listKeys()[s]
			if key == "" ||
				(key == victim.listKeys()[s] && (s != scopeSection || r.route == victim.route)) ||
				(s > scopeClient && t.routes.isMain(r.route)) {
				continue
			}
			g, sender := groups[key], r.findSender(s)
			g = group{g.size + 1, sender, g.hasSeveral ||
				sender == 0 ||
				(g.size > 0 && sender != g.sender)}
			groups[key] = g
			isMost := 4*g.size >= 3*len(crowd) || (s == scopeRoute && 3*g.size > len(crowd))
			if g.size >= minCrowd && isMost && g.hasSeveral {
				return key
			}
		}
	}
	return ""
}

// confineLoad leaves a key alone that was cleared a moment ago, or an experiment that has failed would begin again at once.
func (t *Tracker) confineLoad(verdict Record, now time.Time) {
	rec := t.findOrAddRecord(verdict.Key)
	if rec == nil || rec.Confined || rec.Term == clearedTerm {
		return
	}
	verdict.Version, verdict.Confined, verdict.Node = rec.Version, true, t.self
	*rec = record{Record: verdict, limitedAt: now, load: load{since: now}}
	t.publish(rec, loadTerm, now)
	t.markOpenRequests()
}

// markOpenRequests counts the requests that began before their verdict.
func (t *Tracker) markOpenRequests() {
	for _, w := range t.order {
		for r := range w.listOpen {
			if r.verdict != nil {
				continue
			}
			r.verdict = t.findVerdict(r)
			if r.verdict != nil {
				w.confined = append(w.confined, r)
			}
		}
	}
}
