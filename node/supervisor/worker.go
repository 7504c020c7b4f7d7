package supervisor

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"meshnode/node/host/procfs"
	"meshnode/node/logs"
	"meshnode/node/supervisor/policy"
	"meshnode/node/supervisor/process"
)

// workerProcess is one run of a slot's worker, from its start to the end of all that it has started.
type workerProcess struct {
	Worker
	spec    Spec
	sup     *Supervisor
	slot    *slot
	number  int      // unique for the life of the keeper
	run     string   // the mark of its descendants
	account *account // nil = the node's own
	started time.Time

	process process.Process
	notify  *notifier // nil without a PID
	output  *logs.Run // the same
	startup startup
	place   place
	health  policy.Health
	hang    policy.Hang

	stored  atomic.Pointer[workerRecord]
	storing sync.Mutex

	retired *retireAction // how it is stopped; its slot owns it
	cutOff  chan struct{} // gets a value when its connections are no longer waited for
	exited  chan struct{} // closed when its process has ended, and exit is set
	done    chan struct{} // closed when nothing of it is left, and its output is stored
	exit    process.Exit
}

func (s *slot) newWorker(r workerRecord) *workerProcess {
	spec := r.Spec
	p := &workerProcess{spec: spec, sup: s.sup, slot: s, number: r.Number, run: r.Run, started: r.Started,
		Worker: Worker{ID: r.ID, App: s.app, Slot: s.index, Release: spec.Release, Mode: spec.Mode, Serves: spec.Serves, Addr: r.Addr,
			Header: spec.Account.Header, Checks: newChecks(spec), Reports: r.Reports},
		place:  place{router: s.sup.o.Router, standby: spec.Health.Service != Service{}},
		health: policy.Health{Fall: spec.Health.Fall, Rise: spec.Health.Rise},
		cutOff: make(chan struct{}, 1), exited: make(chan struct{}), done: make(chan struct{})}
	if u := spec.Uncaught; u != nil && !u.Alone {
		p.Uncaught = u.Addrs
	}
	p.stored.Store(&r)
	p.startup.resume(p)
	return p
}

// startWorker returns a worker that reports its readiness and its end to the slot.
func (s *slot) startWorker(spec Spec) (p *workerProcess, err error) {
	spec = s.sup.fallBack(spec)
	files, number := s.sup.o.Files, int(s.sup.starts.Add(1))
	if files != nil {
		if err := files.BeforeStart(spec); err != nil {
			return nil, fmt.Errorf("prepare the app's files: %w", err)
		}
	}
	id := fmt.Sprintf("%s/%d#%d", s.app, s.index, number)
	p = s.newWorker(workerRecord{Spec: spec, ID: id, Slot: s.index, Number: number, Run: s.sup.o.NodeID + "/" + id, Started: time.Now(),
		Restarts: s.state.status.Restarts, Finished: s.state.status.Finished})
	if p.process, err = s.sup.launch(p); err == nil {
		s.watchWorker(p)
		s.sup.meter.count(metricStarts, 1)
	} else if files != nil {
		files.AfterExit(spec)
	}
	return p, err
}

func (s *slot) watchWorker(p *workerProcess) {
	p.startup.quietTime = s.findQuietTime(p.spec)
	s.sup.wg.Go(p.watch)
}

// watch lasts as long as the process. Then it ends what that has left behind, and tells the slot.
func (p *workerProcess) watch() {
	defer p.slot.alive.track(p)()
	dead := make(chan struct{})
	tasks := p.startTasks(dead)
	// It leaves the routing before the offers in flight are settled, so that none comes back to it.
	exit, hasEnded := p.process.Wait(p.sup.frozen, func() { p.unroute() })
	if !hasEnded {
		p.letGo()
		close(dead)
		tasks.Wait()
		return
	}
	p.exit = explainExit(p, exit)
	close(p.exited)
	close(dead)
	p.closeChannels()
	p.place.router.Ended(p.Worker)
	if p.PID != 0 && !p.spec.Account.LeaveTree {
		p.sup.groups.End(p.number)
		procfs.KillRun(p.run) // those that have left the group
	}
	tasks.Wait()
	if p.finish(); p.PID != 0 {
		p.sup.groups.Remove(p.number)
	}
	close(p.done)
	select {
	case p.slot.exits <- p:
	case <-p.sup.frozen: // the keeper still knows of it, and the node's next process handles its end
	}
}

func (p *workerProcess) startTasks(dead <-chan struct{}) *sync.WaitGroup {
	var tasks sync.WaitGroup
	tasks.Go(func() { p.startup.observe(dead) })
	tasks.Go(func() { healthCheck{p}.run(dead) })
	if p.notify != nil {
		tasks.Go(func() { p.notify.wait(func() { p.startup.advance(policy.SaidReady) }) })
	}
	if p.Channel != nil {
		tasks.Go(func() { p.converse(dead) })
	}
	if p.Monitor() != nil {
		tasks.Go(func() { standbyWatch{p, p.slot}.run(dead) })
	}
	if p.spec.Restart.Timeout > 0 {
		tasks.Go(func() { enforceTimeout(p, dead) })
	}
	return &tasks
}

func (p *workerProcess) closeChannels() {
	if p.Channel != nil {
		p.Channel.Close()
	}
	if p.notify != nil {
		p.notify.conn.Close()
	}
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// wake needs a channel with room for one value.
func wake(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// letGo leaves the process to the node's successor.
func (p *workerProcess) letGo() {
	if p.Channel != nil {
		ctx, cancel := context.WithTimeout(context.Background(), settleLimit)
		files, e, err := p.Channel.Detach(ctx)
		cancel()
		for _, f := range files {
			f.Close() // the keeper has that of the started process, and the others come back by themselves
		}
		switch {
		case err != nil:
			p.sup.log.Warn("a worker's channel is handed over in the middle of a message", "worker", p.ID, "err", err)
		case e.Root && len(e.Channels) > 0:
			p.note(func(r *workerRecord) { r.Root = &e.Channels[0] })
		}
	}
	if p.output != nil {
		lines := p.output.Detach()
		p.note(func(r *workerRecord) { r.Lines = lines })
	}
	if p.notify != nil {
		p.notify.conn.Close()
	}
}

// settleLimit is how long connections that were offered to a worker may take to be taken, before the worker is handed over.
const settleLimit = time.Second

// converse speaks with a Node worker until its channel ends. A worker that lives on without it gets no connection any more; it may
// finish what it has, as one that disconnects by itself does, and is ended then.
func (p *workerProcess) converse(dead <-chan struct{}) {
	s := p.slot
	err := p.Channel.Run()
	select {
	case <-s.sup.frozen:
		return
	default:
	}
	if err != nil {
		s.log.Warn("worker's channel ended", "err", err)
	}
	s.sup.meter.count(metricSkipped, p.Channel.Skipped())
	p.unroute()
	t := time.NewTimer(p.spec.Times.Drain + p.spec.Times.Kill)
	defer t.Stop()
	select {
	case <-dead:
	case <-s.sup.hurry:
		p.process.Kill()
	case <-t.C:
		p.process.Kill()
	}
}
