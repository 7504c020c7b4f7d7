package nodeipc

import (
	"slices"
	"time"
)

// Facts are what a Node.js worker reports about its state.
type Facts struct {
	Packages        []string  `json:"packages"` // the loaded CommonJS ones
	IsCommonJS      bool      `json:"complete"` // it has loaded no ES module, so Packages is complete
	TakesWebSockets bool      `json:"websockets"`
	HasBroker       bool      `json:"broker"`     // it has reached Redis or NATS
	OnlyCaches      bool      `json:"onlyCaches"` // and has subscribed to nothing there
	HasTimer        bool      `json:"timer"`      // its own code has called setInterval before the first client
	WatchesTimers   bool      `json:"watchesTimers"`
	SpeaksHTTP      bool      `json:"http"`      // all its servers speak plain HTTP/1
	DebugPort       uint16    `json:"debugPort"` // where its inspector listens once it is open
	At              time.Time `json:"-"`         // zero without a report
}

// isLookDue picks the pings, one a second, that ask for facts. Listing the modules of a large app blocks it for a few milliseconds.
func isLookDue(ping int64) bool {
	const firstPings, laterEvery = 4, 20
	return ping <= firstPings || ping%laterEvery == 0
}

// Look has the worker's processes report their facts with the next ping, and sends that unless one is unanswered.
func (f *Family) Look() error {
	return f.each(func(c *Channel) error {
		c.mu.Lock()
		c.pulse.wantsLook = true
		c.mu.Unlock()
		return c.Ping()
	})
}

// Facts returns the latest reports of the worker's processes, as one. A launcher's does not count once another process listens.
func (f *Family) Facts() (sum Facts) {
	for _, ch := range f.judged() {
		ch.mu.Lock()
		facts := ch.pulse.facts
		ch.mu.Unlock()
		if facts.At.IsZero() {
			continue
		}
		subscribes := sum.HasBroker != sum.OnlyCaches || facts.HasBroker != facts.OnlyCaches
		sum = Facts{Packages: slices.Concat(sum.Packages, facts.Packages),
			IsCommonJS:      facts.IsCommonJS && (sum.IsCommonJS || sum.At.IsZero()),
			SpeaksHTTP:      facts.SpeaksHTTP && (sum.SpeaksHTTP || sum.At.IsZero()),
			TakesWebSockets: sum.TakesWebSockets || facts.TakesWebSockets, HasBroker: sum.HasBroker || facts.HasBroker,
			OnlyCaches: !subscribes && (sum.HasBroker || facts.HasBroker),
			HasTimer:   sum.HasTimer || facts.HasTimer, WatchesTimers: facts.WatchesTimers,
			DebugPort: facts.DebugPort, At: facts.At}
	}
	return sum
}
