package supervisor

import (
	"sync"
	"sync/atomic"
	"time"

	"meshnode/node/supervisor/policy"
)

// startup feeds a worker's policy.Readiness.
type startup struct {
	p         *workerProcess
	socket    int           // the node's descriptor of an inherited socket; -1 = none
	quietTime time.Duration // after it, a Node.js worker need not listen; 0 = it must
	news      chan struct{} // of its channel
	up        chan struct{} // closed in policy.Up

	askedForPort, hasFixedPort atomic.Bool
	checkFailure               atomic.Value // the text of the last health check, until one passes

	mu    sync.Mutex // guards state
	state policy.Readiness
}

func (s *startup) resume(p *workerProcess) {
	r := p.record()
	s.p, s.socket, s.news, s.up = p, -1, make(chan struct{}, 1), make(chan struct{})
	s.askedForPort.Store(len(r.Listens) > 0)
	s.hasFixedPort.Store(len(r.clientPorts()) > 0)
	if r.Up || r.Ready { // it will not say so again
		s.state = policy.Up
		close(s.up)
	} else if p.spec.WaitReady {
		s.state = policy.AwaitsBoth
	}
}

// advance reports whether the event has brought the worker up.
func (s *startup) advance(e policy.StartEvent) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	before := s.state
	if s.state = before.Next(e); before == policy.Up || s.state != policy.Up {
		return false
	}
	s.p.note(func(r *workerRecord) { r.Up = true })
	close(s.up)
	return true
}

func (s *startup) getCheckFailure() string {
	text, _ := s.checkFailure.Load().(string)
	return text
}

// observe finds out when the worker has started, unless it says so over its channel.
func (s *startup) observe(dead <-chan struct{}) {
	switch p := s.p; {
	case p.Adopted && isClosed(s.up):
	case p.spec.Account.Embedded != nil, p.spec.Health.Service.Connect != "": // an external program that is down is no failed start
		s.noteListening()
	case p.Channel == nil && p.Addr != "" && p.spec.Datagrams:
		probeDatagrams(p.Addr, dead, s.noteListening)
	case p.Channel == nil && p.Addr != "":
		probe(p.Addr, s.socket, dead, s.noteListening)
	case p.Channel == nil:
		outlive(aliveAfter, dead, func() { s.advance(policy.Started) })
	case s.quietTime > 0:
		outlive(s.quietTime, dead, func() { s.awaitEventLoop(dead) })
	}
}

func (s *startup) noteListening() {
	if took := max(time.Since(s.p.started), 1); !s.p.listened() {
		s.p.note(func(r *workerRecord) { r.Opened = took })
		s.p.sup.startTimes.note(s.p.App, took)
	}
	s.advance(policy.Started)
}

// listened reports whether the worker has ever accepted connections.
func (p *workerProcess) listened() bool { return p.record().Opened != 0 }

// awaitEventLoop holds back a worker that computes before it begins, has had no CPU yet, or lacks its port.
func (s *startup) awaitEventLoop(dead <-chan struct{}) {
	p := s.p
	await := func(holds func() bool) {
		for !isClosed(dead) && !holds() {
			select {
			case <-s.news:
			case <-time.After(time.Second): // a process without the preload, or one that ends, sends no news
			case <-dead:
			}
		}
	}
	await(func() bool { return p.Channel.Preloaded() || time.Since(p.started) >= slowest })
	for range 3 { // a listen that it has begun takes two turns of its loop
		_ = p.Channel.Ping() // a channel that is full says as much as no answer
		await(func() bool { return p.Channel.Silent() == 0 })
	}
	if await(func() bool { _, lacksPort := p.stranded(); return !lacksPort }); !isClosed(dead) {
		p.see()
		s.advance(policy.Started)
	}
}

// slowest bounds from below how long an app that is known to listen may take to do so, whatever its file says: listen_timeout is 3 s in
// many of PM2's templates, and there it ends nobody.
const slowest = 10 * time.Second

// startTimes is how long workers took to listen, the slowest of each app. What an app has taken before it may take again, and on a busy
// server thrice as long.
type startTimes struct {
	mu   sync.Mutex
	took map[string]time.Duration
}

// maxStartTimes bounds the apps whose times are kept (count): those that are gone are among them.
const maxStartTimes = 4096

func (r *startTimes) note(app string, took time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.took == nil || len(r.took) >= maxStartTimes {
		r.took = make(map[string]time.Duration)
	}
	r.took[app] = max(r.took[app], took)
}

// findQuietTime is after how long a worker without a predecessor need not listen, though its app is known to: by then the others of it did.
func (r *startTimes) findQuietTime(spec Spec) time.Duration {
	r.mu.Lock()
	took := r.took[spec.App]
	r.mu.Unlock()
	if took > 0 {
		return max(spec.quiet(), 3*took)
	}
	return r.findStartLimit(spec)
}

// findStartLimit is how long a worker may take to come up before it is spoken of as one that does not.
func (r *startTimes) findStartLimit(spec Spec) time.Duration {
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

// findQuietTime is after how long a Node.js worker that does not listen is ready all the same: such workers are as good as others, but in
// the place of one that serves, the successor has to. 0 = never.
func (s *slot) findQuietTime(spec Spec) time.Duration {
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
	return s.sup.startTimes.findQuietTime(spec)
}
