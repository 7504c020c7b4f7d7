package balancer

import (
	"cmp"
	"math"
	"slices"
	"time"

	"meshnode/balancer/confine"
)

// A target that fails fast looks idle. Each node therefore compares the failure rates of its workers and peers, and marks an outlier as a
// suspect, which gets only occasional probe requests. The score is Page's CUSUM test for a rate halfway between the others' and 100%.
const (
	suspectScore   = 12   // four consecutive failures if the other targets have none
	minFailureRate = 0.01 // tolerated for any target
	rateSamples    = 32   // responses that the rate is averaged over
	maxRateAge     = time.Minute

	minCooldown    = 100 * time.Millisecond
	maxCooldown    = 4 * time.Second // a recovered target gets its traffic back within 5 s
	cooldownFactor = 4
	riskyProbeGap  = 20 // min picks between a failure and a probe that cannot be retried
)

// Outcome is the result of a request to a target.
type Outcome uint8

// The outcomes.
const (
	Unknown Outcome = iota // Unknown means that only the end of the response shows the outcome.
	Succeeded
	Failed
)

type failureStats struct {
	rate      float64 // fraction of recent responses that failed
	samples   int
	sampledAt time.Time
	score     float64 // log-likelihood ratio: failures raise it, each success subtracts ln 2

	streak         int    // failures since the last success
	firstClient    uint32 // of the streak
	hasManyClients bool

	suspect    bool
	recovering bool          // has succeeded since its last failure
	cooldown   time.Duration // delay between a failure and the next probe
	failedAt   time.Time
	failedPick uint64 // Picker.picks at failedAt
	probedAt   time.Time
}

// rateAt returns the failure rate. A target without recent responses counts as healthy.
func (f *failureStats) rateAt(now time.Time) float64 {
	if now.Sub(f.sampledAt) > maxRateAge {
		return 0
	}
	return f.rate
}

func (f *failureStats) addSample(failed float64, now time.Time) {
	if now.Sub(f.sampledAt) > maxRateAge {
		f.samples = 0
	}
	f.samples, f.sampledAt = min(f.samples+1, rateSamples), now
	f.rate += (failed - f.rate) / float64(f.samples)
}

// failsEverything tells a broken worker from one whose client repeats a broken request.
func (f *failureStats) failsEverything() bool {
	const ofManyClients, ofOneClient = 6, 30
	return (f.hasManyClients && f.streak >= ofManyClients) || f.streak >= ofOneClient
}

// isSuspect asks for more if leaving the target costs the client its session.
func (v *view) isSuspect(f *failureStats) bool {
	return v.suspects &&
		f.suspect &&
		(!v.isSticky || f.failsEverything())
}

// shouldAvoid reports whether a target is a suspect that is not due for a probe. A Repeatable request can be retried elsewhere, so it may
// probe after half the cooldown, or at any time during a rollout (Rolling). v.suspects is the result of canAvoidSuspects.
func (v *view) shouldAvoid(f *failureStats) bool {
	if !v.isSuspect(f) {
		return false
	}
	now := v.info.Now
	due := f.recovering ||
		(v.set.Rolling && v.info.Repeatable) ||
		now.Sub(later(f.failedAt, f.probedAt)) >= f.cooldown/2
	return !due ||
		(!v.info.Repeatable && (now.Sub(f.failedAt) < f.cooldown || v.picks-f.failedPick < riskyProbeGap))
}

// forEachTarget yields the stats and worker count of each ready local worker (ledger.order) and, if withPeers is set, of each peer.
func (p *Picker) forEachTarget(withPeers bool, yield func(f *failureStats, workers int)) {
	for _, w := range p.ledger.order {
		yield(&w.failures, 1)
	}
	if withPeers {
		for peer := range p.peers.serving {
			yield(&peer.failures, peer.report.Ready)
		}
		for _, peer := range p.peers.standIns {
			yield(&peer.failures, peer.report.Ready)
		}
	}
}

// canAvoidSuspects reports whether some workers, but at most half, are suspects. If more fail, the cause lies elsewhere.
func (p *Picker) canAvoidSuspects(withPeers bool) bool {
	if !p.mayHaveSuspects {
		return false
	}
	suspects, total := 0, 0
	p.forEachTarget(withPeers, func(f *failureStats, workers int) {
		if total += workers; f.suspect {
			suspects += workers
		}
	})
	return suspects > 0 && 2*suspects <= total
}

