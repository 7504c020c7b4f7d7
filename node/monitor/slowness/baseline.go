package slowness

import (
	"time"

	"meshnode/balancer/stats"
)

// baseline is an exponentially decaying sum of the request statistics of past steps (5-second samples).
type baseline struct {
	durations [stats.Buckets]float64 // latency histogram, including overdue (long-running, possibly unfinished) requests
	time      stats.Phases           // total seconds in the queue, worker and client phases
	completed float64                // number of requests summed in the time field
	errors    float64                // 4xx (Classes[3]) and 5xx responses
	steps     float64                // number of steps, decayed like the sums
}

// addStep adds a step, whose weight falls to about a third (1/e) after decaySteps further steps.
func (b *baseline) addStep(r *stats.Requests, decaySteps float64) {
	decay := 1 - 1/decaySteps
	for i, count := range r.WithOverdue() {
		b.durations[i] = b.durations[i]*decay + float64(count)
	}
	b.completed = b.completed*decay + float64(r.Durations.CountFrom(0))
	b.errors = b.errors*decay + countErrors(r)
	b.time, b.steps = r.Time.Plus(b.time, decay), b.steps*decay+1
}

func countErrors(r *stats.Requests) float64 { return float64(r.Classes[3] + r.Failed()) }

// countRange returns the number of requests in the latency buckets [from, to).
func (b *baseline) countRange(from, to int) (n float64) {
	for _, count := range b.durations[max(from, 0):min(max(to, from, 0), stats.Buckets)] {
		n += count
	}
	return n
}

func (b *baseline) countAll() float64 { return b.countRange(0, stats.Buckets) }

// expectedPerStep returns the usual requests per step in a bucket or an adjacent one, whichever is highest.
func (b *baseline) expectedPerStep(bucket int) float64 {
	return max(b.countRange(bucket-1, bucket), b.durations[bucket], b.countRange(bucket+1, bucket+2)) / max(b.steps, 1)
}

func (b *baseline) medianLatency() time.Duration {
	var h stats.Histogram
	for i, count := range b.durations {
		h[i] = uint64(count * 1000)
	}
	return h.Quantile(0.5)
}
