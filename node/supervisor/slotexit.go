package supervisor

import (
	"fmt"
	"time"
)

// The transitions that follow the exit of a worker.

// exitEvent says that a worker's process and all that it started have ended.
type exitEvent struct {
	id        string
	how       string // such as "exited with code 1"
	code      int
	noRestart bool // the app's restart policy leaves it stopped
	finished  bool // it has done its work
	tail      []string

	// These are filled in only if slotState.restartsOnExit.
	collided bool   // its port was taken, and the app's workers start in another mode from now on
	hint     string // about its port; it continues the sentence in how
}

func (e exitEvent) apply(t *transition) {
	t.status.LastExit = e.how
	if t.cancelled == e.id {
		if t.cancelled = ""; t.postponed != nil {
			t.postponed.apply(t)
		}
		return
	}
	if t.successor.is(e.id) {
		t.handleSuccessorExit(e)
		return
	}
	if !t.main.is(e.id) { // it was replaced or cancelled before
		return
	}
	w := t.main
	t.main = workerState{}
	switch t.phase {
	case phaseStopping:
	case phaseRestarting, phaseFinishing:
		t.backoff = backoff{}
		t.startMain(t.pending)
	case phaseReplacing:
		t.takeOver(e)
	default:
		t.handleMainExit(w, e)
	}
}

// takeOver lets the successor go on alone. If it is ready, it gets clients before its watch time is over.
func (t *transition) takeOver(e exitEvent) {
	t.phase = phaseTakingOver
	if e.noRestart {
		t.finished = &e
	}
	w, st := t.successor, &t.status
	st.State, st.PID, st.Worker, st.StartedAt = StateStarting, w.pid, w.id, w.startedAt
	if w.phase == workerWatched {
		t.do(routeAction{w.id})
	}
}

func (t *transition) handleSuccessorExit(e exitEvent) {
	w := t.successor
	t.successor = workerState{}
	if e.collided {
		if t.phase == phaseReplacing {
			t.startSuccessor(w.spec)
		} else {
			t.startMain(w.spec)
		}
		return
	}
	problem := e.how + " before it was ready"
	if w.phase != workerStarting {
		problem = fmt.Sprintf("%s, %s after its start", e.how, t.now.Sub(w.startedAt).Round(10*time.Millisecond))
	}
	if t.renewal != nil {
		t.do(logWarn("worker cannot be replaced", "reason", t.renewal.reason, "err", problem))
		t.status.Replacing, t.status.Error, t.status.Tail = 0, t.renewal.reason+", and its successor "+problem, e.tail
	} else {
		t.refuseRelease(w.spec.Release, problem, e.tail)
	}
	finished := t.finished
	t.cancelSuccessor()
	switch {
	case t.phase == phaseRunning:
	case finished != nil:
		t.finish(*finished)
	default: // the old release is the one that is known to work
		t.restart()
	}
}

// handleMainExit applies the restart policy.
func (t *transition) handleMainExit(w workerState, e exitEvent) {
	switch {
	case e.collided:
		t.startMain(w.spec)
	case e.noRestart:
		t.finish(e)
	case w.phase == workerStarting && !e.finished: // a failed start, however long it took
		t.scheduleRestart(run{}, e.how+" before it was ready"+e.hint, e.tail)
	default:
		t.scheduleRestart(run{uptime: t.now.Sub(w.startedAt), well: e.finished}, e.how+e.hint, e.tail)
	}
}

// finish leaves the slot without a worker.
func (t *transition) finish(e exitEvent) {
	t.deactivate(StateStopped)
	st := &t.status
	st.Worker, st.Done, st.Ran, st.Again = e.id, true, e.finished, describeSchedule(t.spec)
	if e.code != 0 && st.Refused == 0 {
		st.Error, st.Tail = e.how, e.tail
	} else if e.finished && st.Refused == 0 {
		st.Error, st.Tail = "", nil
	}
	t.do(logInfo("worker ended, and stays so", "reason", e.how), saveInactiveAction{})
}

// scheduleRestart waits for the next start, or gives up after too many failed ones.
func (t *transition) scheduleRestart(last run, problem string, tail []string) {
	delay, giveUp := t.backoff.next(t.spec.Restart, last, t.now)
	st := &t.status
	if giveUp {
		t.deactivate(StateFailed)
		problem = fmt.Sprintf("%s; given up after %d failed starts in a row", problem, t.backoff.failures)
		t.do(logError("worker ended, and is not started again", "reason", problem))
	} else {
		t.deactivate(StateBackoff)
		t.phase, t.restartAt = phaseBackoff, t.now.Add(delay)
		if last.well {
			t.do(logInfo("worker has done its work, and is started again", "reason", problem, "dur", delay))
			if st.Ran, st.Again = true, "after "+delay.Round(time.Millisecond).String(); st.Refused == 0 {
				st.Error, st.Tail = "", nil
			}
			return
		}
		t.do(logWarn("worker ended", "reason", problem, "dur", delay))
	}
	t.do(countAction{metricFailures})
	st.Error, st.Tail, st.Ran, st.Again, st.Failures = problem, tail, false, "", t.backoff.failures
}

// refuseRelease notes which release did not come up, and when the planner may try it again.
func (t *transition) refuseRelease(release uint64, problem string, tail []string) {
	st := &t.status
	if st.Refused != release {
		st.Failures = 0
	}
	st.Failures++
	wait := restAfter(st.Failures)
	st.Replacing, st.Refused, st.RetryAt, st.Error, st.Tail = 0, release, t.now.Add(wait), problem, tail
	t.do(logError("release refused, the old worker stays", "release", release, "reason", problem), countAction{metricRefused},
		replanAction{wait})
}