// baselineRate returns the lower median of the other workers' failure rates, or 1 if there are no others.
func (p *Picker) baselineRate(exclude *failureStats, withPeers bool, now time.Time) float64 {
	type weighted struct {
		rate    float64
		workers int
	}
	others, total := make([]weighted, 0, 32), 0
	p.forEachTarget(withPeers, func(f *failureStats, workers int) {
		if f != exclude {
			others, total = append(others, weighted{f.rateAt(now), workers}), total+workers
		}
	})
	slices.SortFunc(others, func(a, b weighted) int { return cmp.Compare(a.rate, b.rate) })
	below := 0
	for _, o := range others {
		if below += o.workers; 2*below >= total {
			return o.rate
		}
	}
	return 1
}

// targetStats returns the stats of the target that c, a request's reservation, was made on.
func (c *claim) targetStats() *failureStats {
	if c.peer != nil {
		return &c.peer.failures
	}
	return &c.worker.failures
}

// RecordResponse records that the response has started or will never arrive. Only the first outcome other than Unknown counts.
func (r PickResult) RecordResponse(now time.Time, o Outcome) {
	p, c := r.picker, r.claim
	if c == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if c.flags.done {
		return
	}
	if c.releaseMark(now); c.peer != nil {
		c.peer.gate.reopen() // the peer has a free worker again, so stop holding requests back
		c.peer.countResponse(now)
	}
	c.noteRequestOutput(now)
	p.confiner.finish(c, confine.Answered, now)
	p.wakeNext()
	if o == Unknown || c.outcome != Unknown || c.flags.confined {
		return
	}
	if c.outcome = o; o == Failed {
		p.recordFailure(c, now)
		return
	}
	f := c.targetStats()
	f.streak, f.hasManyClients = 0, false
	if f.addSample(0, now); f.score > 0 {
		f.recovering = f.recovering || c.since.After(f.failedAt)
		if f.score -= math.Ln2; f.score <= 0 {
			p.clearSuspect(f)
		}
	}
}

func (p *Picker) recordFailure(c *claim, now time.Time) {
	// Compare with peers only if the client connected to this node (flags.door): a forwarded request cannot leave it.
	f, withPeers := c.targetStats(), c.flags.door || c.peer != nil
	f.addSample(1, now)
	if f.streak == 0 {
		f.firstClient = c.client
	}
	f.streak, f.hasManyClients = f.streak+1, f.hasManyClients || c.client != f.firstClient
	baseline := max(p.baselineRate(f, withPeers, now), minFailureRate)
	switch {
	case baseline >= 0.5 && withPeers:
		p.clearSuspect(f)
		return
	case baseline >= 0.5 || !p.set.findsSuspects():
		return
	}
	if f.score = min(f.score+math.Log((1+baseline)/(2*baseline)), suspectScore); f.score < suspectScore {
		return
	}
	switch {
	case !f.suspect:
		f.suspect, f.cooldown, p.mayHaveSuspects = true, minCooldown, true
	case c.flags.probe && c.since.After(f.failedAt):
		f.cooldown = min(cooldownFactor*f.cooldown, maxCooldown)
	}
	f.recovering, f.failedAt, f.failedPick = false, now, p.picks
}

func (p *Picker) clearSuspect(f *failureStats) {
	wasSuspect := f.suspect
	if f.score, f.suspect = 0, false; !wasSuspect {
		return
	}
	p.mayHaveSuspects = false
	for _, w := range p.ledger.workers {
		p.mayHaveSuspects = p.mayHaveSuspects || w.failures.suspect
	}
	for _, peers := range []map[string]*peerApp{p.peers.byName, p.peers.standIns} {
		for _, peer := range peers {
			p.mayHaveSuspects = p.mayHaveSuspects || peer.failures.suspect
		}
	}
}

// ResetCooldown resets the target's cooldown because the request failed on another target too. It may be called after Done.
func (r PickResult) ResetCooldown() {
	if r.claim == nil {
		return
	}
	r.picker.mu.Lock()
	defer r.picker.mu.Unlock()
	r.claim.targetStats().cooldown = minCooldown
}

// Suspect is a worker or peer that gets almost no requests because it keeps failing probes.
type Suspect struct {
	Target       Target
	FailureRate  float64 // over its recent requests
	BaselineRate float64 // median failure rate of the other workers
}

// Suspects returns the suspects that have reached the maximum cooldown, local workers first.
func (p *Picker) Suspects(now time.Time) []Suspect {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.set.findsSuspects() || !p.canAvoidSuspects(true) {
		return nil
	}
	var out []Suspect
	add := func(t Target, f *failureStats) {
		if f.suspect && f.cooldown == maxCooldown && now.Sub(f.failedAt) < maxRateAge {
			out = append(out, Suspect{t, f.rate, p.baselineRate(f, true, now)})
		}
	}
	for _, w := range p.ledger.order {
		add(Target{KindWorker, w.ID}, &w.failures)
	}
	for peer := range p.peers.serving {
		add(Target{KindPeer, peer.name}, &peer.failures)
	}
	return out
}
