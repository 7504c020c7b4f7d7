package serves

import (
	"context"
	"errors"
	"time"

	"meshnode/store/spec"
)

// Check returns nil if the worker accepts connections now. An error is a certain no, unless it is one of the errors below.
type Check func(context.Context) error

// errNoAnswer marks a check that said neither yes nor no.
var errNoAnswer = errors.New("the check got no answer")

// ErrCutOff marks an instance that calls itself the primary, and may have been replaced where it cannot see it.
var ErrCutOff = errors.New("it is cut off")

// ErrUndecided marks an instance that says yes, while the others have not been heard.
var ErrUndecided = errors.New("it waits to hear whether another instance is the primary")

// downError says that the program takes no new connections. One that shuts down gracefully still serves its open ones.
type downError struct{ reason string }

func (e downError) Error() string { return e.reason }

func isDown(err error) bool { return errors.As(err, new(downError)) }

// isNo reports whether a result is a certain no.
func isNo(err error) bool {
	return err != nil && !errors.Is(err, errNoAnswer) && !errors.Is(err, ErrCutOff) && !errors.Is(err, ErrUndecided) && !isDown(err)
}

// Role tells two primaries apart.
type Role struct {
	Epoch    uint64 // Epoch grows with each promotion, as PostgreSQL's timeline does; 0 if the database has no such number.
	Promoted bool   // Promoted is set if the same process was a replica at the check before.
	// LoginRefusal is why the database would refuse a new session of the check.
	LoginRefusal string
}

// Status is what an instance's check says, for the Arbiter.
type Status uint8

// The statuses.
const (
	StatusNo     Status = iota // StatusNo is a certain no.
	StatusDown                 // StatusDown is neither yes nor no, from an instance that does not serve.
	StatusUnsure               // StatusUnsure is a former yes, followed by Options.Fall checks without an answer.
	StatusYes                  // StatusYes is a yes.
)

// RenewInterval is the longest time between two calls of Arbiter.Confirm, however rare or slow the checks are.
const RenewInterval = 600 * time.Millisecond

// Arbiter chooses among the instances of an app that say yes.
type Arbiter interface {
	// Confirm returns nil if this instance may serve, ErrCutOff if that cannot be known, and otherwise why it may not.
	Confirm(context.Context, Status, Role) error
}

type causeError struct {
	error
	cause spec.StandbyCause
}

func (e causeError) Unwrap() error { return e.error }

// WithCause gives the result of a check its cause.
func WithCause(cause spec.StandbyCause, err error) error { return causeError{err, cause} }

func findCause(err error) spec.StandbyCause {
	switch known, ok := errors.AsType[causeError](err); {
	case errors.Is(err, ErrCutOff):
		return spec.StandbyCutOff
	case ok:
		return known.cause
	case errors.Is(err, errNoAnswer):
		return spec.StandbyNoAnswer
	}
	return spec.StandbyOther
}
