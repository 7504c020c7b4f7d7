package supervisor

import (
	"cmp"
	"time"

	"meshnode/node/workers/supervisor/nodeipc"
)

const (
	// A check delayed by more than this means that the node itself was stalled, so missing heartbeats prove nothing.
	maxCheckDelay = 100 * time.Millisecond
	catchUpTime   = 50 * time.Millisecond // time to read queued heartbeats after a stall
	// Workers that fell silent within this time of each other may have the same cause, such as a stalled server or a burst.
	sharedStallSpread = 700 * time.Millisecond
)

// Traffic provides information about each app's clients.
type Traffic interface {
	// StickyWait returns how long clients wait for an unresponsive worker before they are sent to another.
	StickyWait(app string) time.Duration
	// IsIdle reports whether the app has had no client on this node for a while. If so, wake is called when the next one arrives.
	IsIdle(app string, wake func()) bool
	// TimeSinceStreamed returns for how long a worker has sent nothing on its WebSockets and event streams, if it ever has.
	TimeSinceStreamed(w Worker) (silence time.Duration, isKnown bool)
}

// shortenSilence takes a worker's last message on a stream for a sign of life. An event loop that works through thousands of them needs
// seconds until its next heartbeat, and is not blocked.
func (p *workerProcess) shortenSilence(silence time.Duration) time.Duration {
	const maxHangLimits = 3 // an endless loop can send messages too
	if silence < nodeipc.QuietAfter || silence > maxHangLimits*p.spec.Health.Hang || p.sup.o.Traffic == nil {
		return silence
	}
	sinceStreamed, isKnown := p.sup.o.Traffic.TimeSinceStreamed(p.Worker)
	if !isKnown {
		return silence
	}
	return min(silence, max(sinceStreamed, time.Millisecond))
}

// heartbeatChecker unroutes Node.js workers that are quiet: their heartbeat is overdue because the event loop is blocked. Under traffic,
// workers send a heartbeat every 100 ms; workers of an idle app only respond to a ping each second. Checks run when a heartbeat can first
// be overdue, and when an overdue one arrives. Only the monitor's goroutine may run them.
type heartbeatChecker struct {
	sup    *Supervisor
	wakeup chan struct{} // an idle app has a client again, or a quiet worker sent a heartbeat
	timer  *time.Timer
	due    time.Time // when the timer fires; zero = stopped

	pausedUntil time.Time // end of the catchUpTime after a stall
}

func newHeartbeatChecker(s *Supervisor) *heartbeatChecker {
	return &heartbeatChecker{sup: s, wakeup: make(chan struct{}, 1), timer: stoppedTimer()}
}

func (h *heartbeatChecker) requestCheck() { trySignal(h.wakeup) }

// updateIdleWorkers stops the heartbeat timer in the workers of idle apps (SetResting), and restarts it in the others.
func (h *heartbeatChecker) updateIdleWorkers() {
	idle := make(map[string]bool)
	for _, p := range h.sup.listServingWorkers() {
		if p.Channel == nil {
			continue
		}
		if _, known := idle[p.App]; !known {
			idle[p.App] = h.sup.o.Traffic != nil && h.sup.o.Traffic.IsIdle(p.App, h.requestCheck)
		}
		_ = p.Channel.SetResting(idle[p.App]) // a worker that does not read its channel is detected as quiet
	}
}

func (h *heartbeatChecker) scheduleCheck(d time.Duration) {
	h.due = time.Now().Add(d)
	h.timer.Reset(d)
}

// checkWorkers unroutes quiet workers and routes the others again. If all workers of an app are quiet, those heard last stay routed: the
// whole server may be stalled, and no worker would be left. A negative Health.Hang disables the check.
func (h *heartbeatChecker) checkWorkers() {
	if !h.due.IsZero() && time.Since(h.due) > maxCheckDelay {
		h.scheduleCheck(catchUpTime)
		h.pausedUntil = h.due
	}
	if time.Now().Before(h.pausedUntil) {
		return
	}
	var nextCheck time.Duration // until the next heartbeat can be overdue
	quiet, responsive := make(map[*workerProcess]bool), make(map[string]bool)
	silence, shortest := make(map[*workerProcess]time.Duration), make(map[string]time.Duration)
	workers := h.sup.listServingWorkers()
	for _, p := range workers {
		if p.Channel != nil && p.spec.Health.Hang >= 0 {
			p.routing.overdue.Store(true) // set first, so that a concurrent heartbeat is not missed
			waited := p.shortenSilence(p.Channel.Awaited())
			// A heartbeat is overdue after QuietAfter, or after the app's Traffic.StickyWait (returned by o.tie) if that is longer.
			left := max(nodeipc.QuietAfter, h.sup.o.tie(p.App)) - waited
			quiet[p] = left <= 0
			silence[p], shortest[p.App] = waited, min(waited, cmp.Or(shortest[p.App], waited))
			p.routing.overdue.Store(quiet[p])
			if waited > 0 &&
				left > 0 &&
				(nextCheck == 0 || left < nextCheck) {
				nextCheck = left
			}
		}
		responsive[p.App] = responsive[p.App] || !quiet[p]
	}
	for _, p := range workers {
		p.setQuiet(quiet[p] && (responsive[p.App] || silence[p]-shortest[p.App] > sharedStallSpread))
	}
	h.due = time.Time{}
	if h.timer.Stop(); nextCheck > 0 {
		h.scheduleCheck(min(nextCheck, nodeipc.QuietAfter)) // capped, because StickyWait may shrink meanwhile
	}
}
