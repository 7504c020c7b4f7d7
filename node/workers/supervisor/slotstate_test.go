package supervisor

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestSuccessorGetsClientsAfterTheWatchTime(t *testing.T) {
	s := runningSim(t)
	s.send(startCommand{spec: simSpec(2)}, startCommand{spec: simSpec(2)}, readyEvent{"w2"})
	s.advance(2*time.Second - 1)
	s.expect(phaseReplacing, "spawn w2 of 2")
	s.advance(1)
	s.expect(phaseRunning, "route w2, drain w1")
	s.send(drainedEvent{"w1"}, crash("w1"))
	s.expect(phaseRunning, "")
	if st := s.status; st.State != StateReady ||
		st.Release != 2 ||
		st.Worker != "w2" ||
		st.Unproven ||
		st.Replacing != 0 {
		t.Errorf("status %+v", st)
	}
}

func TestOldWorkerStaysIfItsSuccessorFails(t *testing.T) {
	for name, c := range map[string]struct {
		fail           func(*slotSim)
		actions, error string
	}{
		"at once":  {func(*slotSim) {}, "", "before it was ready"},
		"too late": {func(s *slotSim) { s.advance(10 * time.Second); s.send(readyEvent{"w2"}) }, ", kill w2", "before it was ready"},
		"watched":  {func(s *slotSim) { s.send(readyEvent{"w2"}); s.advance(time.Second) }, "", "1s after its start"},
		"being routed": {func(s *slotSim) { s.routeFails = true; s.send(readyEvent{"w2"}); s.advance(2 * time.Second) }, ", route w2",
			"2s after its start"},
	} {
		t.Run(name, func(t *testing.T) {
			s := runningSim(t)
			s.send(startCommand{spec: simSpec(2)})
			c.fail(s)
			s.send(crash("w2"))
			s.expect(phaseRunning, "spawn w2 of 2"+c.actions)
			st := s.status
			if st.Refused != 2 ||
				st.Worker != "w1" ||
				st.RetryAt != s.now.Add(time.Second) ||
				!strings.HasSuffix(st.Error, c.error) {
				t.Errorf("status %+v", st)
			}
		})
	}
}

func TestSlowFirstWorkerIsReportedAndNotKilled(t *testing.T) {
	s := newSlotSim(t)
	s.send(startCommand{spec: simSpec(1)})
	if s.advance(10*time.Second - 1); s.status.Late {
		t.Error("late before the start limit")
	}
	if s.advance(time.Hour); !s.status.Late {
		t.Error("not late after an hour")
	}
	s.expect(phaseStarting, "spawn w1 of 1")
	s.inspected.unhealthy = true
	s.advance(3 * time.Second)
	s.expect(phaseStarting, "kill w1")
}

func TestWorkerThatNeverSaysReadyAndFailsItsCheckIsSlow(t *testing.T) {
	startUntilTheLimit := func(s *slotSim) {
		s.inspected.almostReady = true
		s.send(startCommand{spec: simSpec(2)})
		s.advance(3 * time.Second)
		s.inspected.almostReady, s.inspected.unhealthy = false, true
		s.advance(7*time.Second - 1)
	}
	s := runningSim(t)
	startUntilTheLimit(s)
	s.expect(phaseReplacing, "spawn w2 of 2")
	s.advance(1)
	s.expect(phaseReplacing, "kill w2")

	s = newSlotSim(t)
	startUntilTheLimit(s)
	s.advance(time.Hour)
	if s.expect(phaseStarting, "spawn w1 of 2"); !s.status.Late {
		t.Error("a worker without a predecessor is not reported as late")
	}
}

func TestSuccessorTakesOverFromACrashedWorker(t *testing.T) {
	s := runningSim(t)
	s.send(startCommand{spec: simSpec(2)}, readyEvent{"w2"})
	s.advance(time.Second)
	s.send(crash("w1"))
	s.expect(phaseRunning, "spawn w2 of 2, route w2")
	if !s.status.Unproven {
		t.Error("the release counts as proven after half of the watch time")
	}
	if s.advance(time.Second); s.status.Unproven {
		t.Error("the watch time has begun anew")
	}
}

func TestOldReleaseRestartsIfBothWorkersCrash(t *testing.T) {
	s := runningSim(t)
	s.send(startCommand{spec: simSpec(2)}, crash("w1"))
	s.expect(phaseTakingOver, "spawn w2 of 2")
	s.send(crash("w2"))
	s.expect(phaseStarting, "spawn w3 of 1")
}

