package supervisor

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"meshnode/node/host/processes/procfs"
	"meshnode/node/workers/logs"
	"meshnode/node/workers/supervisor/policy"
	"meshnode/node/workers/supervisor/process"
)

// workerProcess is one run of a worker in its slot (numbered place), from its start until all its descendants have exited.
type workerProcess struct {
	Worker
	spec    Spec
	sup     *Supervisor
	slot    *slot
	number  int      // unique while the keeper (parent of node and workers) runs
	marker  string   // environment value that identifies the worker's processes
	account *account // nil = the node's user
	started time.Time

	instanceOffset int // for the environment of a new process; see workerRecord
	numberUse      numberUse

	process process.Process
	notify  *notifier // sd_notify socket; nil if the worker runs inside the node
	output  *logs.Run // captures stdout and stderr; nil like notify
	startup startup
	routing routingState
	health  policy.Health
	hang    policy.Hang

	reprieve   policy.Reprieve
	killReason atomic.Pointer[string] // set if it did not stop in time

	servingProcess servingProcess

	rec   atomic.Pointer[workerRecord] // state saved for the next node process
	recMu sync.Mutex                   // serializes updates of rec

	retirement
	exited chan struct{} // closed after the process has exited and exit is set
	done   chan struct{} // closed when all descendants are gone and the output is stored
	exit   process.Exit
	ended  time.Time // set with exit
}

// retirement is the state of a worker's drain.
type retirement struct {
	retired    *retireAction // set once it is being stopped; owned by the slot's goroutine
	abortDrain chan struct{}
	linger     context.Context // see Departure
	endLinger  context.CancelFunc
	cut        atomic.Int64 // see Exit
	isLate     atomic.Bool  // it has outlasted its drain time
}

func (s *slot) newWorker(r workerRecord) *workerProcess {
	spec := r.Spec
	p := &workerProcess{spec: spec, sup: s.sup, slot: s, number: r.Number, marker: r.Marker, started: r.Started,
		Worker: Worker{ID: r.ID, App: s.app, Slot: s.index, Release: spec.Release, Mode: spec.Mode, Serves: spec.Serves, Addr: r.Addr,
			Header: spec.Account.Header, Checks: newChecks(spec), Reports: r.ReportsLoad},
		routing: routingState{router: s.sup.o.Router, standby: spec.Health.Service != Service{}},
		health:  policy.Health{Fall: spec.Health.Fall, Rise: spec.Health.Rise},
		exited:  make(chan struct{}), done: make(chan struct{})}
	p.abortDrain = make(chan struct{}, 1)
	p.linger, p.endLinger = context.WithCancel(context.Background())
	// Uncaught holds the addresses that the app tried to bind itself. The node serves them, unless the app ignores $PORT (Alone).
	if u := spec.Uncaught; u != nil && !u.Alone {
		p.Uncaught = u.Addrs
	}
	p.rec.Store(&r)
	p.startup.initFromRecord(p)
	return p
}

// startWorker launches a worker. fallBack switches the spec to a private port if the app is known to bind its ports itself.
func (s *slot) startWorker(spec Spec) (p *workerProcess, err error) {
	spec = s.fallBack(spec)
	files, number := s.sup.o.Files, int(s.sup.starts.Add(1))
	if files != nil {
		if err := files.BeforeStart(spec); err != nil {
			return nil, fmt.Errorf("prepare the app's files: %w", err)
		}
	}
	id := fmt.Sprintf("%s/%d#%d", s.app, s.index, number)
	p = s.newWorker(workerRecord{Spec: spec, ID: id, Slot: s.index, Number: number, Marker: s.sup.o.NodeID + "/" + id, Started: time.Now(),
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
	p.startup.listenWait = s.findListenWait(p.spec)
	s.sup.wg.Go(p.superviseProcess)
}

// superviseProcess waits for the exit, kills leftover processes (unless LeaveTree is set) and notifies the slot. It returns early if
// sup.frozen is closed, which means that the node is handing its workers over to its next process.
func (p *workerProcess) superviseProcess() {
	defer p.slot.alive.track(p)()
	dead := make(chan struct{})
	tasks := p.startTasks(dead)
	// Unroute before connections in transit to the worker are reassigned, so that none is sent to it again.
	exit, hasEnded := p.process.Wait(p.sup.frozen, func() { p.removeFromRouting() })
	if !hasEnded {
		p.detachForHandover()
		close(dead)
		tasks.Wait()
		return
	}
	p.ended = time.Now()
	p.exit = explainExit(p, exit)
	close(p.exited)
	close(dead)
	p.closeChannels()
	p.routing.router.Ended(p.Worker)
	if p.PID != 0 && !p.spec.Account.LeaveTree {
		p.sup.groups.End(p.number)
		procfs.KillRun(p.marker) // descendants that left the group
	}
	tasks.Wait()
	if p.finish(); p.PID != 0 {
		p.sup.groups.Remove(p.number)
	}
	close(p.done)
	select {
	case p.slot.exits <- p:
	case <-p.sup.frozen: // the keeper still has the record, so the next node process handles the exit
	}
}

func (p *workerProcess) startTasks(dead <-chan struct{}) *sync.WaitGroup {
	var tasks sync.WaitGroup
	tasks.Go(func() { p.startup.detectStart(dead) })
	tasks.Go(func() { healthCheck{p}.run(dead) })
	if p.notify != nil {
		tasks.Go(func() { p.notify.wait(func() { p.startup.handleEvent(policy.ReadyMessage) }) })
	}
	if p.Channel != nil {
		tasks.Go(func() { p.serveIPC(dead) })
		tasks.Go(func() { p.watchSitePort(dead) })
	}
	if p.Monitor() != nil {
		tasks.Go(func() { standbyWatcher{p, p.slot}.run(dead) })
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

// trySignal sends on c without blocking. c must have a buffer of one.
func trySignal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

func (p *workerProcess) detachForHandover() {
	if p.Channel != nil {
		ctx, cancel := context.WithTimeout(context.Background(), detachTimeout)
		files, state, err := p.Channel.Detach(ctx)
		cancel()
		for _, f := range files {
			f.Close() // the keeper holds the main process's channel, and child processes reconnect
		}
		switch {
		case err != nil:
			p.sup.log.Warn("a worker's channel is handed over in the middle of a message", "worker", p.ID, "err", err)
		case state.Root && len(state.Channels) > 0:
			p.updateRecord(func(r *workerRecord) { r.Root = &state.Channels[0] })
		}
	}
	if p.output != nil {
		lines := p.output.Detach()
		p.updateRecord(func(r *workerRecord) { r.PartialLines = lines })
	}
	if p.notify != nil {
		p.notify.conn.Close()
	}
}

// detachTimeout is how long a handover waits for the worker to accept connections already offered to it.
const detachTimeout = time.Second

// serveIPC runs a Node.js worker's IPC channel until it closes. A worker that outlives its channel is unrouted, gets time to finish its
// open connections, and is then killed. A forced shutdown (sup.hurry) ends the wait.
func (p *workerProcess) serveIPC(dead <-chan struct{}) {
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
	p.removeFromRouting()
	t := time.NewTimer(p.spec.Times.Drain + p.findKillTimeout())
	defer t.Stop()
	select {
	case <-dead:
	case <-s.sup.hurry:
		p.process.Kill()
	case <-t.C:
		p.process.Kill()
	}
}
