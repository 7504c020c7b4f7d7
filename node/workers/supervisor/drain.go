package supervisor

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"
)

// maxLingering is how many replaced workers of a slot may outlast their drain time.
const maxLingering = 2

// cutTime lets a Node.js worker cut its responses before its handler of the stop signal could end them as if they were complete.
const cutTime = 100 * time.Millisecond

// cutClients is what the last stop-first replacement of a slot has cut.
type cutClients struct {
	release uint64
	count   int
}

// planDeparture runs in the slot's goroutine, when its state has just retired p.
func (s *slot) planDeparture(p *workerProcess) Departure {
	state := &s.state
	if !state.main.hasID(p.ID) && state.main.phase == workerServing {
		s.limitLingering(maxLingering)
		return Departure{Linger: p.linger}
	}
	s.limitLingering(0)
	isAwaited := state.status.Replacing != 0 || p.spec.Restart.Alone
	return Departure{Linger: p.linger, StopsFirst: isAwaited && p.Monitor() == nil}
}

// limitLingering leaves only the newest retired workers more than their drain time.
func (s *slot) limitLingering(keep int) {
	newestFirst := func(a, b *workerProcess) int { return b.number - a.number }
	for _, p := range slices.SortedFunc(maps.Values(s.processes), newestFirst) {
		if p.retired == nil {
			continue
		}
		keep--
		if keep < 0 {
			p.endLinger()
		}
	}
}

// EndLingering leaves the replaced workers of an app no more than their drain time, because they are in the way.
func (s *Supervisor) EndLingering(app string) {
	for _, sl := range s.listSlots(app) {
		for p := range sl.alive.Range {
			if p := p.(*workerProcess); p.loadRecord().Retiring {
				p.endLinger()
			}
		}
	}
}

// listFinishing returns the replaced workers that have outlasted their drain time.
func (s *slot) listFinishing(main string) (finishing []Worker) {
	for p := range s.alive.Range {
		if p := p.(*workerProcess); p.isLate.Load() && p.ID != main {
			finishing = append(finishing, Worker{ID: p.ID, PID: p.findServingPID()})
		}
	}
	return finishing
}

// drain waits until the worker's clients are done, its process has ended, their time is over or the node must hurry.
func (s *Supervisor) drain(p *workerProcess, how Departure) {
	ctx, cancel := context.WithCancelCause(context.Background())
	defer cancel(nil)
	s.wg.Go(func() {
		select {
		case <-s.drained:
			cancel(context.DeadlineExceeded)
		case <-p.done:
		case <-p.abortDrain:
		case <-s.hurry:
		case <-s.frozen:
		case <-ctx.Done():
		}
		cancel(nil)
	})
	how.Start, how.Door = time.Now(), &door{worker: p}
	how.Deadline, how.Grace = how.Start.Add(p.spec.Times.Drain), p.spec.Times.Kill
	defer time.AfterFunc(p.spec.Times.Drain, func() { p.isLate.Store(true) }).Stop()
	s.wg.Go(func() { p.limitSecondZero(ctx) })
	if p.Channel != nil { // after half of the time, connections that are kept and not used are let go too
		defer time.AfterFunc(p.spec.Times.Drain/2, func() { _ = p.Channel.Drain() }).Stop()
	}
	// The requests that wait in the node were accepted too, and this may be the app's last worker.
	queued, cancelQueued := context.WithTimeout(ctx, p.spec.Times.Drain/2)
	defer cancelQueued()
	s.o.Router.AwaitQueue(queued, p.Worker)
	cut := s.o.Router.Drain(ctx, p.Worker, how)
	if cut == 0 {
		return
	}
	s.meter.count(metricDrainExpired, 1)
	p.cut.Store(int64(cut))
	if how.StopsFirst && p.Channel != nil && p.Channel.CutClients() == nil {
		time.Sleep(cutTime)
	}
	status := p.slot.snapshot()
	if status.Worker == p.ID && status.Replacing != 0 {
		p.slot.cut.Store(&cutClients{release: status.StoppedFor, count: cut})
	}
}

// limitSecondZero ends the lingering of a worker that may run the app's timers, because its successor has the number 0 too.
func (p *workerProcess) limitSecondZero(ctx context.Context) {
	if p.Slot+p.loadRecord().InstanceOffset != 0 {
		return
	}
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(max(p.spec.Times.Drain/4, time.Second)): // most drains are over before the first search
		}
		if p.mayReadNumber() {
			p.endLinger()
			return
		}
	}
}

// door implements Door.
type door struct {
	worker *workerProcess
	told   sync.Once
}

func (d *door) Pause() {
	d.worker.setPaused(true)
	d.tellWorker()
}

func (d *door) Resume() { d.worker.setPaused(false) }

func (d *door) Close() {
	d.worker.removeFromRouting()
	d.tellWorker()
}

// tellWorker has a Node.js worker close each connection after its next response. It would take a second word for the half time.
func (d *door) tellWorker() {
	if d.worker.Channel != nil {
		d.told.Do(func() { _ = d.worker.Channel.Drain() })
	}
}
