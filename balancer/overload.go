package balancer

import "time"

// A Node.js worker that accepts connections directly has a kernel accept queue that holds thousands, so under overload every response is
// late. Once all workers have long queues, the node takes over accepting and holds the excess in the app's queue, which is kept short.
const (
	minLongQueue     = 64                     // connections per worker; fewer are a harmless burst
	maxAcceptDelay   = 300 * time.Millisecond // a queue that takes longer to drain is long
	acceptRateWindow = time.Second
	overloadGrace    = time.Second // time with an empty queue before workers accept directly again
)

type acceptQueue struct {
	length     int
	accepted   uint64  // total as of the worker's last report
	rate       float64 // accepts per second, smoothed
	reportedAt time.Time
}

func (q *acceptQueue) updateRate(total uint64, now time.Time) {
	if dt := now.Sub(q.reportedAt); !q.reportedAt.IsZero() && total >= q.accepted && dt > 0 {
		q.rate += (float64(total-q.accepted)/dt.Seconds() - q.rate) * min(float64(dt)/float64(acceptRateWindow), 1)
	}
	q.accepted, q.reportedAt = total, now
}

func (q *acceptQueue) isLong() bool {
	return q.length >= minLongQueue && float64(q.length) > q.rate*maxAcceptDelay.Seconds()
}

// detectOverload records the length of w's accept queue (direct.line) and reports whether all ready workers (l.order) have long queues.
func (l *ledger) detectOverload(w *workerState, length int) bool {
	if w.direct.line.length = length; !w.direct.line.isLong() {
		return false
	}
	for _, w := range l.order {
		if !w.direct.line.isLong() {
			return false
		}
	}
	return true
}

// isCrowded reports whether workers must stop accepting directly. It is false with a connection limit or with clients tied to workers by
// hash. It lasts while clients wait in the line.
func (qp *queuePolicy) isCrowded(line *lane, settings *Settings, now time.Time) bool {
	switch {
	case qp.crowdedAt.IsZero() || settings.MaxConnections > 0 || settings.tied():
		return false
	case line.n > 0:
		qp.crowdedAt = now
	case now.Sub(qp.crowdedAt) >= overloadGrace:
		qp.crowdedAt = time.Time{}
		return false
	}
	return true
}

func (q *queue) isOverloaded(settings *Settings, now time.Time) bool {
	return q.policy.isCrowded(&q.line, settings, now)
}

// blockedError selects where a connection waits while no worker accepts: in the app's queue under overload (ErrFull), otherwise at the
// listener, ahead of all later connections (ErrBusy).
func (v *view) blockedError() error {
	if v.over {
		return ErrFull
	}
	return ErrBusy
}