func TestStopFirstStartsTheNewestRelease(t *testing.T) {
	s := runningSim(t)
	s.send(startCommand{simSpec(2), StopFirst}, startCommand{simSpec(3), StopFirst})
	s.expect(phaseRestarting, "drain w1")
	s.send(crash("w1"))
	s.expect(phaseStarting, "spawn w2 of 3")
}

func TestRenewalSkipsTheWatchTime(t *testing.T) {
	s := runningSim(t)
	s.send(renewCommand{renewal{workerID: "w0"}}, renewCommand{renewal{workerID: "w1", urgent: true}}, readyEvent{"w2"})
	s.expect(phaseRunning, "spawn w2 of 1, route w2, drain-unless-blocked w1")
	if s.status.Restarts != 1 || s.status.Unproven {
		t.Errorf("status %+v", s.status)
	}
}

func TestSlotGivesUpAfterTooManyFailedStarts(t *testing.T) {
	s := newSlotSim(t)
	s.send(startCommand{spec: simSpec(1)})
	for len(s.live) > 0 {
		e := crash(s.main.id)
		e.output.Tail = []string{"why"}
		if s.send(e); s.phase == phaseBackoff {
			s.advance(s.restartAt.Sub(s.now))
		}
	}
	want := "exited with code 1 before it was ready; given up after 16 failed starts in a row"
	if st := s.status; s.spawned != 16 ||
		st.State != StateFailed ||
		st.Error != want ||
		len(st.Tail) != 1 ||
		!s.nextDeadline().IsZero() {
		t.Errorf("%d starts, deadline %s, status %+v", s.spawned, s.nextDeadline(), st)
	}
}

func TestRunningJobFinishesBeforeItsNextRelease(t *testing.T) {
	s := runningSim(t)
	s.send(startCommand{spec: simSpec(2, asScheduled)})
	s.expect(phaseFinishing, "")
	s.send(exitEvent{id: "w1", noRestart: true, finished: true})
	s.expect(phaseInactive, "")
	s.send(reviveCommand{since: s.now})
	s.expect(phaseStarting, "spawn w2 of 2")
}

func TestOverriddenReleaseOfAJobNeverStarts(t *testing.T) {
	s := runningSim(t)
	s.send(startCommand{spec: simSpec(2, asScheduled)}, startCommand{spec: simSpec(3)}, readyEvent{"w2"})
	s.advance(time.Minute)
	s.send(crash("w1"), crash("w2"))
	s.advance(time.Second)
	s.expect(phaseStarting, "spawn w2 of 3, route w2, drain w1, spawn w3 of 3")
}

func TestHaltKillsAWorkerThatDrains(t *testing.T) {
	s := runningSim(t)
	s.send(startCommand{spec: simSpec(2)}, stopCommand{}, stopCommand{}, startCommand{spec: simSpec(3)})
	s.expect(phaseStopping, "spawn w2 of 2, drain w2, drain w1")
	s.send(stopCommand{force: true})
	s.expect(phaseStopping, "kill w2, kill w1")
}

func TestAdoptionKeepsTheWorkerThatServes(t *testing.T) {
	const starting, serving, terminating = workerStarting, workerServing, workerTerminating
	for _, c := range []struct {
		workers         []workerPhase
		phase           phase
		actions, worker string
	}{
		{[]workerPhase{serving, starting}, phaseReplacing, "resume w1", "w1"},
		{[]workerPhase{serving, starting, starting}, phaseReplacing, "resume w1, kill w2", "w1"},
		{[]workerPhase{serving, serving}, phaseRunning, "resume w2, drain w1", "w2"},
		{[]workerPhase{terminating, starting}, phaseStarting, "drain w1", "w2"},
		{[]workerPhase{terminating}, phaseStopping, "drain w1", "w1"},
	} {
		s := newSlotSim(t)
		var e adoptEvent
		for i, p := range c.workers {
			id := fmt.Sprintf("w%d", i+1)
			w := workerState{phase: p, id: id, spec: simSpec(uint64(i + 1))}
			s.live[id], e.workers = false, append(e.workers, adoptedWorker{workerState: w})
		}
		s.send(e)
		if s.expect(c.phase, c.actions); s.status.Worker != c.worker {
			t.Errorf("%v: status shows %s", c.workers, s.status.Worker)
		}
	}
}

