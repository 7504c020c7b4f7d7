package reconcile

import (
	"math"
	"time"
)

// ResponseCounts holds how many requests the workers of a release have served, and how many ended in a server error.
type ResponseCounts struct{ Requests, Failed uint64 }

// minFailures is the number of failed requests needed for a meaningful error rate.
const minFailures = 10

// After replacing all workers, a rollout waits a limited time for the new release to serve enough requests for a comparison.
const (
	minResponses     = 100
	normalWait       = 2 * time.Second
	elevatedRateWait = 10 * time.Second
)

// IsWorse reports whether a release fails clearly more often than the previous one: over twice the rate, and one percentage point more.
func IsWorse(current, previous ResponseCounts) bool {
	return current.Failed >= minFailures && LooksWorse(current, previous)
}

// LooksWorse is like IsWorse but needs only half as many failures, which is enough for a warning.
func LooksWorse(current, previous ResponseCounts) bool {
	if current.Failed < minFailures/2 || !isRateElevated(current, previous) {
		return false
	}
	// With few requests, the previous release may have avoided its usual errors by chance. Three standard deviations rule that out.
	rate, prevFailed := float64(current.Failed)/float64(current.Requests), float64(previous.Failed)
	return rate > 0.5 || rate*float64(previous.Requests) > prevFailed+3*math.Sqrt(prevFailed+1)
}

func isRateElevated(cur, prev ResponseCounts) bool {
	rate, prevRate := float64(cur.Failed)/float64(max(cur.Requests, 1)), float64(prev.Failed)/float64(max(prev.Requests, 1))
	return rate > 2*prevRate && rate > prevRate+0.01
}

// NeedsResponses reports whether a rollout that has replaced all workers should wait for more requests. Idle sites do not wait.
func NeedsResponses(current, previous ResponseCounts, waited time.Duration) bool {
	if current.Failed < minFailures && isRateElevated(current, previous) {
		return waited < elevatedRateWait
	}
	return current.Requests+previous.Requests > 0 && current.Requests < minResponses && waited < normalWait
}
