package confine

import (
	"slices"
	"time"
)

// Trial is the experiment that tests a verdict of Slows. It begins at a limit that the victims are known to bear, and ends if they are
// late there too. While they are well the limit rises, so a wrong verdict soon holds nothing back. If they are late again, it was right.
type Trial struct {
	Victim      uint32 `json:"victim"`    // the route that was late
	SafeLimit   int    `json:"safe"`      // how many confined requests it has overtaken
	IsConfirmed bool   `json:"confirmed"` // by a second sign of the harm
	HasFitted   bool   `json:"fitted"`    // the suspects were slow before, and did no harm
}

// startTrial needs no further proof if the suspects were never quick, and the victim's route is well at the same time on another worker.
func (t *Tracker) startTrial(victim *Request, suspect *route, now time.Time) Trial {
	hasControl := slices.ContainsFunc(t.order, func(w *worker) bool { return w.wasOnTimeSince(victim) })
	return Trial{Victim: victim.route.id, SafeLimit: victim.route.findBearable(suspect, now), IsConfirmed: hasControl && suspect.quick < 1,
		HasFitted: suspect.samples >= minSamples && !suspect.works()}
}

func (rec *record) protects(r *route) bool {
	return rec.Confined && rec.Harm == Slows && rec.Trial.Victim == r.id
}

// markVictims tells each route whether it is the victim in a trial.
func (t *Tracker) markVictims() {
	for _, r := range t.routes.byName {
		r.isVictim = false
		for _, rec := range t.records {
			r.isVictim = r.isVictim || rec.protects(r)
		}
	}
}

// raiseLimits takes in that a request of a route has overtaken so many confined ones.
func (t *Tracker) raiseLimits(r *route, overtaken int, now time.Time) {
	for _, rec := range t.records {
		if !rec.protects(r) || overtaken < rec.Limit {
			continue
		}
		limit := overtaken
		if !rec.Trial.IsConfirmed || overtaken > rec.Limit+1 || now.Sub(rec.limitedAt) > longMemory {
			limit += 1 + limit/8*2
		}
		if limit > rec.Limit {
			rec.Trial.SafeLimit, rec.Trial.IsConfirmed = overtaken, rec.Trial.IsConfirmed && limit == overtaken
			t.setLimit(rec, limit, now)
		}
	}
}

// judgeTrials takes in a row of victims on one worker.
func (t *Tracker) judgeTrials(row []*Request, now time.Time) {
	first := row[0]
	for _, rec := range t.records {
		if !rec.protects(first.route) {
			continue
		}
		safe := rec.Trial.SafeLimit
		unhelped := slices.DeleteFunc(slices.Clone(row), func(r *Request) bool {
			return r.startedAt.Before(rec.limitedAt) || r.startedAt.Before(r.route.lastOnTime) || r.wasCrowded(safe, now)
		})
		switch {
		case len(unhelped) >= minVictims:
			t.clearRecord(rec, now)
		case rec.Limit > safe && first.besideLately > safe && first.startedAt.After(rec.limitedAt):
			rec.Trial.IsConfirmed = true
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

// load is what the requests of a trial ask for.
type load struct {
	since, countedAt, fittedAt time.Time
	arrivals                   float64       // of this server's clients; fades with loadMemory
	took                       time.Duration // under the limit, where they do not wait for each other; 0 if unknown
	samples                    int
	fits                       bool // the last result of wouldFit
}

const (
	loadMemory  = 4 * time.Second
	longestPeak = 10 * time.Second // for which a route that has fitted may ask for more
)

func (l *load) addArrival(now time.Time) {
	l.arrivals, l.countedAt = l.arrivals*fadeFactor(now.Sub(l.countedAt), loadMemory)+1, now
}

func (l *load) addSample(startedAt, now time.Time) {
	const maxSamples = 16
	if startedAt.After(l.since) {
		l.samples = min(l.samples+1, maxSamples)
		l.took += (now.Sub(startedAt) - l.took) / time.Duration(l.samples)
	}
}

// measureRate returns the arrivals a second.
func (l *load) measureRate(now time.Time) float64 {
	window := loadMemory.Seconds() * (1 - fadeFactor(max(now.Sub(l.since), checkInterval), loadMemory))
	return l.arrivals * fadeFactor(now.Sub(l.countedAt), loadMemory) / window
}

// wouldFit reports whether the requests of a trial wait only because one place on each worker is left to the victims. They then get that
// place too, or the limit would turn a busy route into an overloaded one.
func (t *Tracker) wouldFit(rec *record, workers func() int, now time.Time) bool {
	if rec.load.took == 0 || now.Sub(rec.load.since) < ReportInterval+time.Second {
		return rec.Trial.HasFitted
	}
	requests, slots := t.sumDemand(rec.Key, 2*ReportInterval, now)
	if requests*rec.load.took.Seconds() < 1.15*float64((rec.Trial.SafeLimit+1)*max(slots, workers())) {
		rec.load.fittedAt = now
	}
	return now.Sub(rec.load.fittedAt) < longestPeak || rec.Trial.HasFitted && now.Sub(rec.load.since) < longestPeak
}
