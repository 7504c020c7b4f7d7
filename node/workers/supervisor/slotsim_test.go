package supervisor

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// slotSim runs the state machine of a slot (a worker's numbered place) with fake processes and a fake clock.
type slotSim struct {
	t *testing.T
	slotState
	now        time.Time
	spawned    int
	live       map[string]bool // by ID: whether it was told to stop
	log        []string        // the actions that change processes
	spawnErr   string
	exclusive  bool
	routeFails bool
	inspected  inspectedEvent

	unroutable map[string]bool // by ID: it has exited, and its exitEvent is still to come
}

func newSlotSim(t *testing.T) *slotSim {
	return &slotSim{t: t, now: time.Unix(1e9, 0), live: map[string]bool{}, unroutable: map[string]bool{},
		inspected: inspectedEvent{limit: 10 * time.Second}}
}

func simSpec(release uint64, changes ...func(*Spec)) *Spec {
	s := &Spec{Release: release, Times: Times{Listen: 3 * time.Second, Watch: 2 * time.Second},
		Restart: Restart{MinUptime: time.Second, Max: 16, Backoff: 100 * time.Millisecond}}
	for _, change := range changes {
		change(s)
	}
	return s
}

func asScheduled(s *Spec) { s.Restart.Asleep, s.Restart.Cron = true, "@daily" }
func asAlone(s *Spec)     { s.Restart.Alone = true }

func (s *slotSim) send(events ...slotEvent) {
	s.t.Helper()
	for _, e := range events {
		if exit, ok := e.(exitEvent); ok {
			delete(s.live, exit.id)
		}
		for e != nil {
			var actions []slotAction
			s.slotState, actions = nextState(s.slotState, e, s.now)
			e = nil
			for _, a := range actions {
				if result := s.perform(a); result != nil && e != nil {
					s.t.Fatalf("two actions have a result: %#v", actions)
				} else if result != nil {
					e = result
				}
			}
		}
	}
}

func (s *slotSim) perform(action slotAction) slotEvent {
	s.t.Helper()
	record := func(verb, id string, stops bool) {
		stopped, ok := s.live[id]
		if !ok || (stopped && verb == "route") {
			s.t.Fatalf("%s %q, which is gone or stopping; before: %v", verb, id, s.log)
		}
		s.live[id], s.log = stopped || stops, append(s.log, verb+" "+id)
	}
	switch a := action.(type) {
	case spawnAction:
		return s.spawn(a)
	case routeAction:
		if record("route", a.id, false); !s.routeFails {
			return routedEvent(a)
		}
		s.unroutable[a.id] = true
	case inspectAction:
		e := s.inspected
		e.id = a.id
		return e
	case retireAction:
		record([]string{"drain", "drain-unless-blocked", "stop"}[a.drain], a.id, true)
	case killAction:
		record("kill", a.id, true)
	case resumeAction:
		record("resume", a.id, false)
	}
	return nil
}

func (s *slotSim) spawn(a spawnAction) slotEvent {
	switch {
	case s.exclusive:
		return exclusiveEvent{spec: a.spec}
	case s.spawnErr != "":
		return spawnFailedEvent{a.spec.Release, s.spawnErr}
	}
	s.spawned++
	id := fmt.Sprintf("w%d", s.spawned)
	s.live[id], s.log = false, append(s.log, fmt.Sprintf("spawn %s of %d", id, a.spec.Release))
	return spawnedEvent{workerState{id: id, pid: s.spawned, spec: a.spec, startedAt: s.now}}
}

// advance moves the clock forward, and delivers each timeout when it is due.
func (s *slotSim) advance(d time.Duration) {
	s.t.Helper()
	end := s.now.Add(d)
	for at := s.nextDeadline(); !at.IsZero() && !at.After(end); at = s.nextDeadline() {
		s.now = at
		s.send(timeoutEvent{})
	}
	s.now = end
}

// expect checks the phase, and the actions since the last call.
func (s *slotSim) expect(p phase, actions string) {
	s.t.Helper()
	if got := strings.Join(s.log, ", "); got != actions || s.phase != p {
		s.t.Fatalf("%s after %q; want %s after %q", s.phase, got, p, actions)
	}
	s.log = nil
}

// runningSim returns a slot whose worker w1 of release 1 has served for a minute.
func runningSim(t *testing.T, changes ...func(*Spec)) *slotSim {
	t.Helper()
	s := newSlotSim(t)
	s.send(startCommand{spec: simSpec(1, changes...)}, readyEvent{"w1"})
	s.advance(time.Minute)
	s.expect(phaseRunning, "spawn w1 of 1, route w1")
	return s
}

func crash(id string) exitEvent { return exitEvent{id: id, reason: "exited with code 1", code: 1} }
