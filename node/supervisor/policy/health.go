package policy

import (
	"errors"
	"sync"
	"syscall"
	"time"
)

// trialTime is how long all workers of an app fail before a fresh one is tried beside them.
const trialTime = 2 * time.Minute

// blameSamples is how many samples must find a worker failing on its own before it is replaced. Other servers may see theirs fail only at
// the second, and their reports arrive after it.
const blameSamples = 3

// ErrNotListening is the result of a check that has no port to ask.
var ErrNotListening = errors.New("the worker does not listen")

// Health takes one worker out after Fall failed checks, and replaces it after twice as many.
type Health struct {
	Fall, Rise int

	mu                     sync.Mutex // guards all below
	problem                string
	failed, passed, blamed int // in a row
	isClosed               bool
	allFailSince           time.Time
}

// HealthSample describes the other workers of the app.
type HealthSample struct {
	NoneHealthyHere bool
	// AllFail needs at least two workers in the cluster. The cause is then elsewhere, and new ones would only add load.
	AllFail bool
	// MayTryFresh holds for one worker, whose successor starts first, and so takes its place only if it passes.
	MayTryFresh bool
}

// Record takes the result of a check.
func (h *Health) Record(err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.isClosed = errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, ErrNotListening); err != nil {
		if h.passed, h.failed = 0, h.failed+1; h.failed >= h.Fall {
			h.problem = "its health check fails: " + err.Error()
		}
	} else if h.passed, h.failed = h.passed+1, 0; h.passed >= h.Rise {
		h.problem, h.allFailSince = "", time.Time{}
	}
}

// IsHealthy is true until the checks fail.
func (h *Health) IsHealthy() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.problem == ""
}

// Check is called once a second.
func (h *Health) Check(s HealthSample, now time.Time) Verdict {
	h.mu.Lock()
	defer h.mu.Unlock()
	v := Verdict{Unfit: h.problem, LastResort: h.problem != "" && s.NoneHealthyHere && !h.isClosed}
	switch h.blamed++; {
	case h.problem == "":
		h.blamed = 0
	case v.LastResort && s.AllFail:
		h.blamed, h.failed = 0, min(h.failed, h.Fall) // so that the first worker to recover does not doom the others
		if h.allFailSince.IsZero() {
			h.allFailSince = now
		} else if s.MayTryFresh && now.Sub(h.allFailSince) >= trialTime {
			v.Replace = h.problem
		}
	case h.blamed >= blameSamples && h.failed >= 2*h.Fall:
		v.Replace = h.problem
	}
	return v
}
