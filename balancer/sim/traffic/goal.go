package traffic

import (
	"fmt"
	"time"
)

// Goal is the result that meshnode must reach in a scenario with default settings. Zero fields are not checked.
type Goal struct {
	SuccessRate   float64 // min fraction of successful requests
	SuccessFactor float64 // min success rate, as a multiple of tuned HAProxy's
	P95Factor     float64 // max p95 latency, as a multiple of tuned HAProxy's
}

// Check describes how a result misses the goal, or returns "" if the goal is met.
func (g Goal) Check(rate, haproxyRate float64, p95, haproxyP95 time.Duration) string {
	const epsilon = 1e-9
	if minRate := max(g.SuccessRate, g.SuccessFactor*haproxyRate); rate < minRate-epsilon {
		return fmt.Sprintf("less than %.1f %% good", 100*minRate)
	}
	if maxP95 := time.Duration(g.P95Factor * float64(haproxyP95)); maxP95 > 0 && p95 > maxP95 {
		return fmt.Sprintf("p95 above %d ms", maxP95.Milliseconds())
	}
	return ""
}
