package stats

import (
	"math/bits"
	"time"
)

// Buckets is the number of histogram buckets. Their upper bounds are 0.25, 0.375, 0.5, 0.75 ms and so on up to 65 s; the last is unbounded.
// The bounds must never change: nodes exchange histograms, and count.cjs in the Node.js preload uses the same ones.
const Buckets = 38

const unit = 125 * time.Microsecond

// Histogram counts requests by their duration.
type Histogram [Buckets]uint64

// BucketOf returns the first bucket whose upper bound is at least d. Each power of two has two buckets, chosen by the second-highest bit.
func BucketOf(d time.Duration) int {
	units := uint64(max(d-1, 0) / unit)
	if units < 2 {
		return 0
	}
	shift := bits.Len64(units) - 2
	return min(2*shift+int(units>>shift&1)+1, Buckets-1)
}

// Bound returns a bucket's inclusive upper bound. For the last bucket it returns the next value of the series.
func Bound(bucket int) time.Duration { return unit * time.Duration(2+bucket%2) << (bucket / 2) }

// CountFrom returns the number of requests in a bucket and all later ones.
func (h *Histogram) CountFrom(bucket int) (n uint64) {
	for _, count := range h[bucket:] {
		n += count
	}
	return n
}

// Quantile estimates the q-quantile of the durations. It returns 0 for an empty histogram.
func (h *Histogram) Quantile(q float64) time.Duration {
	rank, lower := q*float64(h.CountFrom(0)), time.Duration(0)
	for i, count := range h {
		if count > 0 && rank <= float64(count) {
			return lower + time.Duration(float64(Bound(i)-lower)*rank/float64(count))
		}
		rank, lower = rank-float64(count), Bound(i)
	}
	return 0
}
