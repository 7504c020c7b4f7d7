package traffic

import (
	"fmt"
	"time"
)

// Goal is what meshnode has to reach in a scenario without any setting. A zero field asks for nothing.
type Goal struct {
	Good      float64 // share of good answers
	GoodTimes float64 // the same, as a multiple of tuned HAProxy's
	P95Times  float64 // p95 at most, as a multiple of tuned HAProxy's
}

// Check returns what a result misses, or "".
func (g Goal) Check(good, theirGood float64, p95, theirP95 time.Duration) string {
	const rounding = 1e-9
	if least := max(g.Good, g.GoodTimes*theirGood); good < least-rounding {
		return fmt.Sprintf("less than %.1f %% good", 100*least)
	}
	if most := time.Duration(g.P95Times * float64(theirP95)); most > 0 && p95 > most {
		return fmt.Sprintf("p95 above %d ms", most.Milliseconds())
	}
	return ""
}
