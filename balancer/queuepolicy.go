package balancer

import (
	"math"
	"time"
)

// A line that does not empty gets more clients than are served. However long they wait, as many are refused in the end. So a standing line
// of connections is kept short, as in CoDel (RFC 8289).
const (
	standAfter    = 2 * time.Second // a line stands if it has not been empty for this long,
	standTimes    = 3               // and for this many times QueueTimeout, because a rush may last longer than any client waits
	standShare    = 5               // a new client must then expect to wait at most this part of QueueTimeout,
	standServices = 10              // or this many service times, whichever is longer
)

// queuePolicy decides which clients join a queue's line (admit), how long each waits (findDeadline) and their order (findNext).
//
// Under overload, gated requests are served newest first and the old ones expire. All other clients, here called connections, keep their
// order and new ones are refused. An app with a site and a port has both kinds in one line.
type queuePolicy struct {
	begunAt   time.Time        // since when the line is not empty
	backlog   backlog          // detects an overload of gated requests
	demand    connectionDemand // detects an overload of connections
	crowdedAt time.Time        // when the workers' accept queues were last too long; zero = long ago
	placedAt  time.Time        // when a client of the line last got a target
	placed    float64          // countPlaced as of placedAt
}

// admit counts a client that found no room, and reports whether it may join the line. One that was admitted before always may.
func (qp *queuePolicy) admit(line *lane, a *Attempt, pick *pickSummary) bool {
	if a.gated {
		return true
	}
	qp.demand.countArrival(line, pick.now) // also if a target has returned it, because it was counted as placed
	if a.Queued {
		return true
	}
	limit := pick.set.findStandingWait(qp.isCrowded(line, pick.set, pick.now), pick.median)
	stands := line.n > 0 && pick.now.Sub(qp.begunAt) >= max(standAfter, standTimes*pick.set.QueueTimeout, limit)
	return !stands || float64(line.n) <= qp.countPlaced(limit, pick.now)
}

// noteJoined follows the entry of a client into the line. countWorkers is called only if the line may be overloaded.
func (qp *queuePolicy) noteJoined(line *lane, a *Attempt, pick *pickSummary, countWorkers func() int) {
	if !a.Queued && !a.gated {
		a.Deadline = pick.now.Add(pick.set.QueueTimeout)
	}
	if line.n == 1 {
		qp.begunAt, qp.backlog = pick.now, backlog{}
	}
	qp.backlog.grow(line.first, pick.now.Sub(qp.begunAt), pick, countWorkers)
}

// notePlaced records that a client of the line has got a target.
func (qp *queuePolicy) notePlaced(pick *pickSummary) {
	qp.backlog.size--
	qp.demand.placed++
	qp.placed, qp.placedAt = qp.countPlaced(pick.set.findStandingWait(pick.isCrowded, pick.median), pick.now)+1, pick.now
}

// countPlaced estimates how many clients of the line got a target in the last period.
func (qp *queuePolicy) countPlaced(period time.Duration, now time.Time) float64 {
	return qp.placed * math.Exp(-float64(now.Sub(qp.placedAt))/float64(period))
}

// findDeadline returns when a client of the line is refused.
func (qp *queuePolicy) findDeadline(a *Attempt, pick *pickSummary) time.Time {
	maxWait := pick.set.BurstTimeout
	if qp.backlog.shedding {
		maxWait = pick.set.shedTimeout()
	}
	switch {
	case pick.isFatal: // those that wait would go on ending workers after the trouble
		return a.ArrivedAt.Add(min(ReadyTimeout, maxWait))
	case a.gated:
		return a.ArrivedAt.Add(maxWait)
	}
	return a.Deadline
}

// extendDeadline lets a connection wait beyond the default QueueTimeout while the line moves, so that a burst is served whole.
func (qp *queuePolicy) extendDeadline(line *lane, a *Attempt, set *Settings, now time.Time) {
	switch step := set.QueueTimeout / standShare; {
	case a.gated && a.isInLine(): // waiting for a busy worker does not count against ReadyTimeout
		a.Deadline = now.Add(ReadyTimeout)
	case a.gated || !a.Queued || qp.demand.detectOverload(line, set, now):
	case set.BurstTimeout > set.QueueTimeout && now.Sub(qp.placedAt) < step && now.Sub(a.ArrivedAt) < set.BurstTimeout:
		a.Deadline = later(a.Deadline, now.Add(step))
	}
}

// findNext returns the client that gets the next free place, or nil.
func (qp *queuePolicy) findNext(line *lane) *Attempt {
	if qp.backlog.newestFirst {
		return line.last
	}
	return line.first
}

// findStandingWait returns how long a new client of a standing line may expect to wait. At crowded workers the service time is ignored,
// because it is mostly waiting.
func (s *Settings) findStandingWait(isCrowded bool, service time.Duration) time.Duration {
	limit := max(s.QueueTimeout/standShare, time.Millisecond)
	if isCrowded {
		return limit
	}
	return max(limit, standServices*service)
}

// shedTimeout is how long a request may wait under sustained overload.
func (s *Settings) shedTimeout() time.Duration { return max(s.QueueTimeout/10, time.Millisecond) }
