package balancer

import (
	"slices"
	"testing"
	"time"
)

// connectionLoad sends connections to one worker, which serves ten a second.
type connectionLoad struct {
	*rig
	claim   *PickResult
	waiters []*waiter
	refused int
	longest time.Duration // wait of a connection that was served
}

func newConnectionLoad(t *testing.T, maxConnections int) *connectionLoad {
	r, settings := newRig(t, Worker{ID: "w", Window: 1}), DefaultSettings()
	settings.MaxConnections = maxConnections
	r.p.Configure(settings)
	if maxConnections == 0 { // a long accept queue makes the node take over
		r.p.SetDirect("w", Direct{}, r.n)
		r.p.SetComing("w", 0, minLongQueue, r.n)
	}
	return &connectionLoad{rig: r}
}

// run offers a multiple of the worker's capacity.
func (l *connectionLoad) run(multiple int, duration time.Duration) {
	for end := l.n.Add(duration); l.n.Before(end); l.n = l.n.Add(100 * ms) {
		for range multiple {
			l.waiters = append(l.waiters, l.newWaiter(PickInfo{}))
		}
		l.waiters = slices.DeleteFunc(l.waiters, l.tryToPlace)
		if l.claim != nil {
			l.claim.Taken()
			l.claim.Done(DoneInfo{Now: l.n.Add(100 * ms)})
			l.claim = nil
		}
	}
}

func (l *connectionLoad) tryToPlace(w *waiter) (hasLeft bool) {
	step := l.next(w)
	switch {
	case step.Err == nil:
		l.claim, l.longest = &step.Claim, max(l.longest, l.n.Sub(w.ArrivedAt))
	case !step.ShouldWait():
		l.refused++
	}
	return !step.ShouldWait()
}

func TestConnectionsAreServedAgainSoonAfterAnOverload(t *testing.T) {
	for name, c := range map[string]struct {
		maxConnections int
		longest        time.Duration
	}{"busy workers": {0, 6 * time.Second}, "max_connections": {1, 11 * time.Second}} {
		for _, duration := range []time.Duration{20 * time.Second, 30 * time.Second, time.Minute} {
			l := newConnectionLoad(t, c.maxConnections)
			l.run(3, duration)
			l.run(0, 2*time.Second)
			if len(l.waiters) > 0 || l.longest > c.longest {
				t.Errorf("%s, 2 s after %v of overload: %d wait, and one has waited %v", name, duration, len(l.waiters), l.longest)
			}
		}
	}
}

func TestBurstOfConnectionsIsServedWhole(t *testing.T) {
	for name, c := range map[string]struct {
		maxConnections, multiple int
		duration                 time.Duration
	}{
		"at once, busy workers":    {0, 400, 100 * ms},
		"at once, max_connections": {1, 400, 100 * ms},
		"4 s, busy workers":        {0, 10, 4 * time.Second},
		"8 s, busy workers":        {0, 2, 8 * time.Second},
		"12 s, max_connections":    {1, 3, 12 * time.Second},
	} {
		l := newConnectionLoad(t, c.maxConnections)
		l.run(c.multiple, c.duration)
		l.run(0, time.Minute)
		if l.refused > 0 || l.longest <= DefaultQueueTimeout {
			t.Errorf("%s: %d were refused, and the longest wait was %v", name, l.refused, l.longest)
		}
	}
}

func TestBurstAfterAnOverloadIsServedWhole(t *testing.T) {
	l := newConnectionLoad(t, 1)
	l.run(3, 30*time.Second)
	l.run(0, 2*time.Second)
	l.refused = 0
	l.run(400, 100*ms)
	l.run(0, time.Minute)
	if l.refused > 0 {
		t.Errorf("%d were refused", l.refused)
	}
}

func TestChanceArrivalsAfterABurstAreNoOverload(t *testing.T) {
	for _, maxConnections := range []int{0, 1} {
		l := newConnectionLoad(t, maxConnections)
		l.run(2, 8*time.Second)
		l.run(1, 5*time.Second)
		l.run(3, 100*ms)
		l.run(0, time.Minute)
		if l.refused > 0 {
			t.Errorf("max_connections %d: %d were refused", maxConnections, l.refused)
		}
	}
}

func TestOverloadLeavesNoLongQueue(t *testing.T) {
	for name, c := range map[string]struct{ burst, multiple int }{"after a burst": {200, 3}, "so heavy that the line empties": {0, 15}} {
		for _, maxConnections := range []int{0, 1} {
			for _, duration := range []time.Duration{22 * time.Second, 30 * time.Second} {
				l := newConnectionLoad(t, maxConnections)
				l.run(c.burst, 100*ms)
				l.run(c.multiple, duration)
				l.run(0, DefaultQueueTimeout)
				if len(l.waiters) > 0 {
					t.Errorf("%s, max_connections %d, for %v: %d still wait", name, maxConnections, duration, len(l.waiters))
				}
			}
		}
	}
}
