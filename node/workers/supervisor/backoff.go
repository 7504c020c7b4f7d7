package supervisor

import "time"

// The restart curve: PM2's exp_backoff_restart_delay, on by default.
const (
	backoffFactor = 1.5
	backoffMax    = 15 * time.Second
	backoffReset  = 30 * time.Second // a worker that lived this long starts the curve anew
	// servingMax ends the curve for a worker that crashes while it serves. Its start has worked, and the next client may be harmless.
	servingMax = time.Second
)

// backoff is the delay before the next start of a slot's worker.
type backoff struct {
	delay    time.Duration
	failures int       // failed starts in a row
	since    time.Time // when the first of its workers was started
}

// run is how a worker's life went.
type run struct {
	uptime     time.Duration // 0 for one that never got ready
	well       bool          // it ended as a program does that has done its work
	wasServing bool
}

// next returns how long to wait after a worker, and whether the slot should be given up instead.
//
// PM2 counts short lives, whatever the exit code, for no longer than min_uptime x max_restarts after a start by the operator. Polls and jobs
// that run again and again rest on that, and so do apps that wait for a database with a restart_delay of some seconds. A crash whose waits nobody
// has settled counts for ever: they grow, so that the time would be over before the number is reached.
func (b *backoff) next(r Restart, last run, now time.Time) (delay time.Duration, giveUp bool) {
	if b.since.IsZero() {
		b.since = now.Add(-last.uptime)
	}
	short := last.uptime < r.MinUptime && !last.wasServing
	switch {
	case r.Delay > 0:
		b.delay = r.Delay
	case b.delay == 0 || last.uptime >= backoffReset || last.well && !short:
		b.delay = r.Backoff
	case last.wasServing:
		b.delay = min(time.Duration(float64(b.delay)*backoffFactor), max(servingMax, r.Backoff))
	default:
		b.delay = min(time.Duration(float64(b.delay)*backoffFactor), backoffMax)
	}
	over := (last.well || r.Settled) && now.Sub(b.since) >= r.MinUptime*time.Duration(r.Max)
	switch {
	case last.wasServing && last.uptime < r.MinUptime:
	case !short:
		b.failures = 0
	case !over:
		b.failures++
	}
	return b.delay, r.Max > 0 && short && !over && b.failures >= r.Max
}

// restAfter is how long a release that did not come up in the place of an older one is left alone after so many failures: 1 s, 2 s, ... 30 s.
func restAfter(failures int) time.Duration {
	return min(time.Second<<min(failures-1, 5), backoffReset)
}
