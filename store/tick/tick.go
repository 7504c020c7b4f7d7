package tick

import "time"

// Until returns the time until the next wall-clock multiple of d. Aligned timers share one wake-up, the main cost on an idle server.
func Until(d time.Duration) time.Duration {
	now := time.Now()
	return now.Truncate(d).Add(d).Sub(now)
}
