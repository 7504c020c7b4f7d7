package supervisor

import "time"

// slotEvent is an input to the state machine of a slot (a worker's numbered place): a command, a process event, the result of an action, or
// a timeout. A slot has a main worker and, during a replacement, its successor. A new release is on probation (status.Unproven) until a
// worker has stayed up for Times.Watch. Times.Listen is the start timeout.
type slotEvent interface{ applyTo(t *transition) }

// renewal is a replacement within a release: the worker uses too much memory, hangs, or its schedule is due.
type renewal struct {
	workerID string
	reason   string
	urgent   bool // its connections may be stuck
}

// startCommand starts the slot's worker, or replaces it with another release.
type startCommand struct {
	spec  *Spec
	order Order // whether the old worker stops before the new one starts
}

func (c startCommand) applyTo(t *transition) {
	t.postponed = nil
	if t.phase == phaseStopping || (t.phase != phaseNew && c.spec.Release == t.wantedRelease()) {
		return // the planner (package reconcile) acted on a stale status
	}
	if t.phase == phaseReplacing {
		t.cancelSuccessor()
		if t.status.Replacing = 0; c.spec.Release == t.spec.Release { // a rollback
			return
		}
	}
	switch {
	case t.cancelled != "": // the cancelled successor may hold files and ports; do not wait for its kill_timeout
		t.postponed = &c
		t.addActions(killAction{t.cancelled})
	case t.phase == phaseTakingOver:
		t.main, t.successor, t.renewal, t.finished = t.successor, workerState{}, nil, nil
		t.replaceStartingMain(c.spec)
	default:
		t.changeRelease(c)
	}
}

// stopCommand shuts the slot down. With force, connections are not drained.
type stopCommand struct{ force bool }

func (c stopCommand) applyTo(t *transition) {
	if t.cancelSuccessor(); c.force && t.cancelled != "" {
		t.addActions(killAction{t.cancelled})
	}
	wasStopping := t.phase == phaseStopping
	t.status.Replacing = 0
	t.phase, t.pending, t.postponed, t.restartAt = phaseStopping, nil, nil, time.Time{}
	switch {
	case t.main.phase == workerAbsent:
	case c.force && (wasStopping || t.main.phase == workerTerminating):
		t.addActions(killAction{t.main.id})
	case c.force:
		t.retireMain(retireAction{drain: drainNever})
	default:
		t.retireMain(retireAction{})
	}
}

// renewCommand replaces a worker that still serves with one of the same release. With Restart.Alone, the two must not overlap.
type renewCommand struct{ renewal }

func (c renewCommand) applyTo(t *transition) {
	if t.phase != phaseRunning || !t.main.hasID(c.workerID) {
		return
	}
	t.addActions(logInfo("worker is being replaced", "worker", c.workerID, "reason", c.reason))
	if !t.spec.Restart.Alone {
		t.renewal = &c.renewal
		t.startSuccessor(t.spec)
		return
	}
	t.addActions(metricAction{metricRenewals})
	t.countRestart()
	t.stopThenStart(t.spec, c.newRetireAction())
}

func (r *renewal) newRetireAction() retireAction {
	if r.urgent {
		return retireAction{drain: drainUnlessBlocked, reason: r.reason}
	}
	return retireAction{reason: r.reason}
}

// restartForCommand restarts the serving worker, stop-first, before another release starts beside it.
type restartForCommand struct{ release uint64 }

func (c restartForCommand) applyTo(t *transition) {
	if t.phase != phaseRunning || t.status.StoppedFor == c.release {
		return
	}
	t.addActions(logInfo("worker is started again, so that its database can move before the next release starts"))
	t.status.StoppedFor = c.release
	t.stopThenStart(t.spec, retireAction{})
}

// reviveCommand starts a worker in an empty slot, unless one was already started after c.since.
type reviveCommand struct {
	reason string
	since  time.Time
}

func (c reviveCommand) applyTo(t *transition) {
	if t.isEmpty() && !t.status.StartedAt.After(c.since) {
		t.status.Done = false
		t.restartWithoutBackoff(c.reason)
	}
}

type resetRestartsCommand struct{}

func (resetRestartsCommand) applyTo(t *transition) { t.status.Restarts = 0 }

// vacancyEvent reports that the slot of an app's only worker was removed. An empty slot takes over, unless Asleep until its schedule.
type vacancyEvent struct{}

func (vacancyEvent) applyTo(t *transition) {
	if t.isEmpty() && !t.status.Asleep {
		t.startMain(t.spec)
	}
}

