package supervisor

import "time"

// phase is the state of a slot, the numbered place for one worker of an app. DESIGN.md has the diagram.
type phase uint8

const (
	phaseNew        phase = iota // no command received yet
	phaseStarting                // the main worker is not ready yet
	phaseRunning                 // the main worker is ready
	phaseReplacing               // the main worker serves while its successor starts
	phaseTakingOver              // the main worker has exited while its successor was starting
	phaseRestarting              // the main worker is stopping; the pending spec starts after its exit
	phaseFinishing               // like phaseRestarting, but the main worker is a job that may finish
	phaseBackoff                 // no worker runs until restartAt
	phaseInactive                // no worker runs: it has finished, waits for its schedule, is not needed, or has failed too often
	phaseStopping                // nothing starts any more; the slot ends with its last process
)

func (p phase) String() string {
	return [...]string{"new", "starting", "running", "replacing", "taking over", "restarting", "finishing", "backoff", "inactive",
		"stopping"}[p]
}

// workerPhase is the state of one worker. A new release is on probation until a worker has stayed up for Times.Watch.
type workerPhase uint8

const (
	workerAbsent      workerPhase = iota
	workerStarting                // its deadline is the start timeout
	workerOnProbation             // a ready successor without clients; its deadline ends the probation
	workerPassed                  // a successor that has passed probation and is being routed
	workerServing                 // its deadline, if any, ends the probation
	workerTerminating
)

type workerState struct {
	phase       workerPhase
	id          string
	pid         int
	spec        *Spec
	startedAt   time.Time
	deadline    time.Time // zero = none
	timedOut    bool      // killed for starting too slowly; a readyEvent may still arrive
	readyWaived bool      // the wait for its "ready" message has ended; it may still be starting
}

func (w workerState) hasID(id string) bool { return w.phase != workerAbsent && w.id == id }

// slotState is passed by value: nextState returns a modified copy. It omits replaced workers that are still draining.
type slotState struct {
	phase         phase
	spec          *Spec         // of the main worker, or of the next one to start; nil in phaseNew
	main          workerState   // absent while taking over, in backoff and when inactive
	successor     workerState   // while replacing or taking over
	cancelled     string        // ID of a cancelled successor that has not exited yet
	postponed     *startCommand // applied when the cancelled successor exits
	pending       *Spec         // while restarting or finishing
	renewal       *renewal      // set if the successor has the same release
	finished      *exitEvent    // while taking over: the main worker's exit, if it is not to be restarted
	backoff       backoff
	restartAt     time.Time // in backoff
	provenRelease uint64    // last release to pass probation in this slot
	status        Status
}

func (s *slotState) nextDeadline() time.Time {
	var first time.Time
	for _, at := range []time.Time{s.main.deadline, s.successor.deadline, s.restartAt} {
		if !at.IsZero() && (first.IsZero() || at.Before(first)) {
			first = at
		}
	}
	return first
}

func (s *slotState) wantedRelease() uint64 {
	switch s.phase {
	case phaseRestarting, phaseFinishing:
		return s.pending.Release
	case phaseReplacing, phaseTakingOver:
		return s.successor.spec.Release
	}
	return s.spec.Release
}

// visibleStatus includes a postponed start, because the planner (package reconcile) can only roll back a start that it sees.
func (s *slotState) visibleStatus() Status {
	status := s.status
	if s.postponed != nil {
		status.Replacing = s.postponed.spec.Release
	}
	return status
}

func (s *slotState) isEmpty() bool { return s.phase == phaseBackoff || s.phase == phaseInactive }

// restartsOnExit reports whether the cause of a worker's exit decides what is started next.
func (s *slotState) restartsOnExit(id string) bool {
	return s.successor.hasID(id) ||
		(s.main.hasID(id) && (s.phase == phaseStarting || s.phase == phaseRunning))
}

func (s *slotState) findWorker(id string) *workerState {
	switch {
	case s.main.hasID(id):
		return &s.main
	case s.successor.hasID(id):
		return &s.successor
	}
	return nil
}

// transition accumulates the new state and the actions during one call of nextState.
type transition struct {
	slotState
	now     time.Time
	actions []slotAction
}

// nextState applies an event to a slot's state. It reads no clock and does no I/O. The caller must perform the actions in order, and pass
// an action's result to nextState before any other event.
func nextState(s slotState, e slotEvent, now time.Time) (slotState, []slotAction) {
	t := transition{slotState: s, now: now}
	e.applyTo(&t)
	return t.slotState, t.actions
}

func (t *transition) addActions(actions ...slotAction) { t.actions = append(t.actions, actions...) }
