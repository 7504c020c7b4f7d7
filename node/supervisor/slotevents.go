package supervisor

import "time"

// slotEvent is an input of a slot's state machine: a command, news of a process, the result of an action, or a timeout.
type slotEvent interface{ apply(t *transition) }

// renewal is a replacement within a release: the worker is too large, hangs, or its schedule is due.
type renewal struct {
	worker string // its ID
	reason string
	abrupt bool // its connections may be stuck
}

// startCommand starts the slot's worker, or replaces it with another release.
type startCommand struct {
	spec  *Spec
	order Order
}

func (c startCommand) apply(t *transition) {
	t.postponed = nil
	if t.phase == phaseStopping || t.phase != phaseNew && c.spec.Release == t.wantedRelease() {
		return // the planner's snapshot was older than its last command
	}
	if t.phase == phaseReplacing {
		t.cancelSuccessor()
		if t.status.Replacing = 0; c.spec.Release == t.spec.Release { // a rollback
			return
		}
	}
	switch {
	case t.cancelled != "": // it may hold files and ports, and the next release must not wait for its kill_timeout
		t.postponed = &c
		t.do(killAction{t.cancelled})
	case t.phase == phaseTakingOver:
		t.main, t.successor, t.renewal, t.finished = t.successor, workerState{}, nil, nil
		t.replaceStartingMain(c.spec)
	default:
		t.changeRelease(c)
	}
}

// stopCommand ends the slot. With halt, open connections are not waited for.
type stopCommand struct{ halt bool }

func (c stopCommand) apply(t *transition) {
	if t.cancelSuccessor(); c.halt && t.cancelled != "" {
		t.do(killAction{t.cancelled})
	}
	wasStopping := t.phase == phaseStopping
	t.status.Replacing = 0
	t.phase, t.pending, t.postponed, t.restartAt = phaseStopping, nil, nil, time.Time{}
	switch {
	case t.main.phase == workerAbsent:
	case c.halt && (wasStopping || t.main.phase == workerTerminating):
		t.do(killAction{t.main.id})
	case c.halt:
		t.retireMain(retireAction{drain: drainNever})
	default:
		t.retireMain(retireAction{})
	}
}

// renewCommand replaces a worker with one of the same release, if it still serves.
type renewCommand struct{ renewal }

func (c renewCommand) apply(t *transition) {
	if t.phase != phaseRunning || !t.main.is(c.worker) {
		return
	}
	t.do(logInfo("worker is being replaced", "worker", c.worker, "reason", c.reason))
	if !t.spec.Restart.Alone {
		t.renewal = &c.renewal
		t.startSuccessor(t.spec)
		return
	}
	t.do(countAction{metricRenewals})
	t.status.Restarts++
	t.restartWith(t.spec, c.retirement())
}

// retirement is how the renewed worker is stopped.
func (r *renewal) retirement() retireAction {
	if r.abrupt {
		return retireAction{drain: drainUnlessBlocked, reason: r.reason}
	}
	return retireAction{reason: r.reason}
}

// reviveCommand starts a worker in an empty slot, unless one was started after since: that one has served the purpose.
type reviveCommand struct {
	reason string
	since  time.Time
}

func (c reviveCommand) apply(t *transition) {
	if t.isEmpty() && !t.status.StartedAt.After(c.since) {
		t.status.Done = false
		t.restartAfresh(c.reason)
	}
}

// resetCommand counts restarts from 0.
type resetCommand struct{}

func (resetCommand) apply(t *transition) { t.status.Restarts = 0 }

// vacancyEvent tells a spare slot that the app's only worker belongs in it now.
type vacancyEvent struct{}

func (vacancyEvent) apply(t *transition) {
	if t.isEmpty() && !t.status.Asleep {
		t.startMain(t.spec)
	}
}

// portHeldEvent says that another program has the worker's port, so it will not get ready for now.
type portHeldEvent struct{ id string }

func (e portHeldEvent) apply(t *transition) {
	if t.main.is(e.id) && t.main.phase == workerStarting && !t.status.Late {
		t.do(inspectAction{id: e.id, portHeld: true})
	}
}

// portFreeEvent says that the port which a worker was refused is free.
type portFreeEvent struct{ id, reason string }

func (e portFreeEvent) apply(t *transition) {
	switch {
	case t.isEmpty() && !t.status.Done:
		t.restartAfresh(e.reason)
	case t.main.is(e.id) && t.restartsOnExit(e.id):
		t.do(logInfo("worker is started again", "worker", e.id, "reason", e.reason))
		t.restartWith(t.spec, retireAction{drain: drainNever}) // it has no clients
	}
}

// readyEvent says that a worker listens, or need not, and passes its checks.
type readyEvent struct{ id string }

func (e readyEvent) apply(t *transition) {
	w := t.worker(e.id)
	if w == nil || w.phase != workerStarting || w.timedOut {
		return
	}
	if watch := w.spec.Times.Watch; watch > 0 && t.phase == phaseReplacing && t.renewal == nil {
		w.phase, w.deadline = workerWatched, t.now.Add(watch) // if it crashes meanwhile, no client notices
		return
	}
	w.deadline = time.Time{}
	t.do(routeAction{e.id})
}

// drainedEvent says that a retired worker's connections are no longer waited for.
type drainedEvent struct{ id string }

func (e drainedEvent) apply(t *transition) {
	if t.status.Worker == e.id && t.status.State == StateDraining {
		t.status.State = StateStopping
	}
}

// timeoutEvent says that the state's deadline has passed. It handles one deadline; if another has passed too, that is the next.
type timeoutEvent struct{}

func (timeoutEvent) apply(t *transition) {
	passed := func(at time.Time) bool { return !at.IsZero() && !at.After(t.now) }
	w := &t.main
	switch {
	case passed(t.restartAt):
		t.restart()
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
		t.do(inspectAction{id: w.id})
	case workerWatched:
		w.phase = workerPassed
		t.do(routeAction{w.id})
	case workerServing:
		t.proven, t.status.Unproven = w.spec.Release, false
	}
}

// adoptEvent fills a new slot with the workers of the node's previous process, oldest first.
type adoptEvent struct{ workers []adoptedWorker }

type adoptedWorker struct {
	workerState // workerStarting, workerServing or workerTerminating
	restarts    int
	finished    uint64
	replacing   uint64 // the release that waits for its exit; 0 = none
}

func (e adoptEvent) apply(t *transition) {
	// The newest ready worker serves, or else the newest one starts. A newer one than that is its successor.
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
		t.phase, t.status.State, t.proven = phaseRunning, StateReady, main.spec.Release
		t.do(resumeAction{main.id})
	}
	t.showWorker(shown.workerState)
	t.status.Restarts, t.status.Finished = shown.restarts, main.finished
	if successor.phase != workerAbsent {
		t.phase, t.status.Replacing, t.successor.deadline = phaseReplacing, successor.spec.Release, t.now.Add(successor.spec.Times.Listen)
	}
	for _, w := range e.workers {
		switch {
		case t.worker(w.id) != nil:
		case w.phase == workerStarting: // it was being killed
			t.do(killAction{w.id})
		default:
			t.do(retireAction{id: w.id, adopted: true})
		}
	}
}
