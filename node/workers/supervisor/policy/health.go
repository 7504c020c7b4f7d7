package policy

import (
	"errors"
	"sync"
	"syscall"
	"time"
)

// freshWorkerDelay is how long all workers of an app must fail before a fresh worker is tried beside them.
const freshWorkerDelay = 2 * time.Minute

// minSoloFailures is how many samples must show a worker failing alone before it is replaced. Other servers may notice the same failure
// only at the second sample, and their reports arrive later still.
const minSoloFailures = 3

// ErrNotListening is the result of a check on a worker that has no port to probe.
var ErrNotListening = errors.New("the worker does not listen")

// Health unroutes a worker after Fall failed checks and replaces it after twice as many. Rise passed checks make it healthy again.
type Health struct {
	Fall, Rise int

	mu                           sync.Mutex // guards the fields below
	problem                      string
	failed, passed, soloFailures int // consecutive counts
	portClosed                   bool
	allFailSince                 time.Time
}

// HealthSample describes the other workers of the app.
type HealthSample struct {
	NoneHealthyHere bool // no worker on this server is healthy
	// AllFail is set if the cluster has at least two workers and all fail. The cause is then external, and restarts only add load.
	AllFail bool
	// MayTryFresh is set for one worker. Its successor starts beside it, and replaces it only after passing the check.
	MayTryFresh bool
}

// Record adds the result of a health check.
func (h *Health) Record(err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.portClosed = errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, ErrNotListening); err != nil {
		if h.passed, h.failed = 0, h.failed+1; h.failed >= h.Fall {
			h.problem = "its health check fails: " + err.Error()
		}
	} else if h.passed, h.failed = h.passed+1, 0; h.passed >= h.Rise {
		h.problem, h.allFailSince = "", time.Time{}
	}
}

// IsHealthy reports whether the worker counts as healthy, as a new worker does.
func (h *Health) IsHealthy() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.problem == ""
}

// Check returns the verdict on the worker. A LastResort worker is unhealthy but keeps getting connections. Call it once a second.
func (h *Health) Check(s HealthSample, now time.Time) Verdict {
	h.mu.Lock()
	defer h.mu.Unlock()
	v := Verdict{Unfit: h.problem, LastResort: h.problem != "" && s.NoneHealthyHere && !h.portClosed}
	switch h.soloFailures++; {
	case h.problem == "":
		h.soloFailures = 0
	case v.LastResort && s.AllFail:
		h.soloFailures, h.failed = 0, min(h.failed, h.Fall) // capped, so that the others are not replaced once one recovers
		if h.allFailSince.IsZero() {
			h.allFailSince = now
		} else if s.MayTryFresh && now.Sub(h.allFailSince) >= freshWorkerDelay {
			v.Replace = h.problem
		}
	case h.soloFailures >= minSoloFailures && h.failed >= 2*h.Fall:
		v.Replace = h.problem
	}
	return v
}
