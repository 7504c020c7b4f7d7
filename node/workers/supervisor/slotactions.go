package supervisor

import (
	"fmt"
	"strings"
	"time"

	"meshnode/node/workers/supervisor/policy"

	"github.com/hashicorp/go-hclog"
)

// slotAction is an output of the state machine of a slot (a worker's numbered place). runIn runs in its goroutine and may return nil.
type slotAction interface{ runIn(s *slot) slotEvent }

// spawnAction drops the slot's saved inactive state (s.rest) and starts a process. Its result is a spawnedEvent, a spawnFailedEvent, or an
// exclusiveEvent if the app binds a fixed port itself and so can run only one worker (sup.alone).
type spawnAction struct {
	spec      *Spec
	successor bool // starts beside the worker that it will replace
}

func (a spawnAction) runIn(s *slot) slotEvent {
	s.rest.dropRecord()
	if portOwner, exclusive := s.sup.alone(*a.spec); exclusive && (a.successor || portOwner.Slot != s.index) {
		problem := fmt.Sprintf("it would listen on %s by itself, as worker %d does", strings.Join(portOwner.Addrs, ", "), portOwner.Slot)
		return exclusiveEvent{a.spec, problem}
	}
	if a.successor {
		s.publish() // a start may wait for the disk, and the slot must count as busy meanwhile
	}
	p, err := s.startWorker(*a.spec)
	if err != nil {
		return spawnFailedEvent{a.spec.Release, err.Error()}
	}
	s.processes[p.ID] = p
	if !a.successor {
		s.latest.Store(p)
	}
	return spawnedEvent{p.describeWorker(workerStarting)}
}

func (p *workerProcess) describeWorker(phase workerPhase) workerState {
	return workerState{phase: phase, id: p.ID, pid: p.PID, spec: &p.spec, startedAt: p.started}
}

// inspectAction finds out what a starting worker has yet to do (p.awaited). Time spent waiting for a CPU core extends its start limit, at
// most to double. The result is an inspectedEvent.
type inspectAction struct {
	id       string
	portHeld bool // another program holds its port, so waiting does not help
}

func (a inspectAction) runIn(s *slot) slotEvent {
	p := s.processes[a.id]
	e := inspectedEvent{id: a.id}
	if !a.portHeld {
		if e.limit = s.sup.startTimes.findStartLimit(p.spec); time.Since(p.started) >= e.limit {
			e.limit += min(measureCPUWait(p.marker), e.limit)
		}
		e.unhealthy = isClosed(p.startup.up) && p.Checks.standbyReason() == ""
		e.almostReady = !e.unhealthy && p.startup.handleEvent(policy.MessageOverdue)
	}
	_, e.lacksPort = p.missingPort()
	e.problem, e.output = p.awaited(), Output{Tail: p.tail(), Failure: p.explainStart()}
	return e
}

// routeAction sends clients to a worker. Its result is a routedEvent, unless the worker was permanently unrouted.
type routeAction struct{ id string }

func (a routeAction) runIn(s *slot) slotEvent {
	if !s.processes[a.id].addToRouting() {
		return nil
	}
	return routedEvent(a)
}

// promoteAction makes a routed worker the slot's serving worker, and records that for the next node process.
type promoteAction struct{ id string }

func (a promoteAction) runIn(s *slot) slotEvent {
	p := s.processes[a.id]
	s.lastReady = p
	s.formerPage.Store(nil)
	s.serving.Store(p)
	p.updateRecord(func(r *workerRecord) { r.Ready, r.Restarts = true, s.state.status.Restarts })
	return nil
}

// resumeAction routes and promotes a worker that was already serving under the previous node process.
type resumeAction struct{ id string }

func (a resumeAction) runIn(s *slot) slotEvent {
	p := s.processes[a.id]
	p.addToRouting()
	s.serving.Store(p)
	return nil
}

type drainPolicy uint8

const (
	drainAlways drainPolicy = iota
	drainUnlessBlocked
	drainNever
)

// retireAction stops a worker gracefully. A drainedEvent and an exitEvent follow later.
type retireAction struct {
	id      string
	drain   drainPolicy
	reason  string // set for a replacement within the same release
	adopted bool   // from the previous node process; the router does not know its connections yet
}

func (a retireAction) runIn(s *slot) slotEvent {
	p := s.processes[a.id]
	if r := p.loadRecord(); a.adopted && !r.StopSent && s.sup.o.OnDraining != nil { // once stopped, it no longer drains
		s.sup.o.OnDraining(p.Worker, r.clientPorts())
	}
	if a.drain == drainUnlessBlocked && p.Channel != nil && p.Channel.Silent() >= policy.StuckTime {
		a.drain = drainNever
	}
	p.retired = &a
	s.serving.CompareAndSwap(p, nil)
	p.updateRecord(func(r *workerRecord) { r.Retiring, r.Replacing = true, s.state.status.Replacing })
	served := p.loadRecord().Ready // even an unrouted worker may have open connections
	next, how := s.state.pending, s.planDeparture(p)
	s.sup.wg.Go(func() {
		if served {
			p.recordFormerPage(next)
			p.recordFormerState(next)
		}
		s.sup.retire(s, p, served, how)
	})
	return nil
}

type killAction struct{ id string }

func (a killAction) runIn(s *slot) slotEvent {
	s.processes[a.id].process.Kill()
	return nil
}

type workerLogAction struct{ id, line string }

func (a workerLogAction) runIn(s *slot) slotEvent {
	s.processes[a.id].remark(a.line)
	return nil
}

// saveInactiveAction records that the next node process must not start the program again.
type saveInactiveAction struct{}

func (saveInactiveAction) runIn(s *slot) slotEvent {
	s.rest.saveRecord(s)
	return nil
}

// replanAction wakes the planner (package reconcile) after a delay.
type replanAction struct{ after time.Duration }

func (a replanAction) runIn(s *slot) slotEvent {
	time.AfterFunc(a.after, s.sup.poke)
	return nil
}

type metricAction struct{ metric string }

func (a metricAction) runIn(s *slot) slotEvent {
	s.sup.meter.count(a.metric, 1)
	return nil
}

type logAction struct {
	level   hclog.Level
	message string
	pairs   []any
}

func logInfo(message string, pairs ...any) logAction  { return logAction{hclog.Info, message, pairs} }
func logWarn(message string, pairs ...any) logAction  { return logAction{hclog.Warn, message, pairs} }
func logError(message string, pairs ...any) logAction { return logAction{hclog.Error, message, pairs} }

func (a logAction) runIn(s *slot) slotEvent {
	s.log.Log(a.level, a.message, a.pairs...)
	return nil
}
