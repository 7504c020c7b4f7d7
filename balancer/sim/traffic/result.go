package traffic

import (
	"slices"
	"time"
)

const (
	warmUp   = 2 * time.Second // is left out of a result
	lastPart = 5 * time.Second // of a run, in which the faulty server's share is taken
)

// Result is what the clients of a run have seen.
type Result struct {
	Length                  time.Duration // Length of the run
	Sent, Answered, Refused int
	late, lateByFaulty      int
	times                   []time.Duration
}

// Add counts a request that has ended at a time of the run. status is 0 if its client has given up.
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
	if r.Answered++; !request.Untimed {
		r.times = append(r.times, ended-request.At)
	}
	if request.At > r.Length-lastPart {
		if r.late++; server == Faulty {
			r.lateByFaulty++
		}
	}
}

// Good is the share of requests that were answered with 200 in time.
func (r *Result) Good() float64 { return float64(r.Answered) / float64(max(r.Sent, 1)) }

// FaultyShare is the faulty server's share of the good answers at the end of the run.
func (r *Result) FaultyShare() float64 { return float64(r.lateByFaulty) / float64(max(r.late, 1)) }

// P95 is the 95th percentile of the times of the good answers.
func (r *Result) P95() time.Duration {
	if len(r.times) == 0 {
		return 0
	}
	slices.Sort(r.times)
	return r.times[len(r.times)*95/100]
}
