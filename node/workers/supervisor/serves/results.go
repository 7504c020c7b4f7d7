package serves

import (
	"context"
	"errors"
	"time"

	"meshnode/store/spec"
)

// Check returns nil (yes) if the worker should get connections. Any error is a definite no, except for the four kinds below.
type Check func(context.Context) error

var errInconclusive = errors.New("the check got no answer")

// ErrCutOff means that an instance claims to be the primary, but may have been replaced behind a network partition.
var ErrCutOff = errors.New("it is cut off")

// ErrUndecided means that an instance passes its check, but the other instances have not reported yet.
var ErrUndecided = errors.New("it waits to hear whether another instance is the primary")

// downError means that the program accepts no new connections. During a graceful shutdown it still serves the open ones.
type downError struct{ reason string }

func (e downError) Error() string { return e.reason }

func isDown(err error) bool { return errors.As(err, new(downError)) }

func isDefiniteNo(err error) bool {
	return err != nil &&
		!errors.Is(err, errInconclusive) &&
		!errors.Is(err, ErrCutOff) &&
		!errors.Is(err, ErrUndecided) &&
		!isDown(err)
}

// Role holds the details needed to choose between two instances that both claim to be the primary.
type Role struct {
	Epoch    uint64 // Epoch grows with each promotion, as PostgreSQL's timeline does; 0 if the database has no such number.
	Promoted bool   // Promoted is set if the same process was a replica at the previous check.
	// LoginRefusal is the error with which the database rejects new logins by the check, or "".
	LoginRefusal string
}

// Status summarizes an instance's check results for the Arbiter.
type Status uint8

// The statuses.
const (
	StatusNo     Status = iota // a definite no
	StatusDown                 // inconclusive, and the instance does not serve
	StatusUnsure               // passed earlier, but several checks in a row were inconclusive
	StatusYes                  // the check passes
)

// RenewInterval is the longest time between two calls of Arbiter.Confirm, however rare or slow the checks are.
const RenewInterval = 600 * time.Millisecond

// Arbiter chooses one primary among the instances of an app that pass their checks.
type Arbiter interface {
	// Confirm returns nil if this instance may serve, ErrCutOff if that cannot be known, and otherwise why it may not.
	Confirm(context.Context, Status, Role) error
}

type causeError struct {
	error
	cause spec.StandbyCause
}

func (e causeError) Unwrap() error { return e.error }

// WithCause attaches a machine-readable cause to a check's error.
func WithCause(cause spec.StandbyCause, err error) error { return causeError{err, cause} }

func findCause(err error) spec.StandbyCause {
	switch known, ok := errors.AsType[causeError](err); {
	case errors.Is(err, ErrCutOff):
		return spec.StandbyCutOff
	case ok:
		return known.cause
	case isDown(err):
		return spec.StandbyDown
	case errors.Is(err, errInconclusive):
		return spec.StandbyNoAnswer
	}
	return spec.StandbyOther
}
