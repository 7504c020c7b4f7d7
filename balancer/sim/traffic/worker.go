package traffic

import (
	"slices"
	"strconv"
	"time"

	"meshnode/balancer"
)

const (
	overhead       = 200 * time.Microsecond // Node.js's own time per request
	reportInterval = 100 * ms
	poolSize       = 5 // database connections
	startTime      = 1100 * ms
	hangTime       = 11 * time.Second // after which a blocked worker is replaced
)

// worker models a Node.js event loop. Each iteration reads all new requests, acknowledges them with receipts, then runs due timers.
type worker struct {
	sim           *sim
	id, slot      string
	server, index int
	unread        []*task
	timers        []func() time.Duration // each returns how long it blocks the loop
	running       bool
	active        time.Duration // total time that the loop was busy
	reportedAt    time.Duration

	open     []*task
	queries  int // that hold or await a connection
	awaiting []func()
	served   int
	isDead   bool
}

type task struct {
	*call
	receipt   func() // tells the balancer that the request was read; may be nil
	respond   func(status int)
	responded bool
}

func newWorker(s *sim, i int) *worker {
	w := &worker{sim: s, id: strconv.Itoa(i) + "#" + strconv.Itoa(s.lastSeq), slot: strconv.Itoa(i), server: i / s.perServer,
		index: i % s.perServer, reportedAt: s.now}
	w.setInterval(reportInterval, func() time.Duration {
		if w.reportedAt = s.now; s.onReport != nil {
			s.onReport(w, balancer.LoopTimes{Active: w.active, Idle: s.now - w.active})
		}
		return 0
	})
	if w.hasFault(Pause) && w.index == 0 {
		w.setInterval(3*time.Second, func() time.Duration { return time.Second })
	}
	return w
}

func (w *worker) hasFault(f Fault) bool { return w.server == Faulty && w.sim.scenario.Fault == f }

func (w *worker) shouldFail() bool {
	return w.hasFault(Errors) ||
		(w.hasFault(OneBad) && w.index == 0) ||
		(w.hasFault(Recover) && w.sim.now < RecoversAt) ||
		(w.hasFault(Flaky) && w.sim.rng.Float64() < 0.3)
}

func (w *worker) setTimeout(d time.Duration, do func() time.Duration) {
	w.sim.runAfter(d, func() {
		w.timers = append(w.timers, do)
		w.wakeLoop()
	})
}

func (w *worker) setInterval(d time.Duration, do func() time.Duration) {
	w.setTimeout(d, func() time.Duration {
		w.setInterval(d, do)
		return do()
	})
}

func (w *worker) addTask(t *task) {
	w.sim.sendAfter(workerHop, func() {
		if w.isDead {
			t.respond(statusLost)
			return
		}
		w.unread, w.open = append(w.unread, t), append(w.open, t)
		w.wakeLoop()
	})
}

func (w *worker) wakeLoop() {
	if !w.running {
		w.runIteration()
	}
}

func (w *worker) runIteration() {
	if w.running = len(w.unread)+len(w.timers) > 0; !w.running {
		return
	}
	var steps []func() time.Duration
	read := w.unread
	w.unread = nil
	for _, t := range read {
		steps = append(steps, func() time.Duration { return w.runHandler(t) })
	}
	w.runSteps(steps, func() {
		for _, t := range read {
			if t.receipt != nil && !t.responded {
				w.sim.sendAfter(workerHop, t.receipt)
			}
		}
		due := w.timers
		w.timers = nil
		w.runSteps(due, w.runIteration)
	})
}

func (w *worker) runSteps(steps []func() time.Duration, then func()) {
	if w.isDead {
		return
	}
	if len(steps) == 0 {
		then()
		return
	}
	took := steps[0]()
	w.sim.runAfter(took, func() {
		w.active += took
		w.runSteps(steps[1:], then)
	})
}

// runHandler starts a request, which computes (Block), awaits I/O (Wait) and computes again. It returns how long the loop is blocked.
func (w *worker) runHandler(t *task) time.Duration {
	end := func(took time.Duration, status int) time.Duration {
		w.served++
		if t.Throws || w.served == w.sim.leakAfter {
			w.exit(true)
			return 0
		}
		t.responded, w.open = true, slices.DeleteFunc(w.open, func(other *task) bool { return other == t })
		w.sim.sendAfter(took+workerHop, func() { t.respond(status) })
		return took
	}
	if t.Broken || w.shouldFail() {
		return end(overhead, 500)
	}
	block, wait := overhead+t.Block, t.Wait
	if w.hasFault(SlowCPU) {
		block += 4 * t.Block
	}
	if w.hasFault(SlowIO) {
		wait += time.Second
	}
	switch {
	case t.Block == Forever:
		w.sim.runAfter(hangTime, func() { w.exit(false) })
	case t.Query > 0:
		respond := func() time.Duration { return end(t.BlockAfter, 200) }
		w.sim.runAfter(block, func() { w.runQuery(t.Query, w.delayStep(wait, respond)) })
	case t.CallsSelf:
		inner := &call{Request: Request{Block: 2 * ms, Ingress: t.Ingress}, done: func(status, _ int) {
			w.setTimeout(peerHop, func() time.Duration { return end(0, status) })
		}}
		w.sim.sendAfter(block+peerHop, func() { w.sim.send(inner) })
	case wait > 0:
		w.setTimeout(block+wait, func() time.Duration { return end(t.BlockAfter, 200) })
	default:
		return end(block, 200)
	}
	return block
}

// delayStep returns a step that lets another one follow after a wait that holds nothing.
func (w *worker) delayStep(wait time.Duration, step func() time.Duration) func() time.Duration {
	if wait == 0 {
		return step
	}
	return func() time.Duration {
		w.setTimeout(wait, step)
		return 0
	}
}

func (w *worker) runQuery(took time.Duration, then func() time.Duration) {
	start := func() {
		w.setTimeout(took, func() time.Duration {
			w.queries--
			if len(w.awaiting) > 0 {
				w.awaiting[0]()
				w.awaiting = w.awaiting[1:]
			}
			return then()
		})
	}
	w.queries++
	if w.queries > poolSize {
		w.awaiting = append(w.awaiting, start)
	} else {
		start()
	}
}

// statusLost is the status of a request whose worker has ended.
const statusLost = 502

func (w *worker) exit(hasCrashed bool) {
	s, i := w.sim, w.server*w.sim.perServer+w.index
	w.isDead = true
	for _, t := range w.open {
		s.sendAfter(workerHop, func() { t.respond(statusLost) })
	}
	if s.onExit != nil {
		s.onExit(w, hasCrashed)
	}
	s.runAfter(startTime, func() { s.workers[i] = newWorker(s, i) })
}
