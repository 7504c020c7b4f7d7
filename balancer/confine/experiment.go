package confine

import (
	"slices"
	"time"
)

// Experiment tests a verdict of Slows. It begins at a limit that the victims are known to bear, and ends if they are
// late there too. While they are well the limit rises, so a wrong verdict soon holds nothing back. If they are late again, it was right.
type Experiment struct {
	Victim      uint32 `json:"victim"`    // the route that was late
	SafeLimit   int    `json:"safe"`      // how many confined requests it has overtaken
	IsConfirmed bool   `json:"confirmed"` // by a second sign of the harm
	HasFitted   bool   `json:"fitted"`    // the suspects were slow before, and did no harm
}

// startExperiment needs no further proof if the suspects were never quick, and the victim's route is well at the same time on another
// worker.
func (t *Tracker) startExperiment(victim *Request, suspect *route, now time.Time) Experiment {
	hasControl := slices.ContainsFunc(t.order, func(w *worker) bool { return w.wasOnTimeSince(victim) })
	return Experiment{
		Victim:      victim.route.id,
		SafeLimit:   victim.route.findBearable(suspect, now),
		IsConfirmed: hasControl && suspect.quick < 1,
		HasFitted:   suspect.samples >= minSamples && !suspect.works(),
	}
}

func (rec *record) protects(r *route) bool {
	return rec.Confined && rec.Harm == Slows && rec.Experiment.Victim == r.id
}

// markVictims tells each route whether it is the victim in an experiment.
func (t *Tracker) markVictims() {
	var victims []uint32
	for _, rec := range t.records {
		if rec.Confined && rec.Harm == Slows {
			victims = append(victims, rec.Experiment.Victim)
		}
	}
	for _, r := range t.routes.byName {
		r.isVictim = slices.Contains(victims, r.id)
	}
}

// raiseLimits takes in that a request of a route has overtaken so many confined ones.
func (t *Tracker) raiseLimits(r *route, overtaken int, now time.Time) {
	for _, rec := range t.records {
		if !rec.protects(r) || overtaken < rec.Limit {
			continue
		}
		limit := overtaken
		if !rec.Experiment.IsConfirmed || overtaken > rec.Limit+1 || now.Sub(rec.limitedAt) > longMemory {
			limit += 1 + limit/8*2
		}
		if limit > rec.Limit {
			rec.Experiment.SafeLimit, rec.Experiment.IsConfirmed = overtaken, rec.Experiment.IsConfirmed && limit == overtaken
			t.setLimit(rec, limit, now)
		}
	}
}

// judgeExperiments takes in a row of victims on one worker.
func (t *Tracker) judgeExperiments(row []*Request, now time.Time) {
	first := row[0]
	for _, rec := range t.records {
		if !rec.protects(first.route) {
			continue
		}
		safe := rec.Experiment.SafeLimit
		unhelped := slices.DeleteFunc(slices.Clone(row), func(r *Request) bool {
			return r.startedAt.Before(rec.limitedAt) || r.startedAt.Before(r.route.lastOnTime) || r.wasCrowded(safe, now)
		})
		switch {
		case len(unhelped) >= minVictims:
			t.clearRecord(rec, now)
		case rec.Limit > safe && first.besideLately > safe && first.startedAt.After(rec.limitedAt):
			rec.Experiment.IsConfirmed = true
			t.setLimit(rec, safe, now)
		}
	}
}

func (t *Tracker) setLimit(rec *record, limit int, now time.Time) {
	rec.Limit, rec.limitedAt = limit, now
	t.publish(rec, loadTerm, now)
}

// wasCrowded reports whether a request has met more confined requests than a limit, what is left of their jam, or another crowd.
func (r *Request) wasCrowded(limit int, now time.Time) bool {
	return r.besideLately > limit || r.countConfinedAhead() > limit || len(findCrowd(r, now)) > 0
}

func (r *Request) countConfinedAhead() (n int) {
	for _, other := range r.worker.confined {
		if other.startedAt.Before(r.startedAt) && !other.IsUploading {
			n++
		}
	}
	return n
}
