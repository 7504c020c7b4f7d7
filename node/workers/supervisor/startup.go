package supervisor

import (
	"sync"
	"sync/atomic"
	"time"

	"meshnode/node/workers/supervisor/nodeipc"
	"meshnode/node/workers/supervisor/policy"
)

// startup detects when a worker has started, and drives its policy.Readiness state machine. Its waits end when dead is closed.
type startup struct {
	worker      *workerProcess
	socket      int           // the node's descriptor of an inherited socket; -1 = none
	listenWait  time.Duration // after this, a Node.js worker is up even without listening; 0 = never
	ipcActivity chan struct{} // signalled on listen calls and heartbeats
	up          chan struct{} // closed on reaching policy.Up

	askedForPort, hasFixedPort atomic.Bool
	awaitsModePort             atomic.Bool                         // it is being stopped to start again in mode port
	mainListen                 atomic.Pointer[nodeipc.Unsupported] // the likeliest main port so far, on such a Node.js
	checkFailure               atomic.Value                        // string: the last health check error, until a check passes
	pageFailure                atomic.Pointer[string]              // how its front page has failed the trial

	mu    sync.Mutex // guards state
	state policy.Readiness
}

func (s *startup) initFromRecord(p *workerProcess) {
	r := p.loadRecord()
	s.worker, s.socket, s.ipcActivity, s.up = p, -1, make(chan struct{}, 1), make(chan struct{})
	s.askedForPort.Store(len(r.Listens) > 0)
	s.hasFixedPort.Store(len(r.clientPorts()) > 0)
	if r.Up || r.Ready { // a running worker does not announce its start again
		s.state = policy.Up
		close(s.up)
	} else if p.spec.WaitReady {
		s.state = policy.AwaitsBoth
	}
}

func (s *startup) handleEvent(e policy.StartEvent) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	prev := s.state
	if s.state = prev.Next(e); prev == policy.Up || s.state != policy.Up {
		return false
	}
	s.worker.updateRecord(func(r *workerRecord) { r.Up = true })
	close(s.up)
	return true
}

func (s *startup) lastCheckFailure() string {
	text, _ := s.checkFailure.Load().(string)
	return text
}

// detectStart probes the worker's port. A worker without a port counts as started once it outlives the duration aliveAfter. Node.js workers
// report listening over IPC (p.Channel) instead.
func (s *startup) detectStart(dead <-chan struct{}) {
	switch p := s.worker; {
	case p.Adopted && isClosed(s.up):
	case p.spec.Account.Embedded != nil, p.spec.Health.Service.Connect != "": // an external program may be down without failing the start
		s.markListening()
	case p.Channel == nil && p.Addr != "" && p.spec.Datagrams:
		probeDatagrams(p.Addr, dead, s.markListening)
	case p.Channel == nil && p.Addr != "":
		probe(p.Addr, s.socket, dead, s.markListening)
	case p.Channel == nil:
		outlive(aliveAfter, dead, func() { s.handleEvent(policy.Started) })
	case s.listenWait > 0:
		outlive(s.listenWait, dead, func() { s.awaitEventLoop(dead) })
	}
}

func (s *startup) markListening() {
	if took := max(time.Since(s.worker.started), 1); !s.worker.hasListened() {
		s.worker.updateRecord(func(r *workerRecord) { r.TimeToListen = took })
		s.worker.sup.startTimes.add(s.worker.App, took)
	}
	s.handleEvent(policy.Started)
}

func (p *workerProcess) hasListened() bool { return p.loadRecord().TimeToListen != 0 }

// awaitEventLoop marks a Node.js worker as started once its event loop responds and it is not waiting for a port.
func (s *startup) awaitEventLoop(dead <-chan struct{}) {
	p := s.worker
	waitUntil := func(cond func() bool) {
		for !isClosed(dead) && !cond() {
			select {
			case <-s.ipcActivity:
			case <-time.After(time.Second): // no IPC activity without the preload script, or during an exit
			case <-dead:
			}
		}
	}
	waitUntil(func() bool { return p.Channel.Preloaded() || time.Since(p.started) >= minStartLimit })
	for range 3 { // a pending listen call takes two event loop iterations
		_ = p.Channel.Ping() // a full channel counts as no response
		waitUntil(func() bool { return p.Channel.Silent() == 0 })
	}
	if waitUntil(func() bool { _, lacksPort := p.missingPort(); return !lacksPort }); !isClosed(dead) {
		// Record any public ports that the worker has bound without asking the node.
		p.see()
		s.handleEvent(policy.Started)
	}
}

// minStartLimit overrides a shorter listen_timeout. Many PM2 templates set 3 s, but PM2 kills no worker for it.
const minStartLimit = 10 * time.Second

// startTimes records each app's longest time to listen. Later workers get three times as long, to allow for a busy server.
type startTimes struct {
	mu      sync.Mutex
	longest map[string]time.Duration
}

// maxStartTimes bounds the number of entries, which include deleted apps.
const maxStartTimes = 4096

func (t *startTimes) add(app string, took time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.longest == nil || len(t.longest) >= maxStartTimes {
		t.longest = make(map[string]time.Duration)
	}
	t.longest[app] = max(t.longest[app], took)
}

// findListenWait returns startup.listenWait for a worker without a predecessor, in an app where only some workers may listen. spec.quiet is
// the default wait: the constant Quiet, or longer behind a launcher such as npm.
func (t *startTimes) findListenWait(spec Spec) time.Duration {
	t.mu.Lock()
	took := t.longest[spec.App]
	t.mu.Unlock()
	if took > 0 {
		return max(spec.quiet(), 3*took)
	}
	return t.findStartLimit(spec)
}

// findStartLimit returns how long a worker may take to start. spec.Undecided means that the app is not known to listen.
func (t *startTimes) findStartLimit(spec Spec) time.Duration {
	t.mu.Lock()
	took := t.longest[spec.App]
	t.mu.Unlock()
	if took == 0 && spec.Undecided { // after Quiet, a worker is ready without listening, unless its event loop is busy
		return max(max(spec.Times.Listen, spec.quiet())+time.Second, minStartLimit)
	}
	return max(spec.Times.Listen, minStartLimit, 3*took)
}

// findListenWait returns startup.listenWait for the slot's next worker. A worker must listen if its predecessor did.
func (s *slot) findListenWait(spec Spec) time.Duration {
	switch prev := s.lastReady; {
	case spec.Mode != ModeCluster:
		return 0
	case prev != nil && prev.hasListened():
		return 0
	case prev != nil || spec.Undecided:
		return spec.quiet()
	case spec.Port > 0 || spec.Serves: // configured to listen
		return 0
	}
	return s.sup.startTimes.findListenWait(spec)
}
