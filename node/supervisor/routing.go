package supervisor

import (
	"sync"
	"sync/atomic"
)

// place is a process's place in the routing. It never enters after it has left for good: readiness may be reported by a process that has
// ended in the meantime. One that is ill steps out for a while.
type place struct {
	mu      sync.Mutex
	router  Router
	inside  bool
	outside bool // it is ill, says nothing, or is on standby
	ill     bool
	quiet   bool
	standby bool
	left    bool

	unfit   atomic.Pointer[string] // for Busy.Ill
	overdue atomic.Bool            // its next report is news for the heartbeats
}

// route takes the process into the routing, where it may be on standby. It returns false if the process has left for good.
func (p *workerProcess) route() bool {
	p.place.mu.Lock()
	defer p.place.mu.Unlock()
	if !p.place.left && !p.place.inside {
		p.place.outside = true
		p.follow()
	}
	return !p.place.left
}

// unroute takes the process out of the routing for good, and reports whether it was there. From its return on the process is
// given no new connection, whoever called it first.
func (p *workerProcess) unroute() bool {
	p.place.mu.Lock()
	defer p.place.mu.Unlock()
	was := p.place.inside || p.place.outside
	// The router also guards the files of shared sockets, which a worker may delete at its stop signal without ever having served.
	if p.place.inside || !was && !p.place.left && p.record().Retiring {
		p.place.router.Unroute(p.Worker)
	}
	p.place.inside, p.place.outside, p.place.left = false, false, true
	return was
}

// stepOut takes an ill worker out of the routing, and back in when it is well again. It reports whether that is a change.
func (p *workerProcess) stepOut(ill bool) bool {
	p.place.mu.Lock()
	defer p.place.mu.Unlock()
	changed := p.place.ill != ill && (p.place.inside || p.place.outside)
	p.place.ill = ill
	p.follow()
	return changed
}

// hush takes a worker out of the routing that says nothing at this moment, and back in at its next word.
func (p *workerProcess) hush(quiet bool) {
	p.place.mu.Lock()
	defer p.place.mu.Unlock()
	p.place.quiet = quiet
	p.follow()
}

// follow carries out what the worker's state means to the routing. The lock is held.
func (p *workerProcess) follow() {
	out := p.place.ill || p.place.quiet || p.place.standby
	switch {
	case p.place.left:
	case out && p.place.inside:
		p.place.inside, p.place.outside = false, true
		p.place.router.Unroute(p.Worker)
	case !out && p.place.outside:
		p.place.inside, p.place.outside = true, false
		p.place.router.Route(p.Worker)
	}
}
