package confine

import "time"

// load is what the requests of an experiment ask for.
type load struct {
	since, countedAt, fittedAt time.Time
	arrivals                   float64       // of this server's clients; fades with loadMemory
	took                       time.Duration // under the limit, where they do not wait for each other; 0 if unknown
	samples                    int
	fits                       bool // the last result of wouldFit
}

const (
	clearExcess = 1.15 // times what fits; less may be noise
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

// wouldFit reports whether the requests of an experiment wait only because one place on each worker is left to the victims. They then get
// that place too, or the limit would turn a busy route into an overloaded one.
func (t *Tracker) wouldFit(rec *record, workers func() int, now time.Time) bool {
	if rec.load.took == 0 || now.Sub(rec.load.since) < ReportInterval+time.Second {
		return rec.Experiment.HasFitted
	}
	requests, slots := t.sumDemand(rec.Key, 2*ReportInterval, now)
	if requests*rec.load.took.Seconds() < clearExcess*float64((rec.Experiment.SafeLimit+1)*max(slots, workers())) {
		rec.load.fittedAt = now
	}
	return now.Sub(rec.load.fittedAt) < longestPeak || (rec.Experiment.HasFitted && now.Sub(rec.load.since) < longestPeak)
}
