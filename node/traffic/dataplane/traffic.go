package dataplane

import (
	"time"

	"meshnode/balancer"
	"meshnode/node/workers/supervisor"
)

// idleAfter is how long an app must have no new connection or request to count as idle.
const idleAfter = 5 * time.Second

// appTraffic implements supervisor.Traffic.
type appTraffic struct{ balancer *balancer.Balancer }

// StickyWait returns how long clients tied to an unresponsive worker wait for it before they go to another.
func (t appTraffic) StickyWait(app string) time.Duration {
	if picker := t.balancer.Lookup(app); picker != nil {
		return picker.Tie()
	}
	return 0
}

func (t appTraffic) IsIdle(app string, wake func()) bool {
	return t.balancer.WatchAppIdle(app, time.Now(), idleAfter, wake)
}

// TimeSinceStreamed implements supervisor.Traffic.
func (t appTraffic) TimeSinceStreamed(w supervisor.Worker) (silence time.Duration, isKnown bool) {
	picker := t.balancer.Lookup(w.App)
	if picker == nil {
		return 0, false
	}
	return picker.TimeSinceStreamed(w.ID, time.Now())
}
