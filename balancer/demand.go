package balancer

import "time"

const demandWindow = time.Second

// connectionDemand tells an overload of connections from a burst, by comparing arrivals with placements. The line's length cannot do that,
// because a line that stands refuses connections and stops growing.
type connectionDemand struct {
	windowStart     time.Time
	arrived, placed int           // in this window; refused connections have arrived too
	excessTime      time.Duration // for how long each window has had too many arrivals
	isOverload      bool
}

func (d *connectionDemand) advanceWindow(now time.Time) {
	age := now.Sub(d.windowStart)
	switch {
	case age < demandWindow:
		return
	case age < 2*demandWindow && d.arrived > d.placed+d.placed/4: // a smaller excess may be chance, and leaves a short line
		d.excessTime += age
	default:
		d.excessTime = 0
	}
	d.windowStart, d.arrived, d.placed = now, 0, 0
}

// countArrival counts a connection that found no room. An overload lasts until the line is empty, or what it leaves behind would count as
// a burst, and keep new clients out.
func (d *connectionDemand) countArrival(line *lane, now time.Time) {
	d.advanceWindow(now)
	d.arrived++
	if line.n == 0 && d.excessTime == 0 {
		d.isOverload = false
	}
}

// detectOverload looks for an excess that still lasts when the oldest connection has waited for QueueTimeout.
func (d *connectionDemand) detectOverload(line *lane, settings *Settings, now time.Time) bool {
	d.advanceWindow(now)
	longestBurst := settings.QueueTimeout
	if settings.MaxConnections > 0 { // the workers may have time to spare, and only wait for a node that lacks CPU time
		longestBurst *= standTimes
	}
	if d.excessTime >= longestBurst && line.n > 0 && now.Sub(line.first.ArrivedAt) >= settings.QueueTimeout {
		d.isOverload = true
	}
	return d.isOverload
}
