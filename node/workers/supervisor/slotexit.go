package supervisor

import (
	"fmt"
	"time"
)

// This file holds the state transitions of a slot (a worker's numbered place) after its main worker or that worker's successor exits.

// exitEvent reports that a worker's process and all its descendants have exited.
type exitEvent struct {
	id         string
	reason     string // such as "exited with code 1"
	code       int
	noRestart  bool // the app's restart policy leaves it stopped
	finished   bool // completed its work, like a job
	wasServing bool // it crashed while it had a client
	output     Output

	pageFailure string // how its front page has failed the trial

	// The fields below are set only for a successor, or a main worker that was not being stopped or replaced.
	portConflict bool   // its port was taken, so the app restarts in another listening Mode
	portHint     string // appended to reason
}

func (e exitEvent) applyTo(t *transition) {
	t.status.LastExit = e.reason
	if t.cancelled == e.id {
		if t.cancelled = ""; t.postponed != nil {
			t.postponed.applyTo(t)
		}
		return
	}
	if t.successor.hasID(e.id) {
		t.handleSuccessorExit(e)
		return
	}
	if !t.main.hasID(e.id) { // already replaced or cancelled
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

// takeOver continues with only the successor. If it is ready, it is routed at once, without its usual trial period (probation).
func (t *transition) takeOver(e exitEvent) {
	t.phase = phaseTakingOver
	if e.noRestart {
		t.finished = &e
	}
	w, st := t.successor, &t.status
	st.State, st.PID, st.Worker, st.StartedAt = StateStarting, w.pid, w.id, w.startedAt
	if w.phase == workerOnProbation {
		t.addActions(routeAction{w.id})
	}
}

func (t *transition) handleSuccessorExit(e exitEvent) {
	w := t.successor
	t.successor = workerState{}
	if e.portConflict {
		if t.phase == phaseReplacing {
			t.startSuccessor(w.spec)
		} else {
			t.startMain(w.spec)
		}
		return
	}
	e.portHint = "" // the predecessor holds the port
	problem := e.describeFailedStart()
	if w.phase != workerStarting {
		problem = fmt.Sprintf("%s, %s after its start", e.reason, t.now.Sub(w.startedAt).Round(10*time.Millisecond))
	}
	if t.renewal != nil {
		t.addActions(logWarn("worker cannot be replaced", "reason", t.renewal.reason, "err", problem))
		t.status.Replacing, t.status.Error, t.status.Output = 0, t.renewal.reason+", and its successor "+problem, e.output
	} else {
		t.refuseRelease(w.spec.Release, problem, e.output)
	}
	finished := t.finished
	t.cancelSuccessor()
	switch {
	case t.phase == phaseRunning:
	case finished != nil:
		t.leaveStopped(*finished)
	default: // fall back to the old release, which is known to work
		t.restartMain()
	}
}

func (t *transition) handleMainExit(w workerState, e exitEvent) {
	switch {
	case e.portConflict:
		t.startMain(w.spec)
	case e.noRestart:
		t.leaveStopped(e)
	case w.phase == workerStarting && !e.finished: // a failed start, however long it took
		t.scheduleRestart(run{}, e.describeFailedStart(), e.output)
	default:
		t.scheduleRestart(run{uptime: t.now.Sub(w.startedAt), well: e.finished, wasServing: e.wasServing}, e.reason+e.portHint, e.output)
	}
}

// leaveStopped records a final exit. In the status, Done means no restart, Ran that the work was completed, and Again describes the next
// start. The error of a release that failed to start (Refused) is kept.
func (t *transition) leaveStopped(e exitEvent) {
	t.setInactive(StateStopped)
	st := &t.status
	st.Worker, st.Done, st.Ran, st.Again = e.id, true, e.finished, describeSchedule(t.spec)
	if e.code != 0 && st.Refused == 0 {
		st.Error, st.Output = e.reason, e.output
	} else if e.finished && st.Refused == 0 {
		st.Error, st.Output = "", Output{}
	}
	t.addActions(logInfo("worker ended, and stays so", "reason", e.reason), saveInactiveAction{})
}

// scheduleRestart schedules the next start with backoff, or gives up after too many failures. last.well marks a successful run.
func (t *transition) scheduleRestart(last run, problem string, output Output) {
	delay, giveUp := t.backoff.next(t.spec.Restart, last, t.now)
	st := &t.status
	if giveUp {
		t.setInactive(StateFailed)
		problem = fmt.Sprintf("%s; given up after %d failed starts in a row", problem, t.backoff.failures)
		t.addActions(logError("worker ended, and is not started again", "reason", problem))
	} else {
		t.setInactive(StateBackoff)
		t.phase, t.restartAt = phaseBackoff, t.now.Add(delay)
		if last.well {
			t.addActions(logInfo("worker has done its work, and is started again", "reason", problem, "dur", delay))
			if st.Ran, st.Again = true, "after "+delay.Round(time.Millisecond).String(); st.Refused == 0 {
				st.Error, st.Output = "", Output{}
			}
			return
		}
		t.addActions(logWarn("worker ended", "reason", problem, "dur", delay))
	}
	t.addActions(metricAction{metricFailures})
	st.Error, st.Output, st.Ran, st.Again, st.Failures = problem, output, false, "", t.backoff.failures
}

// refuseRelease records that a release failed to start. The planner (package reconcile) may retry it after a backoff (restAfter).
func (t *transition) refuseRelease(release uint64, problem string, output Output) {
	st := &t.status
	if st.Refused != release {
		st.Failures = 0
	}
	st.Failures++
	wait := restAfter(st.Failures)
	st.Replacing, st.Refused, st.RetryAt, st.Error, st.Output = 0, release, t.now.Add(wait), problem, output
	t.addActions(logError("release refused, the old worker stays", "release", release, "reason", problem), metricAction{metricRefused},
		replanAction{wait})
}
