package supervisor

import (
	"slices"
	"time"

	"meshnode/node/portable/api"
	"meshnode/node/workers/supervisor/nodeipc"
)

const (
	lookTimeout = 500 * time.Millisecond // for a worker's facts
	lookPause   = 5 * time.Millisecond
)

// Gate may refuse the worker of a new release for what it shows before it gets visitors.
type Gate interface {
	// Observe returns the signs of state in a worker. It may block for its disk.
	Observe(Candidate) api.Observation
	// Judge returns why a worker is refused, or "". before is what its predecessor has shown.
	Judge(next Candidate, before api.Observation) string
}

// Candidate is a running worker.
type Candidate struct {
	Spec    Spec
	PID     int
	Started time.Time
	// ReadFacts asks the worker. The result is zero if it does not answer.
	ReadFacts func() nodeipc.Facts
}

// formerState is what the worker of the previous release has shown, before it stopped for its successor.
type formerState struct {
	successor uint64
	seen      api.Observation
}

func (p *workerProcess) asCandidate() Candidate {
	return Candidate{Spec: p.spec, PID: p.PID, Started: p.started, ReadFacts: p.readFreshFacts}
}

func (p *workerProcess) readFreshFacts() nodeipc.Facts {
	if p.Channel == nil || !p.Channel.Preloaded() {
		return nodeipc.Facts{}
	}

	for asked := time.Now(); time.Since(asked) < lookTimeout && !isClosed(p.exited); time.Sleep(lookPause) {
		if p.Channel.Facts().At.After(asked) {
			break
		}
		_ = p.Channel.Look() // the next round asks again
	}
	return p.Channel.Facts()
}

// recordFormerState is for a worker that must stop before the next release starts.
func (p *workerProcess) recordFormerState(next *Spec) {
	isChecked := next != nil && next.Release != p.Release && next.Trial.ChecksState
	if gate := p.sup.o.Gate; gate != nil && isChecked {
		p.slot.formerState.Store(&formerState{successor: next.Release, seen: gate.Observe(p.asCandidate())})
	}
}

// passGate reports whether the worker of a new release may get visitors. One without a predecessor may.
func (p healthCheck) passGate() bool {
	gate := p.sup.o.Gate
	if gate == nil || !p.spec.Trial.ChecksState {
		return true
	}

	hasServed := func(s Status) bool { return s.Release == p.Release && s.State == StateReady }
	if slices.ContainsFunc(p.sup.StatusOf(p.App), hasServed) { // its visitors may have written since
		return true
	}

	var before api.Observation
	switch former, recorded := p.slot.serving.Load(), p.slot.formerState.Load(); {
	case former != nil && former.Release != p.Release:
		before = gate.Observe(former.asCandidate())
	case recorded != nil && recorded.successor == p.Release:
		before = recorded.seen
	default:
		return true
	}

	p.slot.report(p.workerProcess, trialBegunEvent{p.ID})
	problem := gate.Judge(p.asCandidate(), before)
	if problem == "" {
		return true
	}
	p.startup.pageFailure.Store(&problem)
	p.slot.report(p.workerProcess, trialFailedEvent{p.ID})
	return false
}
