package relay

import "time"

// rush tells how much a loop has to do.
type rush struct {
	since int64 // nanoseconds, of this period
	n     int   // events in it
	on    bool  // there were so many in the period before that the time of each does not matter
	brisk bool  // there was one each millisecond, or more
}

const (
	rushPeriod  = int64(10 * time.Millisecond)
	rushEvents  = 200 // in a period
	briskEvents = 10  // in a period
)

func (r *rush) count(n int, now int64) {
	if now-r.since >= rushPeriod {
		timely := now-r.since < 2*rushPeriod
		r.on, r.brisk = timely && r.n >= rushEvents, timely && r.n >= briskEvents
		r.since, r.n = now, 0
	}
	r.n += n
}
