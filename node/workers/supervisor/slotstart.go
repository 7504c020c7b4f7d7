package supervisor

import (
	"fmt"
	"time"
)

// This file holds the state transitions with which a slot (a worker's numbered place) starts its main worker, or a successor to replace it.
// A spec with Restart.Asleep is not started until its schedule is due. A renewal is a replacement within the same release.
// In the status, Done means that the worker is not restarted, Ran that it completed its work, and Again describes its next start. Late
// marks a slow start, and Unproven a new release that has not yet stayed up for Times.Watch.

func (t *transition) changeRelease(c startCommand) {
	if t.phase == phaseFinishing {
		t.pending, t.status.Asleep, t.status.Replacing = nil, false, 0
		if t.phase = phaseRunning; t.main.phase == workerStarting {
			t.phase = phaseStarting
		}
		if c.spec.Release == t.spec.Release && !c.spec.Restart.Asleep { // a rollback to the running job
			return
		}
	}
	switch {
	case t.main.phase == workerAbsent:
		t.backoff = backoff{}
		if st := &t.status; st.Done && st.Ran && st.Release < c.spec.Release {
			st.Finished = st.Release
		}
		t.status.Done, t.status.Ran, t.status.Again = false, false, ""
		t.startMain(c.spec)
	case t.phase == phaseRestarting:
		t.pending, t.status.Replacing = c.spec, c.spec.Release
	case c.spec.Restart.Asleep:
		t.phase, t.pending, t.status.Replacing, t.status.Asleep = phaseFinishing, c.spec, c.spec.Release, true
	case t.phase == phaseStarting:
		t.replaceStartingMain(c.spec)
	case c.order == StopFirst:
		t.status.StoppedFor = c.spec.Release
		t.stopThenStart(c.spec, retireAction{})
	default:
		t.startSuccessor(c.spec)
	}
}

// replaceStartingMain replaces a worker that became outdated before it was ready. A server is stopped quickly, since clients wait.
func (t *transition) replaceStartingMain(spec *Spec) {
	var retire retireAction
	if t.main.spec.mustServe() {
		retire.drain = drainNever
	}
	t.stopThenStart(spec, retire)
}

func (t *transition) startMain(spec *Spec) {
	t.spec, t.pending, t.renewal, t.finished, t.restartAt = spec, nil, nil, nil, time.Time{}
	t.status.Unproven = false
	if !spec.Restart.Asleep {
		t.phase = phaseStarting
		t.addActions(spawnAction{spec: spec})
		return
	}
	scheduled := *spec
	scheduled.Restart.Asleep = false // the schedule starts it with this spec
	t.spec = &scheduled
	t.setInactive(StateStopped)
	st := &t.status
	st.Done, st.Ran, st.Asleep, st.Again = true, true, true, describeSchedule(spec)
	if st.LastExit = "has run already"; st.Again != "" {
		st.LastExit = "waits for its time"
	}
	t.addActions(saveInactiveAction{})
}

func describeSchedule(spec *Spec) string {
	if spec.Restart.Cron == "" {
		return ""
	}
	return "on schedule (" + spec.Restart.Cron + ")"
}

func (t *transition) setInactive(state State) {
	t.phase = phaseInactive
	t.status.State, t.status.PID, t.status.Release, t.status.Replacing, t.status.Unproven = state, 0, t.spec.Release, 0, false
}

func (t *transition) restartMain() {
	t.countRestart()
	t.startMain(t.spec)
}

// countRestart leaves out the runs of a job, which are no sign of trouble.
func (t *transition) countRestart() {
	if !t.spec.Restart.Off || t.spec.Restart.Cron == "" {
		t.status.Restarts++
	}
}

func (t *transition) restartWithoutBackoff(reason string) {
	t.addActions(logInfo("worker is started again", "reason", reason))
	t.backoff = backoff{}
	t.restartMain()
}

func (t *transition) stopThenStart(spec *Spec, retire retireAction) {
	t.phase, t.pending, t.status.Replacing = phaseRestarting, spec, spec.Release
	t.retireMain(retire)
}

func (t *transition) retireMain(retire retireAction) {
	if t.main.phase == workerTerminating {
		return
	}
	if t.status.State = StateStopping; t.main.phase == workerServing && retire.drain != drainNever {
		t.status.State = StateDraining
	}
	t.main.phase, t.main.deadline, retire.id = workerTerminating, time.Time{}, t.main.id
	t.addActions(retire)
}

func (t *transition) startSuccessor(spec *Spec) {
	t.phase, t.status.Replacing = phaseReplacing, spec.Release
	t.addActions(spawnAction{spec: spec, successor: true})
}

// cancelSuccessor stops the successor, if any, gracefully: it has no clients but may hold jobs from a queue. In phaseTakingOver the caller
// must set the next phase.
func (t *transition) cancelSuccessor() {
	if t.successor.phase != workerAbsent {
		t.cancelled = t.successor.id
		t.addActions(retireAction{id: t.successor.id})
	}
	t.successor, t.renewal, t.finished = workerState{}, nil, nil
	if t.phase == phaseReplacing {
		t.phase = phaseRunning
	}
}

func (t *transition) setStatusWorker(w workerState) {
	st := &t.status
	st.PID, st.Worker, st.StartedAt, st.Release, st.Mode = w.pid, w.id, w.startedAt, w.spec.Release, w.spec.Mode
}

