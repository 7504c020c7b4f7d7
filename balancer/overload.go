package balancer

import "time"

// A Node.js worker that accepts by itself has a queue of its own, in the kernel, which takes thousands: when more come than it serves, all of them are answered too
// late. So once such queues are long, at every worker, the node accepts in their place and gives each worker what it takes; the others wait in the app's queue, which
// is kept short.
const (
	lineMany   = 64                     // connections that wait for one worker (count): as many come at once without harm
	lineLong   = 300 * time.Millisecond // that the last of them would wait, as quickly as the worker accepts
	paceMemory = time.Second            // in which a worker's pace is taken
	calmBefore = time.Second            // with nobody waiting, before workers accept by themselves again
)

// line is what waits until a worker accepts it, and how quickly it does.
type line struct {
	waits int
	taken uint64  // by the worker, as of its last report
	pace  float64 // accepted a second, smoothed
	heard time.Time
}

// accepted takes in that the worker has accepted so many in its life.
func (l *line) accepted(taken uint64, now time.Time) {
	if dt := now.Sub(l.heard); !l.heard.IsZero() && taken >= l.taken && dt > 0 {
		l.pace += (float64(taken-l.taken)/dt.Seconds() - l.pace) * min(float64(dt)/float64(paceMemory), 1)
	}
	l.taken, l.heard = taken, now
}

func (l *line) long() bool {
	return l.waits >= lineMany && float64(l.waits) > l.pace*lineLong.Seconds()
}

// crowded notes whether the workers are overloaded: so many wait for this one.
func (l *ledger) crowded(w *workerState, waits int) bool {
	if w.direct.line.waits = waits; !w.direct.line.long() {
		return false
	}
	for _, w := range l.order {
		if !w.direct.line.long() {
			return false
		}
	}
	return true
}

// overloaded tells that workers are to accept nothing by themselves. Where connections are limited, or clients have a worker of their own, that decides.
func (q *queue) overloaded(set *Settings, now time.Time) bool {
	switch {
	case q.crowded.IsZero() || set.MaxConnections > 0 || set.tied():
		return false
	case q.line.n > 0:
		q.crowded = now
	case now.Sub(q.crowded) >= calmBefore:
		q.crowded = time.Time{}
		return false
	}
	return true
}

// busy says how a connection waits for workers that take nothing at this moment: at the door, where all others wait behind it, or in the queue.
func (v *view) busy() error {
	if v.over {
		return ErrFull
	}
	return ErrBusy
}