// portHeldEvent reports that another program holds a starting worker's port. status.Late means that the delay was already reported.
type portHeldEvent struct{ id string }

func (e portHeldEvent) applyTo(t *transition) {
	if t.main.hasID(e.id) && t.main.phase == workerStarting && !t.status.Late {
		t.addActions(inspectAction{id: e.id, portHeld: true})
	}
}

type portFreeEvent struct{ id, reason string }

func (e portFreeEvent) applyTo(t *transition) {
	switch {
	case t.isEmpty() && !t.status.Done:
		t.restartWithoutBackoff(e.reason)
	case t.main.hasID(e.id) && t.restartsOnExit(e.id):
		t.addActions(logInfo("worker is started again", "worker", e.id, "reason", e.reason))
		t.stopThenStart(t.spec, retireAction{drain: drainNever}) // it has no clients
	}
}

// readyEvent reports that a worker passes its checks and, if required, listens.
type readyEvent struct{ id string }

func (e readyEvent) applyTo(t *transition) {
	w := t.findWorker(e.id)
	if w == nil || w.phase != workerStarting || w.timedOut {
		return
	}
	if watch := w.spec.Times.Watch; watch > 0 && t.phase == phaseReplacing && t.renewal == nil {
		w.phase, w.deadline = workerOnProbation, t.now.Add(watch) // not routed yet, so an early crash affects no client
		return
	}
	w.deadline = time.Time{}
	t.addActions(routeAction{e.id})
}

type drainedEvent struct{ id string }

func (e drainedEvent) applyTo(t *transition) {
	if t.status.Worker == e.id && t.status.State == StateDraining {
		t.status.State = StateStopping
	}
}

// timeoutEvent reports that a deadline has passed. Each event handles one deadline.
type timeoutEvent struct{}

func (timeoutEvent) applyTo(t *transition) {
	passed := func(at time.Time) bool { return !at.IsZero() && !at.After(t.now) }
	w := &t.main
	switch {
	case passed(t.restartAt):
		t.restartMain()
		return
	case passed(t.main.deadline):
	case passed(t.successor.deadline):
		w = &t.successor
	default:
		return
	}
	w.deadline = time.Time{}
	switch w.phase {
	case workerStarting:
		t.addActions(inspectAction{id: w.id})
	case workerOnProbation:
		w.phase = workerPassed
		t.addActions(routeAction{w.id})
	case workerServing:
		t.provenRelease, t.status.Unproven = w.spec.Release, false
	}
}

// adoptEvent fills a new slot with the workers of the node's previous process, oldest first.
type adoptEvent struct{ workers []adoptedWorker }

type adoptedWorker struct {
	workerState // workerStarting, workerServing or workerTerminating
	restarts    int
	finished    uint64 // last replaced release whose job had completed; 0 = none
	replacing   uint64 // the release that waits for its exit; 0 = none
}

func (e adoptEvent) applyTo(t *transition) {
	// The main worker is the newest ready one, or else the newest starting one. A worker started after it is its successor.
	var main, successor, draining adoptedWorker
	for _, w := range e.workers {
		switch {
		case w.phase == workerTerminating:
			draining = w
		case w.phase == workerStarting && main.phase == workerServing:
			successor = w
		default:
			main, successor = w, adoptedWorker{}
		}
	}
	t.main, t.successor, t.spec = main.workerState, successor.workerState, main.spec
	shown := main
	switch main.phase {
	case workerAbsent:
		t.phase, t.status.State, shown = phaseStopping, StateDraining, draining
		t.status.Replacing = draining.replacing // clients wait for that release; the planner starts it when the slot has ended
	case workerStarting:
		t.phase, t.status.State, t.main.deadline = phaseStarting, StateStarting, t.now.Add(main.spec.Times.Listen)
	default:
		t.phase, t.status.State, t.provenRelease = phaseRunning, StateReady, main.spec.Release
		t.addActions(resumeAction{main.id})
	}
	t.setStatusWorker(shown.workerState)
	t.status.Restarts, t.status.Finished = shown.restarts, main.finished
	if successor.phase != workerAbsent {
		t.phase, t.status.Replacing, t.successor.deadline = phaseReplacing, successor.spec.Release, t.now.Add(successor.spec.Times.Listen)
	}
	for _, w := range e.workers {
		switch {
		case t.findWorker(w.id) != nil:
		case w.phase == workerStarting: // it was being killed
			t.addActions(killAction{w.id})
		default:
			t.addActions(retireAction{id: w.id, adopted: true})
		}
	}
}