// spawnedEvent is the result of a successful spawnAction. Its spec has the worker's actual port and mode.
type spawnedEvent struct{ worker workerState }

func (e spawnedEvent) applyTo(t *transition) {
	w := e.worker
	w.phase, w.deadline = workerStarting, t.now.Add(w.spec.Times.Listen)
	if t.phase == phaseReplacing {
		t.successor = w
		return
	}
	t.main = w
	st := &t.status
	if st.Release != w.spec.Release { // a completed run of another release does not count
		st.Ran, st.Again = false, ""
	}
	t.setStatusWorker(w)
	st.State, st.Replacing, st.Late, st.Asleep = StateStarting, 0, false, false
	if st.Spare {
		st.Spare, st.Done, st.Error = false, false, ""
	}
}

type spawnFailedEvent struct {
	release uint64
	problem string
}

func (e spawnFailedEvent) applyTo(t *transition) {
	if t.phase != phaseReplacing {
		t.scheduleRestart(run{}, e.problem, Output{})
		return
	}
	if t.renewal != nil {
		t.addActions(logWarn("worker cannot be replaced", "reason", t.renewal.reason, "err", e.problem))
		t.status.Replacing, t.status.Error = 0, e.problem
	} else {
		t.refuseRelease(e.release, e.problem, Output{})
	}
	t.cancelSuccessor()
}

// exclusiveEvent reports that the app binds a fixed port itself, so a second worker cannot start. Extra slots stay empty (Spare).
type exclusiveEvent struct {
	spec    *Spec
	problem string
}

func (e exclusiveEvent) applyTo(t *transition) {
	if t.phase == phaseReplacing {
		t.renewal, t.status.StoppedFor = nil, e.spec.Release
		t.stopThenStart(e.spec, retireAction{})
		return
	}
	t.setInactive(StateStopped)
	t.status.Done, t.status.Spare, t.status.Mode, t.status.Error = true, true, ModePort, e.problem
}

// routedEvent is the result of a routeAction. There is none if the worker has exited meanwhile, so its predecessor keeps serving.
type routedEvent struct{ id string }

func (e routedEvent) applyTo(t *transition) {
	w := t.findWorker(e.id)
	switch watch := w.spec.Times.Watch; {
	case w.phase == workerPassed:
		t.provenRelease = w.spec.Release
	case w.phase == workerStarting && watch > 0 && w.spec.Release != t.provenRelease:
		w.deadline = t.now.Add(watch)
	}
	w.phase = workerServing
	st, renewed := &t.status, t.renewal
	if renewed != nil {
		t.countRestart()
		t.addActions(metricAction{metricRenewals})
	}
	t.addActions(promoteAction{e.id}, logInfo("worker is ready", "release", w.spec.Release))
	if t.successor.hasID(e.id) {
		if t.phase == phaseReplacing {
			var retire retireAction
			if renewed != nil {
				retire = renewed.newRetireAction()
			}
			t.retireMain(retire)
		}
		t.main, t.spec = t.successor, t.successor.spec
		t.successor, t.renewal, t.finished = workerState{}, nil, nil
	}
	if t.phase != phaseFinishing {
		t.phase, st.Replacing = phaseRunning, 0
	}
	t.setStatusWorker(t.main)
	st.State, st.Done, st.Late, st.Unproven = StateReady, false, false, !t.main.deadline.IsZero()
	if st.Release >= st.Refused { // restarting the older release must not clear the refused one's error
		st.Refused, st.Failures, st.Error, st.Output = 0, 0, "", Output{}
	}
}

// inspectedEvent is the result of an inspectAction: why a worker is not ready.
type inspectedEvent struct {
	id          string
	limit       time.Duration // current limit on its start time
	unhealthy   bool          // started, but fails its health check
	almostReady bool          // only its "ready" message was missing, and that wait has ended
	lacksPort   bool
	problem     string
	output      Output
}

// applyTo kills a slow worker only if it is a successor. A main worker may take any time to start, unless it fails its health check.
func (e inspectedEvent) applyTo(t *transition) {
	w := t.findWorker(e.id)
	took := t.now.Sub(w.startedAt)
	checkDeadline := t.now.Add(max(w.spec.Times.Listen, time.Second)) // once it is up, it still has to pass its health check
	switch {
	case e.unhealthy && !w.readyWaived:
	case e.almostReady:
		w.deadline, w.readyWaived = checkDeadline, true
		return
	case took < e.limit:
		w.deadline = w.startedAt.Add(e.limit)
		return
	case t.main.hasID(e.id):
		problem := e.problem
		if !e.lacksPort {
			problem = fmt.Sprintf("not ready after %s, and left running: %s", roundDuration(took), problem)
		}
		if !t.status.Late {
			t.addActions(logWarn("worker is slow to start", "worker", e.id, "reason", problem))
		}
		t.status.Error, t.status.Output, t.status.Late = problem, e.output, true
		w.deadline = checkDeadline
		return
	}
	w.timedOut = true
	t.addActions(workerLogAction{e.id, fmt.Sprintf("meshnode: not ready after %s: %s", roundDuration(took), e.problem)}, killAction{e.id})
}

func roundDuration(d time.Duration) time.Duration {
	if d < time.Second {
		return d.Round(10 * time.Millisecond)
	}
	return d.Round(time.Second)
}
