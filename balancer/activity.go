package balancer

import (
	"sync/atomic"
	"time"
)

// activity records when the last connection arrived. Picker.used tracks one app. Balancer.totals.placing tracks the whole node, including
// connections that workers accept directly but not ones forwarded by peers.
type activity struct {
	last     atomic.Int64 // Unix time in nanoseconds
	onActive atomic.Pointer[func()]
}

func (a *activity) markActive(now time.Time) {
	a.last.Store(now.UnixNano())
	if f := a.onActive.Load(); f != nil && a.onActive.CompareAndSwap(f, nil) {
		(*f)()
	}
}

func (a *activity) isIdle(now time.Time, minIdle time.Duration) bool {
	return now.Sub(time.Unix(0, a.last.Load())) >= minIdle
}

// MarkActive counts as an incoming connection, so that the node keeps its view of its peers' load fresh for a while.
func (b *Balancer) MarkActive(now time.Time) { b.totals.placing.markActive(now) }

// WatchIdle reports whether this node has had no connection to balance for minIdle. If so, the next connection calls f once. f must not
// block or call the balancer.
func (b *Balancer) WatchIdle(now time.Time, minIdle time.Duration, f func()) bool {
	return b.totals.placing.watchIdle(now, minIdle, f)
}

// WatchAppIdle is like WatchIdle for one app, but forwarded connections count too.
func (b *Balancer) WatchAppIdle(app string, now time.Time, minIdle time.Duration, f func()) bool {
	p := b.Lookup(app)
	return p != nil && p.used.watchIdle(now, minIdle, f)
}

func (a *activity) watchIdle(now time.Time, minIdle time.Duration, f func()) bool {
	if !a.isIdle(now, minIdle) {
		return false
	}
	a.onActive.Store(&f)
	return a.isIdle(now, minIdle) // a connection may have arrived before f was stored
}
