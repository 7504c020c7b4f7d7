package balancer

import (
	"sync"
	"sync/atomic"
	"time"
)

// notingMutex notes that it was locked. Every change of a picker takes its lock, so no change can go unnoticed.
type notingMutex struct {
	sync.Mutex
	noted atomic.Bool
}

// Lock implements sync.Locker.
func (m *notingMutex) Lock() {
	m.Mutex.Lock()
	if !m.noted.Load() { // a store would cost each request more than a load
		m.noted.Store(true)
	}
}

// OwnReport is what a picker has last said about this server. It spares idle pickers the work of saying it again.
// The zero value has heard nothing. A picker has one OwnReport at a time.
type OwnReport struct {
	report  Report
	settled bool // time alone does not change the report
}

// Read returns Picker.Local and Picker.Accepted.
func (o *OwnReport) Read(p *Picker, now time.Time) (r Report, accepted float64) {
	if o.settled && !p.mu.noted.Load() {
		return o.report, 0
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.mu.noted.Store(false)
	o.report, accepted = p.localReport(now), p.acceptedWork()
	o.settled = accepted == 0 && o.report.Outstanding == 0 && o.report.Service == 0 && p.usual < settledBelow &&
		p.ledger.young.n+p.ledger.held.n+p.queue.line.n == 0 && p.queue.crowded.IsZero()
	return o.report, accepted
}
