package supervisor

import (
	"os"
	"sync"
	"sync/atomic"
	"time"
)

// How a worker comes up. It is ready when it listens, or, where it need not, when it has stayed up for a while; where its app is to say so itself, not
// before that, for as long as its word is waited for.

// rise is the way to readiness.
type rise struct {
	inherit *os.File      // the socket that a worker in mode socket takes over, until its fork
	socket  int           // our own descriptor of it, until the worker is ready; -1 = none
	calm    time.Duration // after how long a Node.js worker that does not listen is ready all the same; 0 = never
	up      chan struct{} // closed when it is up, and has to pass its health check
	readied sync.Once
	opened  atomic.Int64 // how long it took to listen (nanoseconds); 0 = it never did
	settled atomic.Bool  // it listens, or need not
	excused atomic.Bool  // its own word is not waited for any more
	asked   atomic.Bool  // it asked over its channel for a TCP port
	reports atomic.Bool  // it reports its load

	hasFixedPort atomic.Bool // it was given a TCP port that it has named
}

// observe follows how the worker comes up, until dead.
func (p *process) observe(side *sync.WaitGroup, dead <-chan struct{}) {
	switch {
	case p.spec.Health.Service.Connect != "": // an external program that is down is no failed start
		side.Go(p.opens)
	case p.Channel == nil && p.Addr != "" && p.spec.Datagrams:
		side.Go(func() { probeDatagrams(p.Addr, dead, p.opens) })
	case p.Channel == nil && p.Addr != "":
		side.Go(func() { probe(p.Addr, p.socket, dead, p.opens) })
	case p.Channel == nil:
		side.Go(func() { outlive(aliveAfter, dead, p.settles) })
	case p.calm > 0:
		side.Go(func() {
			outlive(p.calm, dead, func() {
				if p.loops(dead) && p.atEase(dead) {
					p.see()
					p.settles()
				}
			})
		})
	}
}

// opens takes in that the worker accepts connections.
func (p *process) opens() {
	took := max(time.Since(p.started), 1)
	if p.opened.CompareAndSwap(0, int64(took)) {
		p.note(func(r *record) { r.Opened = took })
		p.sup.rises.note(p.App, took)
	}
	p.settles()
}

// listened reports whether the worker has ever accepted connections.
func (p *process) listened() bool { return p.opened.Load() != 0 }

// settles takes in that the worker is as far as it will come by itself.
func (p *process) settles() {
	p.settled.Store(true)
	if !p.spec.WaitReady || p.excused.Load() {
		p.setReady()
	}
}

// excuse ends the wait for the worker's own word: PM2 waits for it as long as listen_timeout, and many apps never give it. It reports whether it was waited
// for. It does not block.
func (p *process) excuse() bool {
	if !p.spec.WaitReady || p.excused.Swap(true) {
		return false
	}
	if p.settled.Load() {
		p.sup.wg.Go(p.setReady)
	}
	return true
}

// loops waits until the worker's event loop turns; false means that it is dead. Until then the program computes before it begins, or has had no processor yet, and
// is no more up than one that has not been started. One that cannot be asked is taken for one that does: Node.js says soon that it can. The second answer comes
// behind the word that the worker listens, if the program has begun to.
func (p *process) loops(dead <-chan struct{}) bool {
	t := time.NewTicker(probeEvery)
	defer t.Stop()
	for answers := 0; answers < 2; {
		_ = p.Channel.Ping() // a channel that is full says as much as no answer
		select {
		case <-t.C:
		case <-dead:
			return false
		}
		if p.Channel.Silent() == 0 && (p.Channel.Preloaded() || time.Since(p.started) >= slowest) {
			answers++
		}
	}
	return true
}

// atEase waits until the worker does not lack a port that it asked for; false means that it is dead.
func (p *process) atEase(dead <-chan struct{}) bool {
	t := time.NewTicker(probeEvery)
	defer t.Stop()
	for {
		if _, lacks := p.stranded(); !lacks {
			return true
		}
		select {
		case <-t.C:
		case <-dead:
			return false
		}
	}
}

// slowest bounds from below how long an app that is known to listen may take to do so, whatever its file says: listen_timeout is 3 s in many of PM2's
// templates, and there it ends nobody.
const slowest = 10 * time.Second

// rises is how long workers took to listen, the slowest of each app. What an app has taken before it may take again, and on a busy server thrice as long.
type rises struct {
	mu   sync.Mutex
	took map[string]time.Duration
}

// maxRises bounds the apps whose times are kept (count): those that are gone are among them.
const maxRises = 4096

func (r *rises) note(app string, took time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.took == nil || len(r.took) >= maxRises {
		r.took = make(map[string]time.Duration)
	}
	r.took[app] = max(r.took[app], took)
}

// calm is after how long a worker without a predecessor need not listen, though its app is known to: by then the others of it did.
func (r *rises) calm(spec Spec) time.Duration {
	r.mu.Lock()
	took := r.took[spec.App]
	r.mu.Unlock()
	if took > 0 {
		return max(spec.quiet(), 3*took)
	}
	return r.patience(spec)
}

// patience is how long a worker may take to come up before it is spoken of as one that does not.
func (r *rises) patience(spec Spec) time.Duration {
	r.mu.Lock()
	took := r.took[spec.App]
	r.mu.Unlock()
	switch {
	case took > 0 || !spec.Undecided:
	case spec.Times.Listen >= Quiet: // by then it is ready, whether or not it listens, unless it computes
		return max(spec.Times.Listen, spec.quiet()) + time.Second
	default:
		return spec.Times.Listen
	}
	return max(spec.Times.Listen, slowest, 3*took)
}

// calm is after how long a Node.js worker that does not listen is ready all the same: such workers are as good as others, but in the place of one that
// serves, the successor has to. 0 = never.
func (s *slot) calm(spec Spec) time.Duration {
	switch before := s.lastReady; {
	case spec.Mode != ModeCluster:
		return 0
	case before != nil && before.listened():
		return 0
	case before != nil || spec.Undecided:
		return spec.quiet()
	case spec.Port > 0 || spec.Serves: // the operator says that it listens
		return 0
	}
	return s.sup.rises.calm(spec)
}
