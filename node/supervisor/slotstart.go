package supervisor

import (
	"fmt"
	"time"
)

// The transitions that start workers and put them into service.

// changeRelease moves a slot that has no successor to another release.
func (t *transition) changeRelease(c startCommand) {
	if t.phase == phaseFinishing {
		t.pending, t.status.Asleep, t.status.Replacing = nil, false, 0
		if t.phase = phaseRunning; t.main.phase == workerStarting {
			t.phase = phaseStarting
		}
		if c.spec.Release == t.spec.Release && !c.spec.Restart.Asleep { // a rollback to the job that runs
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
		t.restartWith(c.spec, retireAction{})
	default:
		t.startSuccessor(c.spec)
	}
}

// replaceStartingMain stops a worker that is outdated before it is ready. It gets only a moment if clients wait for the next one.
func (t *transition) replaceStartingMain(spec *Spec) {
	var how retireAction
	if t.main.spec.mustServe() {
		how.drain = drainNever
	}
	t.restartWith(spec, how)
}

// startMain starts a worker in a slot that has none.
func (t *transition) startMain(spec *Spec) {
	t.spec, t.pending, t.renewal, t.finished, t.restartAt = spec, nil, nil, nil, time.Time{}
	t.status.Unproven = false
	if !spec.Restart.Asleep {
		t.phase = phaseStarting
		t.do(spawnAction{spec: spec})
		return
	}
	awake := *spec
	awake.Restart.Asleep = false // the schedule starts it with this spec
	t.spec = &awake
	t.deactivate(StateStopped)
	st := &t.status
	st.Done, st.Ran, st.Asleep, st.Again = true, true, true, describeSchedule(spec)
	if st.LastExit = "has run already"; st.Again != "" {
		st.LastExit = "waits for its time"
	}
	t.do(saveInactiveAction{})
}

func describeSchedule(spec *Spec) string {
	if spec.Restart.Cron == "" {
		return ""
	}
	return "by the clock (" + spec.Restart.Cron + ")"
}

func (t *transition) deactivate(shown State) {
	t.phase = phaseInactive
	t.status.State, t.status.PID, t.status.Release, t.status.Replacing, t.status.Unproven = shown, 0, t.spec.Release, 0, false
}

func (t *transition) restart() {
	t.status.Restarts++
	t.startMain(t.spec)
}

// restartAfresh starts a worker at once, and forgets the failures so far.
func (t *transition) restartAfresh(reason string) {
	t.do(logInfo("worker is started again", "reason", reason))
	t.backoff = backoff{}
	t.restart()
}

// restartWith stops the main worker first.
func (t *transition) restartWith(spec *Spec, how retireAction) {
	t.phase, t.pending, t.status.Replacing = phaseRestarting, spec, spec.Release
	t.retireMain(how)
}

func (t *transition) retireMain(how retireAction) {
	if t.main.phase == workerTerminating {
		return
	}
	if t.status.State = StateStopping; t.main.phase == workerServing && how.drain != drainNever {
		t.status.State = StateDraining
	}
	t.main.phase, t.main.deadline, how.id = workerTerminating, time.Time{}, t.main.id
	t.do(how)
}

func (t *transition) startSuccessor(spec *Spec) {
	t.phase, t.status.Replacing = phaseReplacing, spec.Release
	t.do(spawnAction{spec: spec, successor: true})
}

// cancelSuccessor stops the successor, if there is one. It has no clients, but may hold jobs from a queue. After a takeover the caller must
// choose the phase.
func (t *transition) cancelSuccessor() {
	if t.successor.phase != workerAbsent {
		t.cancelled = t.successor.id
		t.do(retireAction{id: t.successor.id})
	}
	t.successor, t.renewal, t.finished = workerState{}, nil, nil
	if t.phase == phaseReplacing {
		t.phase = phaseRunning
	}
}

func (t *transition) showWorker(w workerState) {
	st := &t.status
	st.PID, st.Worker, st.StartedAt, st.Release, st.Mode = w.pid, w.id, w.startedAt, w.spec.Release, w.spec.Mode
}

// spawnedEvent is the result of a spawnAction. Its spec has the port and the mode that the worker was really given.
type spawnedEvent struct{ worker workerState }

func (e spawnedEvent) apply(t *transition) {
	w := e.worker
	w.phase, w.deadline = workerStarting, t.now.Add(w.spec.Times.Listen)
	if t.phase == phaseReplacing {
		t.successor = w
		return
	}
	t.main = w
	st := &t.status
	if st.Release != w.spec.Release { // another release's run is not to its credit
		st.Ran, st.Again = false, ""
	}
	t.showWorker(w)
	st.State, st.Replacing, st.Late, st.Asleep = StateStarting, 0, false, false
	if st.Spare {
		st.Spare, st.Done, st.Error = false, false, ""
	}
}

// spawnFailedEvent is the result of a spawnAction that made no process.
type spawnFailedEvent struct {
	release uint64
	problem string
}

func (e spawnFailedEvent) apply(t *transition) {
	if t.phase != phaseReplacing {
		t.scheduleRestart(run{}, e.problem, nil)
		return
	}
	if t.renewal != nil {
		t.do(logWarn("worker cannot be replaced", "reason", t.renewal.reason, "err", e.problem))
		t.status.Replacing, t.status.Error = 0, e.problem
	} else {
		t.refuseRelease(e.release, e.problem, nil)
	}
	t.cancelSuccessor()
}

// exclusiveEvent is the result of a spawnAction for an app that binds a fixed port by itself: its one worker runs already.
type exclusiveEvent struct {
	spec    *Spec
	problem string
}

func (e exclusiveEvent) apply(t *transition) {
	if t.phase == phaseReplacing {
		t.renewal = nil
		t.restartWith(e.spec, retireAction{})
		return
	}
	t.deactivate(StateStopped)
	t.status.Done, t.status.Spare, t.status.Mode, t.status.Error = true, true, ModePort, e.problem
}

// routedEvent is the result of a routeAction. A worker that has exited meanwhile gives none, so its predecessor stays.
type routedEvent struct{ id string }

func (e routedEvent) apply(t *transition) {
	w := t.worker(e.id)
	switch watch := w.spec.Times.Watch; {
	case w.phase == workerPassed:
		t.proven = w.spec.Release
	case w.phase == workerStarting && watch > 0 && w.spec.Release != t.proven:
		w.deadline = t.now.Add(watch)
	}
	w.phase = workerServing
	st, renewed := &t.status, t.renewal
	if renewed != nil {
		st.Restarts++
		t.do(countAction{metricRenewals})
	}
	t.do(promoteAction{e.id}, logInfo("worker is ready", "release", w.spec.Release))
	if t.successor.is(e.id) {
		if t.phase == phaseReplacing {
			var how retireAction
			if renewed != nil {
				how = renewed.retirement()
			}
			t.retireMain(how)
		}
		t.main, t.spec = t.successor, t.successor.spec
		t.successor, t.renewal, t.finished = workerState{}, nil, nil
	}
	if t.phase != phaseFinishing {
		t.phase, st.Replacing = phaseRunning, 0
	}
	t.showWorker(t.main)
	st.State, st.Done, st.Late, st.Unproven = StateReady, false, false, !t.main.deadline.IsZero()
	if st.Release >= st.Refused { // a restart of the older release does not mend the refused one
		st.Refused, st.Failures, st.Error, st.Tail = 0, 0, "", nil
	}
}

// inspectedEvent is the result of an inspectAction: why a worker is not ready.
type inspectedEvent struct {
	id          string
	limit       time.Duration // how long its start may take, with what is known now
	unhealthy   bool          // it is up, and fails its health check
	almostReady bool          // only its "ready" message was missing, which is no longer waited for
	lacksPort   bool
	problem     string
	tail        []string
}

// A slow start ends only a worker whose predecessor serves on. Without one, an app may be as slow as its program and its machine.
func (e inspectedEvent) apply(t *transition) {
	w := t.worker(e.id)
	took := t.now.Sub(w.startedAt)
	checkDeadline := t.now.Add(max(w.spec.Times.Listen, time.Second)) // once it is up, it still has to pass its health check
	switch {
	case e.unhealthy && !w.excused:
	case e.almostReady:
		w.deadline, w.excused = checkDeadline, true
		return
	case took < e.limit:
		w.deadline = w.startedAt.Add(e.limit)
		return
	case t.main.is(e.id):
		problem := e.problem
		if !e.lacksPort {
			problem = fmt.Sprintf("not ready after %s, and left to go on: %s", roundDuration(took), problem)
		}
		if !t.status.Late {
			t.do(logWarn("worker is slow to start", "worker", e.id, "reason", problem))
		}
		t.status.Error, t.status.Tail, t.status.Late = problem, e.tail, true
		w.deadline = checkDeadline
		return
	}
	w.timedOut = true
	t.do(remarkAction{e.id, fmt.Sprintf("meshnode: not ready after %s: %s", roundDuration(took), e.problem)}, killAction{e.id})
}

func roundDuration(d time.Duration) time.Duration {
	if d < time.Second {
		return d.Round(10 * time.Millisecond)
	}
	return d.Round(time.Second)
}
