package supervisor

import (
	"time"

	"meshnode/node/supervisor/nodeipc"
)

const (
	// A check that comes this late says nothing about workers: the node itself did not run.
	checkTooLate = 100 * time.Millisecond
	catchUpTime  = 50 * time.Millisecond // for their reports to be read after that
)

// Traffic knows about the clients of each app.
type Traffic interface {
	// Tie is how long clients wait for a quiet worker, rather than go to another one.
	Tie(app string) time.Duration
	// IsIdle reports whether an app has had no client here for a while. If so, the next client calls wake.
	IsIdle(app string, wake func()) bool
}

// heartbeats keeps Node.js workers out of the routing while their event loop is blocked. Under traffic they report every 100 ms. Workers of
// an idle app have no timer, and only answer the ping of each second. It checks when a report can first be overdue, and when an overdue
// one arrives. The monitor's goroutine owns it.
type heartbeats struct {
	sup   *Supervisor
	woken chan struct{} // an idle app has a client again, or a quiet worker has reported
	timer *time.Timer
	due   time.Time // of the timer; zero = it is stopped

	caughtUp time.Time // no check before then
}

func newHeartbeats(s *Supervisor) *heartbeats {
	return &heartbeats{sup: s, woken: make(chan struct{}, 1), timer: stoppedTimer()}
}

func (h *heartbeats) wake() { wake(h.woken) }

// followTraffic lets the workers of idle apps rest, and wakes the others.
func (h *heartbeats) followTraffic() {
	idle := make(map[string]bool)
	for _, p := range h.sup.serving() {
		if p.Channel == nil {
			continue
		}
		if _, known := idle[p.App]; !known {
			idle[p.App] = h.sup.o.Traffic != nil && h.sup.o.Traffic.IsIdle(p.App, h.wake)
		}
		_ = p.Channel.SetResting(idle[p.App]) // a worker that does not read its channel is found quiet
	}
}

func (h *heartbeats) checkIn(d time.Duration) {
	h.due = time.Now().Add(d)
	h.timer.Reset(d)
}

// check takes quiet workers out of the routing, and the others back in. If all of an app's are quiet, this server may be held up, and no
// worker would be left: then all stay in.
func (h *heartbeats) check() {
	if !h.due.IsZero() && time.Since(h.due) > checkTooLate {
		h.checkIn(catchUpTime)
		h.caughtUp = h.due
	}
	if time.Now().Before(h.caughtUp) {
		return
	}
	var first time.Duration // until the next worker can be quiet
	quiet, reports := make(map[*workerProcess]bool), make(map[string]bool)
	all := h.sup.serving()
	for _, p := range all {
		if p.Channel != nil && p.spec.Health.Hang >= 0 {
			p.place.overdue.Store(true) // before the look, so that no report slips in between
			waited := p.Channel.Awaited()
			left := max(nodeipc.QuietAfter, h.sup.o.tie(p.App)) - waited
			quiet[p] = left <= 0
			p.place.overdue.Store(quiet[p])
			if waited > 0 && left > 0 && (first == 0 || left < first) {
				first = left
			}
		}
		reports[p.App] = reports[p.App] || !quiet[p]
	}
	for _, p := range all {
		p.hush(quiet[p] && reports[p.App])
	}
	h.due = time.Time{}
	if h.timer.Stop(); first > 0 {
		h.checkIn(min(first, nodeipc.QuietAfter)) // the tie may shrink
	}
}
