package balancer

import (
	"cmp"
	"math"
	"slices"
	"time"
)

// A target that fails fast looks idle. So each server compares the answers of its workers and of its peers, and one that fails clearly
// more than the others becomes a suspect. The score is Page's CUSUM test: does it fail halfway between the others' share and always?
const (
	suspectScore = 12   // four failures in a row, where the others have none
	leastShare   = 0.01 // of failures that any target may have
	shareSamples = 32   // answers that a share is taken over
	shareAge     = time.Minute

	firstRest   = 100 * time.Millisecond
	longestRest = 4 * time.Second // so that a target has its share back within 5 s
	restGrowth  = 4
	riskyProbes = 20 // a request that cannot be repeated probes a suspect at most once in so many
)

// Outcome is how a target has answered a request.
type Outcome uint8

// The outcomes.
const (
	Unknown Outcome = iota // Unknown: only the end of the answer will tell.
	Succeeded
	Failed
)

// failures is what is known of the answers of one target.
type failures struct {
	share    float64 // of its last answers
	samples  int
	answered time.Time
	score    float64

	suspect    bool
	passing    bool // it has succeeded since its last failure
	rest       time.Duration
	failedAt   time.Time
	failedPick uint64
	probedAt   time.Time
}

// shareAt is 0 for a target that was not asked for long: it counts as well until it is.
func (f *failures) shareAt(now time.Time) float64 {
	if now.Sub(f.answered) > shareAge {
		return 0
	}
	return f.share
}

func (f *failures) addAnswer(failed float64, now time.Time) {
	if now.Sub(f.answered) > shareAge {
		f.samples = 0
	}
	f.samples, f.answered = min(f.samples+1, shareSamples), now
	f.share += (failed - f.share) / float64(f.samples)
}

// avoids reports whether a target is a suspect that is not due for a probe by this request.
func (v *view) avoids(f *failures) bool {
	if !v.suspects || !f.suspect {
		return false
	}
	now := v.info.Now
	due := f.passing || v.set.Rolling && v.info.Repeatable || now.Sub(later(f.failedAt, f.probedAt)) >= f.rest/2
	return !due || !v.info.Repeatable && (now.Sub(f.failedAt) < f.rest || v.picks-f.failedPick < riskyProbes)
}

// eachTarget yields the failures of each target with its number of workers. A forwarded request has only this server's to choose from.
func (p *Picker) eachTarget(withPeers bool, yield func(f *failures, workers int)) {
	for _, w := range p.ledger.order {
		yield(&w.failures, 1)
	}
	if withPeers {
		for o := range p.peers.serving {
			yield(&o.failures, o.report.Ready)
		}
	}
}

// heedsSuspects reports whether there are suspects, and at most half of the workers are. If more fail, the cause is not theirs.
func (p *Picker) heedsSuspects(withPeers bool) bool {
	if !p.mayHaveSuspects {
		return false
	}
	suspects, all := 0, 0
	p.eachTarget(withPeers, func(f *failures, workers int) {
		if all += workers; f.suspect {
			suspects += workers
		}
	})
	return suspects > 0 && 2*suspects <= all
}

// usualShare is the lower median of the other workers' shares of failures, and 1 if there are no others.
func (p *Picker) usualShare(of *failures, withPeers bool, now time.Time) float64 {
	type weighted struct {
		share   float64
		workers int
	}
	others, all := make([]weighted, 0, 32), 0
	p.eachTarget(withPeers, func(f *failures, workers int) {
		if f != of {
			others, all = append(others, weighted{f.shareAt(now), workers}), all+workers
		}
	})
	slices.SortFunc(others, func(a, b weighted) int { return cmp.Compare(a.share, b.share) })
	below := 0
	for _, o := range others {
		if below += o.workers; 2*below >= all {
			return o.share
		}
	}
	return 1
}

func (c *claim) failures() *failures {
	if c.peer != nil {
		return &c.peer.failures
	}
	return &c.worker.failures
}

// Answered notes that the answer to a request has begun, or will not come. The first outcome that is known counts.
func (r PickResult) Answered(now time.Time, o Outcome) {
	p, c := r.picker, r.claim
	if c == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if c.flags.done {
		return
	}
	if c.unmark(now); c.peer != nil {
		c.peer.gate.reopen() // a worker has become free there
	}
	p.queue.wakeNext()
	if o == Unknown || c.outcome != Unknown {
		return
	}
	if c.outcome = o; o == Failed {
		p.noteFailure(c, now)
		return
	}
	f := c.failures()
	if f.addAnswer(0, now); f.score > 0 {
		f.passing = f.passing || c.since.After(f.failedAt)
		if f.score -= math.Ln2; f.score <= 0 {
			p.acquit(f)
		}
	}
}

func (p *Picker) noteFailure(c *claim, now time.Time) {
	f, withPeers := c.failures(), c.flags.door || c.peer != nil
	f.addAnswer(1, now)
	usual := max(p.usualShare(f, withPeers, now), leastShare)
	switch {
	case usual >= 0.5 && withPeers:
		p.acquit(f)
		return
	case usual >= 0.5 || !p.set.leastLoad():
		return
	}
	if f.score = min(f.score+math.Log((1+usual)/(2*usual)), suspectScore); f.score < suspectScore {
		return
	}
	switch {
	case !f.suspect:
		f.suspect, f.rest, p.mayHaveSuspects = true, firstRest, true
	case c.flags.probe && c.since.After(f.failedAt):
		f.rest = min(restGrowth*f.rest, longestRest)
	}
	f.passing, f.failedAt, f.failedPick = false, now, p.picks
}

func (p *Picker) acquit(f *failures) {
	was := f.suspect
	if f.score, f.suspect = 0, false; !was {
		return
	}
	p.mayHaveSuspects = false
	for _, w := range p.ledger.workers {
		p.mayHaveSuspects = p.mayHaveSuspects || w.failures.suspect
	}
	for _, o := range p.peers.byName {
		p.mayHaveSuspects = p.mayHaveSuspects || o.failures.suspect
	}
}

// Excuse notes that the request which this target has failed has failed elsewhere too. It may be called after Done.
func (r PickResult) Excuse() {
	if r.claim == nil {
		return
	}
	r.picker.mu.Lock()
	defer r.picker.mu.Unlock()
	r.claim.failures().rest = firstRest
}

// Suspect is a worker or peer that gets almost no requests, because it has failed one probe after the other.
type Suspect struct {
	Target Target
	Share  float64 // Share of its last requests that failed
	Usual  float64 // Usual share of the others
}

// Suspects lists them, the workers of this server first.
func (p *Picker) Suspects(now time.Time) []Suspect {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.set.leastLoad() || !p.heedsSuspects(true) {
		return nil
	}
	var out []Suspect
	add := func(t Target, f *failures) {
		if f.suspect && f.rest == longestRest && now.Sub(f.failedAt) < shareAge {
			out = append(out, Suspect{t, f.share, p.usualShare(f, true, now)})
		}
	}
	for _, w := range p.ledger.order {
		add(Target{KindWorker, w.ID}, &w.failures)
	}
	for o := range p.peers.serving {
		add(Target{KindPeer, o.name}, &o.failures)
	}
	return out
}
