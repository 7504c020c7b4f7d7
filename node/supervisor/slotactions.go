package supervisor

import (
	"fmt"
	"strings"
	"time"

	"meshnode/node/supervisor/policy"

	"github.com/hashicorp/go-hclog"
)

// slotAction is an output of a slot's state machine. perform runs in the slot's goroutine, and returns the result, or nil.
type slotAction interface{ perform(s *slot) slotEvent }

// spawnAction starts a process. Its result is a spawnedEvent, a spawnFailedEvent or an exclusiveEvent.
type spawnAction struct {
	spec      *Spec
	successor bool
}

func (a spawnAction) perform(s *slot) slotEvent {
	s.rest.end()
	if u, alone := s.sup.alone(*a.spec); alone && (a.successor || u.Slot != s.index) {
		problem := fmt.Sprintf("it would listen on %s by itself, as worker %d does", strings.Join(u.Addrs, ", "), u.Slot)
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

// inspectAction finds out why a worker is not ready. Its result is an inspectedEvent.
type inspectAction struct {
	id       string
	portHeld bool // waiting longer does not help
}

func (a inspectAction) perform(s *slot) slotEvent {
	p := s.processes[a.id]
	e := inspectedEvent{id: a.id}
	if !a.portHeld {
		if e.limit = s.sup.startTimes.findStartLimit(p.spec); time.Since(p.started) >= e.limit {
			e.limit += min(measureCPUWait(p.run), e.limit)
		}
		e.unhealthy = isClosed(p.startup.up) && p.Checks.pending() == ""
		e.almostReady = !e.unhealthy && p.startup.advance(policy.MessageOverdue)
	}
	_, e.lacksPort = p.stranded()
	e.problem, e.tail = p.awaited(), p.tail()
	return e
}

// routeAction sends clients to a worker. Its result is a routedEvent, unless the worker has left the routing for good.
type routeAction struct{ id string }

func (a routeAction) perform(s *slot) slotEvent {
	if !s.processes[a.id].route() {
		return nil
	}
	return routedEvent(a)
}

// promoteAction makes a routed worker the slot's own, also for the node's next process.
type promoteAction struct{ id string }

func (a promoteAction) perform(s *slot) slotEvent {
	p := s.processes[a.id]
	s.lastReady = p
	s.serving.Store(p)
	p.note(func(r *workerRecord) { r.Ready, r.Restarts = true, s.state.status.Restarts })
	return nil
}

// resumeAction does both for an adopted worker that has served before.
type resumeAction struct{ id string }

func (a resumeAction) perform(s *slot) slotEvent {
	p := s.processes[a.id]
	p.route()
	s.serving.Store(p)
	return nil
}

// drainPolicy says whether a worker's connections are waited for before it is told to stop.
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
	reason  string // of a renewal
	adopted bool   // the routing does not know its connections yet
}

func (a retireAction) perform(s *slot) slotEvent {
	p := s.processes[a.id]
	if r := p.record(); a.adopted && !r.Asked && s.sup.o.OnDraining != nil { // one that was told to stop has had its time
		s.sup.o.OnDraining(p.Worker, r.clientPorts())
	}
	if a.drain == drainUnlessBlocked && p.Channel != nil && p.Channel.Silent() >= policy.StuckTime {
		a.drain = drainNever
	}
	p.retired = &a
	s.serving.CompareAndSwap(p, nil)
	p.note(func(r *workerRecord) { r.Retiring, r.Replacing = true, s.state.status.Replacing })
	served := p.record().Ready // also one that has left the routing by itself may have connections
	s.sup.wg.Go(func() { s.sup.retire(s, p, served) })
	return nil
}

type killAction struct{ id string }

func (a killAction) perform(s *slot) slotEvent {
	s.processes[a.id].process.Kill()
	return nil
}

// remarkAction adds a line to a worker's log.
type remarkAction struct{ id, line string }

func (a remarkAction) perform(s *slot) slotEvent {
	s.processes[a.id].remark(a.line)
	return nil
}

// saveInactiveAction tells the keeper that the program must not be started again by the node's next process.
type saveInactiveAction struct{}

func (saveInactiveAction) perform(s *slot) slotEvent {
	s.rest.note(s)
	return nil
}

// replanAction wakes the planner after a while.
type replanAction struct{ after time.Duration }

func (a replanAction) perform(s *slot) slotEvent {
	time.AfterFunc(a.after, s.sup.poke)
	return nil
}

type countAction struct{ metric string }

func (a countAction) perform(s *slot) slotEvent {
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

func (a logAction) perform(s *slot) slotEvent {
	s.log.Log(a.level, a.message, a.pairs...)
	return nil
}
