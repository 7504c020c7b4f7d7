package policy

// Readiness is how far a worker has come with its start. Its checks begin when it is Up.
type Readiness uint8

// The states. A worker with wait_ready begins in AwaitsBoth, any other in AwaitsStart.
const (
	AwaitsStart Readiness = iota
	AwaitsBoth
	AwaitsMessage
	AwaitsEither
	Up
)

// StartEvent is news of a worker that starts.
type StartEvent uint8

// The events.
const (
	Started        StartEvent = iota // it listens, or has lived long enough without
	SaidReady                        // counts only with wait_ready: many apps say it before they listen
	MessageOverdue                   // PM2 waits for listen_timeout, and many apps never say it
)

// Next returns the state after an event.
func (r Readiness) Next(e StartEvent) Readiness {
	return [...][3]Readiness{
		AwaitsStart:   {Started: Up, SaidReady: AwaitsStart, MessageOverdue: AwaitsStart},
		AwaitsBoth:    {Started: AwaitsMessage, SaidReady: Up, MessageOverdue: AwaitsEither},
		AwaitsMessage: {Started: AwaitsMessage, SaidReady: Up, MessageOverdue: Up},
		AwaitsEither:  {Started: Up, SaidReady: Up, MessageOverdue: AwaitsEither},
		Up:            {Up, Up, Up},
	}[r][e]
}
