package supervisor

import (
	"sync"
	"sync/atomic"
)

// routingState tracks whether the router sends connections to a worker. Suspension is temporary. Removal is final, because a readiness
// report can arrive after the process has exited.
type routingState struct {
	mu        sync.Mutex
	router    Router
	routed    bool
	suspended bool // while unhealthy, quiet, paused or on standby
	unhealthy bool
	quiet     bool // its heartbeat is overdue
	standby   bool // healthy, but must not serve, like a database replica
	paused    bool // it drains, and may yet go on serving
	removed   bool

	unfitReason atomic.Pointer[string] // why the worker is unhealthy, for its Status
	overdue     atomic.Bool            // the next heartbeat must wake the heartbeatChecker
	isBlocked   atomic.Bool            // it is unhealthy because of its event loop
}

// hasBlockedWorker reports whether the event loop of a serving worker is blocked. That worker soon runs again, or is replaced.
func hasBlockedWorker(slots []*slot) bool {
	for _, sl := range slots {
		p := sl.serving.Load()
		if p != nil && p.routing.isBlocked.Load() {
			return true
		}
	}
	return false
}

// addToRouting routes the worker as soon as nothing suspends it. It returns false if the worker was already removed.
func (p *workerProcess) addToRouting() bool {
	p.routing.mu.Lock()
	defer p.routing.mu.Unlock()
	if !p.routing.removed && !p.routing.routed {
		p.routing.suspended = true
		p.syncRouter()
	}
	return !p.routing.removed
}

// removeFromRouting unroutes the worker permanently and reports whether it had been added. No new connection arrives after it returns.
func (p *workerProcess) removeFromRouting() bool {
	p.routing.mu.Lock()
	defer p.routing.mu.Unlock()
	wasAdded := p.routing.routed || p.routing.suspended
	// Unroute a stopping worker even if it was never added: the call also protects shared Unix socket files, which it may delete.
	if p.routing.routed ||
		(!wasAdded && !p.routing.removed && p.loadRecord().Retiring) {
		p.routing.router.Unroute(p.Worker)
	}
	p.routing.routed, p.routing.suspended, p.routing.removed = false, false, true
	return wasAdded
}

func (p *workerProcess) setUnhealthy(unhealthy bool) bool {
	p.routing.mu.Lock()
	defer p.routing.mu.Unlock()
	changed := p.routing.unhealthy != unhealthy && (p.routing.routed || p.routing.suspended)
	p.routing.unhealthy = unhealthy
	p.syncRouter()
	return changed
}

func (p *workerProcess) setQuiet(quiet bool) {
	p.routing.mu.Lock()
	defer p.routing.mu.Unlock()
	p.routing.quiet = quiet
	p.syncRouter()
}

func (p *workerProcess) setPaused(paused bool) {
	p.routing.mu.Lock()
	defer p.routing.mu.Unlock()
	p.routing.paused = paused
	p.syncRouter()
}

// syncRouter routes or suspends the worker according to its flags. The caller must hold p.routing.mu.
func (p *workerProcess) syncRouter() {
	suspend := p.routing.unhealthy ||
		p.routing.quiet ||
		p.routing.standby ||
		p.routing.paused
	switch {
	case p.routing.removed:
	case suspend && p.routing.routed:
		p.routing.routed, p.routing.suspended = false, true
		p.routing.router.Unroute(p.Worker)
	case !suspend && p.routing.suspended:
		p.routing.routed, p.routing.suspended = true, false
		p.routing.router.Route(p.Worker)
	}
}
