package policy

// Readiness is the startup state of a worker. Health checks begin when it is Up.
type Readiness uint8

// A worker with wait_ready begins in AwaitsBoth (its start and its "ready" message), any other in AwaitsStart.
const (
	AwaitsStart Readiness = iota
	AwaitsBoth
	AwaitsMessage
	AwaitsEither
	Up
)

// StartEvent is an input to the Readiness state machine.
type StartEvent uint8

// The events.
const (
	Started        StartEvent = iota // the worker listens, or has run long enough without listening
	ReadyMessage                     // counts only with wait_ready: many apps send it before they listen
	MessageOverdue                   // many apps never send it, so the wait ends at listen_timeout, as in PM2
)

// Next returns the state after an event.
func (r Readiness) Next(e StartEvent) Readiness {
	return [...][3]Readiness{
		AwaitsStart:   {Started: Up, ReadyMessage: AwaitsStart, MessageOverdue: AwaitsStart},
		AwaitsBoth:    {Started: AwaitsMessage, ReadyMessage: Up, MessageOverdue: AwaitsEither},
		AwaitsMessage: {Started: AwaitsMessage, ReadyMessage: Up, MessageOverdue: Up},
		AwaitsEither:  {Started: Up, ReadyMessage: Up, MessageOverdue: AwaitsEither},
		Up:            {Up, Up, Up},
	}[r][e]
}
