package traffic

import (
	"slices"
	"time"
)

const (
	warmUp      = 2 * time.Second // excluded from results
	finalWindow = 5 * time.Second // the end of a run, over which FaultyShare is measured
)

// Result summarizes a run as the clients saw it.
type Result struct {
	Length                   time.Duration // duration of the run
	Sent, Succeeded, Refused int
	finalTotal, finalFaulty  int // successes in finalWindow: all, and by the faulty server
	latencies                []time.Duration
}

// Add records a finished request, unless it fails by design (Broken). ended is relative to the run's start; status 0 is a client timeout.
func (r *Result) Add(request Request, status, server int, ended time.Duration) {
	if request.At <= warmUp || request.Broken {
		return
	}
	if r.Sent++; status == 503 {
		r.Refused++
	}
	if status != 200 {
		return
	}
	if r.Succeeded++; !request.Untimed {
		r.latencies = append(r.latencies, ended-request.At)
	}
	if request.At > r.Length-finalWindow {
		if r.finalTotal++; server == Faulty {
			r.finalFaulty++
		}
	}
}

// SuccessRate returns the fraction of requests that got a 200 in time.
func (r *Result) SuccessRate() float64 { return float64(r.Succeeded) / float64(max(r.Sent, 1)) }

// FaultyShare returns the faulty server's share of the successful responses at the end of the run.
func (r *Result) FaultyShare() float64 { return float64(r.finalFaulty) / float64(max(r.finalTotal, 1)) }

// P95 returns the 95th percentile latency of the successful requests.
func (r *Result) P95() time.Duration {
	if len(r.latencies) == 0 {
		return 0
	}
	slices.Sort(r.latencies)
	return r.latencies[len(r.latencies)*95/100]
}
