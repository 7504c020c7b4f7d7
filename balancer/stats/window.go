package stats

import (
	"slices"
	"time"
)

// RouteSpan is how far back a route's counts reach.
const RouteSpan = (numWindows - 1) * ticksPerWindow * RouteTick

// Window holds a route's counts of a few minutes, in a form that outlasts the process.
type Window struct {
	Route    string        `json:"route"`
	End      time.Time     `json:"end"`
	Counts   TimedOutcomes `json:"counts"`
	Failures []Failure     `json:"failures,omitempty"`
}

// ListWindows returns the windows that have requests. A route's newest window has its failures.
func (t *RouteTable) ListWindows(now time.Time) (all []Window) {
	t.mu.Lock()
	defer t.mu.Unlock()
	newest := t.tick / ticksPerWindow
	t.forEachRoute(func(name string, c *routeCounts) {
		failures := slices.Clone(c.failures)
		for number := newest; number > max(newest-numWindows, -1); number-- {
			w := Window{Route: name, End: now, Counts: c.windows[number%numWindows], Failures: failures}
			if number == newest {
				w.Counts.Add(&c.current)
			} else {
				w.End = now.Add(-time.Duration(t.tick-(number+1)*ticksPerWindow) * RouteTick)
			}
			if w.Counts.Requests > 0 {
				all, failures = append(all, w), nil
			}
		}
	})
	return all
}
