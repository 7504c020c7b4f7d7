package supervisor

import (
	"reflect"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"meshnode/node/workers/logs"
	"meshnode/node/workers/supervisor/policy"
)

// slot is one place for a worker of an app. Its goroutine feeds events to the state machine (nextState), and performs the actions.
type slot struct {
	sup    *Supervisor
	app    string
	index  int
	log    hclog.Logger
	cmds   chan slotEvent
	events chan slotEvent // from its processes
	exits  chan *workerProcess
	ended  chan struct{}
	logs   *logs.Slot
	rest   inactiveEntry

	memory policy.Memory              // the monitor owns it
	cut    atomic.Pointer[cutClients] // see Status.CutFor

	formerPage  atomic.Pointer[formerPage] // set from a stop-first replacement until a worker is ready
	formerState atomic.Pointer[formerState]

	portMove atomic.Pointer[portMove] // set if the app's Node.js is unsupported

	// owned by run
	state     slotState
	processes map[string]*workerProcess // by ID, until their exit is handled
	lastReady *workerProcess

	numbering
	shown
}

// shown is what others may look at at any time.
type shown struct {
	status  atomic.Pointer[Status]
	serving atomic.Pointer[workerProcess] // ready, and nobody has told it to end
	runs    atomic.Pointer[Spec]          // what the worker was, or is to be, started with
	latest  atomic.Pointer[workerProcess] // the last one that was started with no older one beside it
	alive   processSet                    // the ones still running
}

func newSlot(sup *Supervisor, app string, index int, release uint64) *slot {
	s := &slot{sup: sup, app: app, index: index, log: sup.log.With("worker", app+"/"+strconv.Itoa(index)),
		// The slot reads events and exits until all its processes have ended.
		cmds: make(chan slotEvent, 8), events: make(chan slotEvent), exits: make(chan *workerProcess), ended: make(chan struct{}),
		logs: sup.book.Slot(app, index, sup.book.Policy(app)), rest: sup.newInactiveEntry(app, index),
		processes: make(map[string]*workerProcess)}
	s.state.status = Status{App: app, Slot: index, State: StateStarting, Release: release}
	s.storeStatus()
	return s
}

// run ends when the slot was stopped and nothing of it runs any more, or when the node hands its workers over.
func (s *slot) run() {
	defer func() {
		select {
		case <-s.sup.frozen:
		default:
			s.rest.dropRecord()
		}
		s.logs.Close()
		s.state.status.State, s.state.status.PID = StateStopped, 0
		s.publish()
		close(s.ended)
	}()
	timer := stoppedTimer()
	defer timer.Stop()
	for s.state.phase != phaseStopping || len(s.processes) > 0 {
		if at := s.state.nextDeadline(); at.IsZero() {
			timer.Stop()
		} else {
			timer.Reset(time.Until(at))
		}
		select {
		case <-s.sup.frozen:
			return
		case c := <-s.cmds:
			s.handle(c)
		case e := <-s.events:
			s.handle(e)
		case p := <-s.exits:
			s.handle(s.recordExit(p))
			// Not before: the node's next process would restart a program that is not known to have done its work.
			_ = s.sup.records.Drop(workerRecordKey(p.ID))
			s.sup.poke() // its release may be unused now
		case <-timer.C:
			s.handle(timeoutEvent{})
		}
	}
}

func stoppedTimer() *time.Timer {
	t := time.NewTimer(time.Hour)
	t.Stop()
	return t
}

// handle processes an event and the results of its actions.
func (s *slot) handle(e slotEvent) {
	if w, ok := e.(awaitedEvent); ok {
		defer close(w.handled)
	}
	for e != nil {
		e = s.perform(s.advance(e))
	}
	if s.state.phase == phaseStopping {
		s.limitLingering(0)
	}
	s.publish()
}

// awaitedEvent is an event whose sender waits until Status shows the result.
type awaitedEvent struct {
	slotEvent
	handled chan struct{}
}

func (s *slot) advance(e slotEvent) (actions []slotAction) {
	s.state, actions = nextState(s.state, e, time.Now())
	if spec := s.state.spec; spec != nil && spec != s.runs.Load() {
		setSpec(s, spec)
	}
	return actions
}

// perform returns the result of the actions. At most one action of a transition has a result.
func (s *slot) perform(actions []slotAction) (result slotEvent) {
	for _, a := range actions {
		if e := a.runIn(s); e != nil {
			result = e
		}
	}
	return result
}

// recordExit forgets a process that has ended, tells the hooks, and collects what the state machine needs to know.
func (s *slot) recordExit(p *workerProcess) exitEvent {
	delete(s.processes, p.ID)
	s.serving.CompareAndSwap(p, nil)
	if files := s.sup.o.Files; files != nil {
		files.AfterExit(p.spec)
	}
	if s.sup.o.OnExit != nil && !p.startup.awaitsModePort.Load() { // the restart in mode port is no failure of the app
		s.sup.o.OnExit(describeExit(p))
	}
	e := exitEvent{id: p.ID, reason: p.exit.String(), code: p.exit.Code(), noRestart: p.shouldStayStopped(), finished: p.hasCompleted()}
	e.wasServing = p.hasCrashed() && s.sup.o.OnCrash != nil && s.sup.o.OnCrash(describeExit(p))
	if failure := p.startup.pageFailure.Load(); failure != nil && !p.loadRecord().Ready {
		e.pageFailure = *failure
	}
	if p.loadRecord().TimedOut { // its last lines are not the cause
		return e
	}
	e.output = Output{Tail: p.tail(), Failure: p.findCause()}
	if !s.state.restartsOnExit(p.ID) {
		return e
	}
	e.portConflict = s.collided(p)
	if q, ok := p.missingPort(); ok {
		e.portHint = ": " + s.sup.formatPortConflict(q.Port)
	} else if p.spec.Mode == ModePort && mentionsAddrInUse(e.output.Failure.Lines) {
		e.portHint = ", because its port is taken: have the program listen on the one in its variable PORT"
	}
	return e
}

func (s *slot) storeStatus() {
	status := s.state.visibleStatus()
	s.status.Store(&status)
}

// publish wakes the planner only for a change: the planner answers each with commands, and these must not wake it again.
func (s *slot) publish() {
	if !reflect.DeepEqual(s.snapshot(), s.state.visibleStatus()) {
		s.storeStatus()
		s.sup.poke()
	}
}

func (s *slot) snapshot() Status { return *s.status.Load() }

// offer gives the slot an event that may as well be lost.
func (s *slot) offer(e slotEvent) {
	select {
	case s.cmds <- e:
	default:
	}
}

// tell gives the slot a command, and reports whether it may carry it out: one that has ended takes none.
func (s *slot) tell(c slotEvent) bool {
	select {
	case <-s.ended:
		return false
	default:
	}
	select {
	case s.cmds <- c:
		return true
	case <-s.ended:
		return false
	}
}

// report gives the slot news of a process, unless that has ended.
func (s *slot) report(p *workerProcess, e slotEvent) {
	select {
	case s.events <- e:
	case <-p.done:
	case <-p.sup.frozen:
	}
}
