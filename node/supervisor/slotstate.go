package supervisor

import "time"

// phase is what a slot is doing. DESIGN.md has the diagram.
type phase uint8

const (
	phaseNew        phase = iota // it has had no command yet
	phaseStarting                // the main worker is not ready yet
	phaseRunning                 // the main worker is ready
	phaseReplacing               // the main worker serves while its successor starts
	phaseTakingOver              // the main worker has exited while its successor was starting
	phaseRestarting              // the main worker is told to stop, and the pending spec starts when it has exited
	phaseFinishing               // the same, but the main worker is a job that may run to its end
	phaseBackoff                 // no worker runs until restartAt
	phaseInactive                // no worker runs: it has finished, waits for its schedule, is spare, or has failed too often
	phaseStopping                // nothing starts any more; the slot ends with its last process
)

func (p phase) String() string {
	return [...]string{"new", "starting", "running", "replacing", "taking over", "restarting", "finishing", "backoff", "inactive",
		"stopping"}[p]
}

// workerPhase is how far one worker has come.
type workerPhase uint8

const (
	workerAbsent   workerPhase = iota
	workerStarting             // its deadline is the start timeout
	workerWatched              // a ready successor without clients; its deadline is the end of the watch time
	workerPassed               // a successor that has outlived the watch time, and is being routed
	workerServing              // its deadline, if any, is the end of the watch time
	workerTerminating
)

// workerState is what the state machine knows about a process.
type workerState struct {
	phase     workerPhase
	id        string
	pid       int
	spec      *Spec
	startedAt time.Time
	deadline  time.Time // zero = none
	timedOut  bool      // it was killed for starting too slowly; a readyEvent may still be on its way
	excused   bool      // it has not said "ready", so a failing health check may be part of a slow start
}

func (w workerState) is(id string) bool { return w.phase != workerAbsent && w.id == id }

// slotState is a value: next returns a changed copy. Workers that were replaced and still drain are not part of it.
type slotState struct {
	phase     phase
	spec      *Spec         // of the main worker, or of the next one to start; nil in phaseNew
	main      workerState   // absent while taking over, in backoff and when inactive
	successor workerState   // while replacing or taking over
	cancelled string        // the ID of a former successor that has not exited yet
	postponed *startCommand // until it has
	pending   *Spec         // while restarting or finishing
	renewal   *renewal      // why the successor was started, if no new release is the reason
	finished  *exitEvent    // while taking over: the main worker's exit, if it is not to be restarted
	backoff   backoff
	restartAt time.Time // in backoff
	proven    uint64    // the last release of which a worker has outlived the watch time here
	status    Status
}

// deadline is when the state machine wants a timeoutEvent; zero = never.
func (s *slotState) deadline() time.Time {
	var first time.Time
	for _, at := range []time.Time{s.main.deadline, s.successor.deadline, s.restartAt} {
		if !at.IsZero() && (first.IsZero() || at.Before(first)) {
			first = at
		}
	}
	return first
}

// wantedRelease is the release that the slot runs or is about to run.
func (s *slotState) wantedRelease() uint64 {
	switch s.phase {
	case phaseRestarting, phaseFinishing:
		return s.pending.Release
	case phaseReplacing, phaseTakingOver:
		return s.successor.spec.Release
	}
	return s.spec.Release
}

// visibleStatus is the status for the planner, which takes a start back only if it sees one.
func (s *slotState) visibleStatus() Status {
	status := s.status
	if s.postponed != nil {
		status.Replacing = s.postponed.spec.Release
	}
	return status
}

// isEmpty reports whether the slot has a spec and no worker.
func (s *slotState) isEmpty() bool { return s.phase == phaseBackoff || s.phase == phaseInactive }

// restartsOnExit reports whether the cause of a worker's exit decides what is started next.
func (s *slotState) restartsOnExit(id string) bool {
	return s.successor.is(id) || s.main.is(id) && (s.phase == phaseStarting || s.phase == phaseRunning)
}

// worker returns the main worker or the successor, or nil if neither has this ID.
func (s *slotState) worker(id string) *workerState {
	switch {
	case s.main.is(id):
		return &s.main
	case s.successor.is(id):
		return &s.successor
	}
	return nil
}

// transition is one call of next.
type transition struct {
	slotState
	now     time.Time
	actions []slotAction
}

// next decides what a slot does about an event. It reads no clock and does no input or output. The caller performs the actions in
// their order, and passes the result of an action to next before any other event.
func next(s slotState, e slotEvent, now time.Time) (slotState, []slotAction) {
	t := transition{slotState: s, now: now}
	e.apply(&t)
	return t.slotState, t.actions
}

func (t *transition) do(actions ...slotAction) { t.actions = append(t.actions, actions...) }
