package traffic

import (
	"strconv"
	"time"

	"meshnode/balancer"
)

const (
	overhead    = 200 * time.Microsecond // of Node.js, for each request
	reportEvery = 100 * ms
)

// worker is an event loop. One turn reads all requests that have come, then gives their receipts, then runs the timers that are due.
type worker struct {
	w             *world
	id            string
	server, index int
	unread        []*job
	timers        []func() time.Duration // each returns how long it holds the loop
	running       bool
	active        time.Duration
	reportedAt    time.Duration
	report        func(balancer.LoopTimes) // may be nil
}

// job is a request inside a worker. receipt may be nil.
type job struct {
	*call
	receipt  func()
	answer   func(status int)
	answered bool
}

func newWorker(w *world, i int) *worker {
	k := &worker{w: w, id: strconv.Itoa(i), server: i / Workers, index: i % Workers}
	k.repeat(reportEvery, func() time.Duration {
		if k.reportedAt = w.now; k.report != nil {
			k.report(balancer.LoopTimes{Active: k.active, Idle: w.now - k.active})
		}
		return 0
	})
	if k.has(Pause) && k.index == 0 {
		k.repeat(3*time.Second, func() time.Duration { return time.Second })
	}
	return k
}

func (k *worker) has(f Fault) bool { return k.server == Faulty && k.w.scenario.Fault == f }

func (k *worker) fails() bool {
	return k.has(Errors) || k.has(OneBad) && k.index == 0 || k.has(Recover) && k.w.now < RecoversAt ||
		k.has(Flaky) && k.w.random.Float64() < 0.3
}

func (k *worker) setTimeout(d time.Duration, do func() time.Duration) {
	k.w.after(d, func() {
		k.timers = append(k.timers, do)
		k.wake()
	})
}

func (k *worker) repeat(d time.Duration, do func() time.Duration) {
	k.setTimeout(d, func() time.Duration {
		k.repeat(d, do)
		return do()
	})
}

func (k *worker) take(j *job) {
	k.w.transmit(toWorker, func() {
		k.unread = append(k.unread, j)
		k.wake()
	})
}

func (k *worker) wake() {
	if !k.running {
		k.turn()
	}
}

func (k *worker) turn() {
	if k.running = len(k.unread)+len(k.timers) > 0; !k.running {
		return
	}
	var steps []func() time.Duration
	read := k.unread
	k.unread = nil
	for _, j := range read {
		steps = append(steps, func() time.Duration { return k.begin(j) })
	}
	k.runSteps(steps, func() {
		for _, j := range read {
			if j.receipt != nil && !j.answered {
				k.w.transmit(toWorker, j.receipt)
			}
		}
		due := k.timers
		k.timers = nil
		k.runSteps(due, k.turn)
	})
}

func (k *worker) runSteps(steps []func() time.Duration, then func()) {
	if len(steps) == 0 {
		then()
		return
	}
	took := steps[0]()
	k.w.after(took, func() {
		k.active += took
		k.runSteps(steps[1:], then)
	})
}

// begin runs a request's handler, and returns how long that holds the loop.
func (k *worker) begin(j *job) time.Duration {
	end := func(took time.Duration, status int) time.Duration {
		j.answered = true
		k.w.transmit(took+toWorker, func() { j.answer(status) })
		return took
	}
	if j.Broken || k.fails() {
		return end(overhead, 500)
	}
	block, wait := overhead+j.Block, j.Wait
	if k.has(Slow) {
		block += 4 * j.Block
	}
	if k.has(Waits) {
		wait += time.Second
	}
	switch {
	case j.Calls:
		inner := &call{Request: Request{Block: 2 * ms, Entrance: j.Entrance}, done: func(status, _ int) {
			k.setTimeout(toPeer, func() time.Duration { return end(0, status) })
		}}
		k.w.transmit(block+toPeer, func() { k.w.send(inner) })
	case wait > 0:
		k.setTimeout(block+wait, func() time.Duration { return end(j.Then, 200) })
	default:
		return end(block, 200)
	}
	return block
}
