package tick

import "time"

// Until returns the time until the next multiple of d on the wall clock. Timers aligned this way share one wake-up, which on an idle server
// costs more than the work that follows.
func Until(d time.Duration) time.Duration {
	now := time.Now()
	return now.Truncate(d).Add(d).Sub(now)
}
