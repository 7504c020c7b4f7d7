package balancer

import (
	"sync"
	"sync/atomic"
	"time"
)

// dirtyMutex sets a flag whenever it is locked. Every change to a picker takes its lock, so a clear flag means that nothing changed.
type dirtyMutex struct {
	sync.Mutex
	dirty atomic.Bool
}

func (m *dirtyMutex) Lock() {
	m.Mutex.Lock()
	if !m.dirty.Load() { // a load is cheaper than a store on every request
		m.dirty.Store(true)
	}
}

// LocalReportCache caches an idle picker's load report. The zero value is ready to use. Use only one per picker at a time.
type LocalReportCache struct {
	report  Report
	settled bool // the report will not change with time alone
}

// Read returns the picker's load report and its open short connections per worker (accepted), from the cache if possible.
func (c *LocalReportCache) Read(p *Picker, now time.Time) (r Report, accepted float64) {
	if c.settled && !p.mu.dirty.Load() {
		return c.report, 0
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.mu.dirty.Store(false)
	c.report, accepted = p.localReport(now), p.acceptedWork()
	// Settled: the smoothed load (usual) has decayed, no short connection is open (young, held) or queued, and overload (crowded) is over.
	isReportEmpty := accepted == 0 && c.report.Outstanding == 0 && c.report.Service == 0
	pending := p.ledger.young.n + p.ledger.held.n + p.queue.line.n + len(p.queues.all)
	isIdle := p.usual < idleThreshold && pending == 0 && p.queue.policy.crowdedAt.IsZero()
	c.settled = isReportEmpty && isIdle && !p.confiner.hasReserved()
	return c.report, accepted
}