func TestSlotSurvivesAnyOrderOfEvents(t *testing.T) {
	seen := map[phase]bool{}
	for seed := range uint64(2000) {
		s, r := newSlotSim(t), rand.New(rand.NewPCG(53, seed))
		for range 60 {
			before := s.slotState
			e := s.randomEvent(r)
			if s.send(e); r.IntN(3) == 0 {
				s.advance(time.Duration(r.IntN(5000)) * time.Millisecond)
			}
			if fault := s.findViolation(before); fault != "" {
				t.Fatalf("seed %d, %s, then %#v: %s; %s after %v", seed, before.phase, e, fault, s.phase, s.log)
			}
			seen[s.phase] = true
		}
	}
	if len(seen) != int(phaseStopping)+1 {
		t.Errorf("the events reach only %v", seen)
	}
}

func (s *slotSim) randomEvent(r *rand.Rand) slotEvent {
	rarely := func() bool { return r.IntN(8) == 0 }
	s.exclusive, s.routeFails, s.spawnErr, s.inspected.unhealthy = rarely(), rarely(), "", rarely()
	s.inspected.almostReady = rarely()
	if rarely() {
		s.spawnErr = "no such file"
	}
	id := "w0"
	if ids := slices.Sorted(maps.Keys(s.live)); len(ids) > 0 {
		id = ids[r.IntN(len(ids))]
	}
	switch n := r.IntN(60); {
	case n < 12:
		kinds := []func(*Spec){func(*Spec) {}, func(*Spec) {}, asScheduled, asAlone}
		return startCommand{simSpec(1+r.Uint64N(3), kinds[r.IntN(len(kinds))]), Order(r.IntN(2))}
	case n < 30:
		return readyEvent{id}
	case n < 44:
		return exitEvent{id: id, noRestart: rarely(), finished: rarely(), portConflict: rarely()}
	case n < 45:
		return stopCommand{force: rarely()}
	}
	others := []slotEvent{renewCommand{renewal{workerID: id}}, renewCommand{renewal{workerID: id, urgent: true}},
		reviveCommand{since: s.now},
		vacancyEvent{}, portHeldEvent{id}, portFreeEvent{id: id}, drainedEvent{id}, timeoutEvent{}}
	return others[r.IntN(len(others))]
}

// findViolation describes the first invariant that the state breaks, or returns "".
func (s *slotSim) findViolation(before slotState) string {
	in := func(phases ...phase) bool { return slices.Contains(phases, s.phase) }
	for id, stopped := range s.live {
		if !stopped && (s.findWorker(id) == nil || in(phaseStopping)) {
			return id + " runs, and nothing will stop it"
		}
	}
	for _, w := range []workerState{s.main, s.successor} {
		if w.phase == workerStarting &&
			!s.live[w.id] &&
			w.deadline.IsZero() &&
			!s.unroutable[w.id] {
			return w.id + " starts without a deadline"
		}
	}
	hasMain := s.main.phase != workerAbsent
	_, mainLives := s.live[s.main.id]
	_, previousLives := s.live[before.main.id]
	switch {
	case hasMain != mainLives, !in(phaseStopping) && hasMain == in(phaseNew, phaseTakingOver, phaseBackoff, phaseInactive):
		return "the main worker does not fit the phase"
	case (s.successor.phase != workerAbsent) != in(phaseReplacing, phaseTakingOver), s.renewal != nil && s.successor.phase == workerAbsent:
		return "the successor does not fit the phase"
	case (s.pending != nil) != in(phaseRestarting, phaseFinishing), s.restartAt.IsZero() == in(phaseBackoff):
		return "the next start does not fit the phase"
	case in(phaseRunning, phaseReplacing) &&
		(s.main.phase != workerServing || s.live[s.main.id] || s.status.State != StateReady):
		return "no worker serves"
	case in(phaseRestarting) && !s.live[s.main.id]:
		return "it waits for a worker that was not told to stop"
	case (s.status.Replacing != 0) != in(phaseReplacing, phaseTakingOver, phaseRestarting, phaseFinishing):
		return "the status misleads the planner"
	case before.phase == phaseStopping && !in(phaseStopping):
		return "a stop is taken back"
	case previousLives && s.main.id != before.main.id && s.main.phase != workerServing:
		return "a worker is given up before its successor serves"
	}
	return ""
}

func TestVacancyDoesNotWakeAScheduledJob(t *testing.T) {
	s := newSlotSim(t)
	s.send(startCommand{spec: simSpec(1, asScheduled)}, vacancyEvent{})
	s.expect(phaseInactive, "")
}
