package tick

import "time"

// Until returns the time until the clock shows a multiple of d. Timers that use it wake the process together, and on an idle server a
// wake-up costs more than the work that follows.
func Until(d time.Duration) time.Duration {
	now := time.Now()
	return now.Truncate(d).Add(d).Sub(now)
}
