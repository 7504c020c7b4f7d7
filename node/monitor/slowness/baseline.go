package slowness

import (
	"time"

	"meshnode/balancer/stats"
)

// baseline is a sum of past steps in which older ones count less.
type baseline struct {
	durations [stats.Buckets]float64
	time      stats.Phases
	ended     float64 // the requests that time is of
	errors    float64 // 4xx and 5xx
	steps     float64
}

// absorb adds a step. memory is the number of steps after which one counts a third.
func (b *baseline) absorb(r *stats.Requests, memory float64) {
	keep := 1 - 1/memory
	for i, count := range r.Known() {
		b.durations[i] = b.durations[i]*keep + float64(count)
	}
	b.ended = b.ended*keep + float64(r.Durations.CountFrom(0))
	b.errors = b.errors*keep + countErrors(r)
	b.time, b.steps = r.Time.Plus(b.time, keep), b.steps*keep+1
}

func countErrors(r *stats.Requests) float64 { return float64(r.Classes[3] + r.Failed()) }

// count is the number of requests in the buckets from one up to, but without, another.
func (b *baseline) count(from, to int) (n float64) {
	for _, count := range b.durations[max(from, 0):min(max(to, from, 0), stats.Buckets)] {
		n += count
	}
	return n
}

func (b *baseline) total() float64 { return b.count(0, stats.Buckets) }

// perStep is the usual number of requests of a step in a bucket, or in one of its neighbours if they have more.
func (b *baseline) perStep(bucket int) float64 {
	return max(b.count(bucket-1, bucket), b.durations[bucket], b.count(bucket+1, bucket+2)) / max(b.steps, 1)
}

func (b *baseline) median() time.Duration {
	var h stats.Histogram
	for i, count := range b.durations {
		h[i] = uint64(count * 1000)
	}
	return h.Quantile(0.5)
}
