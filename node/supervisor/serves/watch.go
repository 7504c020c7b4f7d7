package serves

import (
	"context"
	"errors"
	"fmt"
	"time"

	"meshnode/store/spec"
)

const (
	// pauseLimit is how long the connections of an instance that is cut off wait before they are reset.
	pauseLimit = 30 * time.Second
	// rejoinTime is how long other instances are preferred after a server was isolated. A Sentinel needs 2 s to hear of a failover.
	rejoinTime = 5 * time.Second
)

// watch turns the results of one worker's checks into its state. The goroutine of Monitor.Run owns it.
type watch struct {
	m     *Monitor
	o     Options
	renew *time.Timer // runs only with an arbiter

	last, before error // the results of the last two checks
	role         Role
	trusted      bool // the last answer was a yes
	unanswered   int  // checks in a row that said neither yes nor no
	shared       bool // another instance served at the last yes

	pausedAt, isolatedAt, otherServedAt time.Time
}

func newWatch(m *Monitor, o Options) *watch {
	w := &watch{m: m, o: o, renew: time.NewTimer(RenewInterval)}
	w.renew.Stop()
	if o.Former != nil {
		w.trusted, w.role.Epoch = true, o.Former.Epoch
	}
	return w
}

// check runs one check, and keeps the arbiter informed meanwhile.
func (w *watch) check(ctx context.Context) {
	result, serving := make(chan error, 1), w.m.serving()
	go func() { result <- ask(ctx, w.o, serving) }()
	for {
		select {
		case <-w.renew.C:
			w.apply(ctx)
		case err := <-result:
			w.note(err)
			return
		}
	}
}

// ask runs one check within the timeout.
func ask(ctx context.Context, o Options, serving bool) error {
	err := within(ctx, o.Timeout, o.Check)
	switch {
	case o.Confirm == nil:
	case err == nil && !serving:
		return within(ctx, o.Timeout, o.Confirm)
	case errors.Is(err, errNoAnswer):
		if closed := within(ctx, o.Timeout, o.Confirm); isDown(closed) {
			return closed
		}
	}
	return err
}

func within(ctx context.Context, timeout time.Duration, check Check) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	err := check(ctx)
	if err != nil && ctx.Err() != nil && !errors.Is(err, ErrCutOff) && !errors.As(err, new(sentinelError)) {
		return fmt.Errorf("%w within %s (health.timeout)", errNoAnswer, timeout)
	}
	return err
}

// note takes in the result of a check.
func (w *watch) note(err error) {
	w.last, w.before = err, w.last
	switch {
	case err == nil:
		w.trusted, w.unanswered, w.shared = true, 0, holds(w.o.OtherServes)
		if w.o.Role != nil {
			w.role = w.o.Role()
		}
	case isNo(err):
		w.trusted, w.unanswered = false, 0
	default:
		w.trusted = w.trusted && !isDown(err)
		w.unanswered++
	}
}

// expectsPromotion reports whether clients probably wait for this instance.
func (w *watch) expectsPromotion() bool {
	if holds(w.o.OtherServes) {
		w.otherServedAt = time.Now()
		return false
	}
	return !w.m.serving() && time.Since(w.otherServedAt) < promotionWait
}

func holds(condition func() bool) bool { return condition != nil && condition() }

// verdict returns nil if the instance serves, and otherwise an error of the kind that says what becomes of its connections.
func (w *watch) verdict(ctx context.Context, isolated bool) error {
	err, status, doubted := w.last, StatusDown, w.unanswered >= w.o.Fall && w.unanswered > 0
	switch {
	case isNo(err):
		status = StatusNo
	case doubted && !w.shared && holds(w.o.OtherServes):
		w.trusted, err = false, fmt.Errorf("another instance serves now, and here %s", err.Error())
	case isDown(err) && isolated: // a database that shuts down refuses the check, and confirms the writes of its open sessions
		err = fmt.Errorf("%w from most servers, and %s", ErrCutOff, err.Error())
	case !w.trusted:
	case errors.Is(err, ErrCutOff) && errors.Is(w.before, ErrCutOff): // one slow round may be this server's own delay
		w.trusted = false // a failover may happen meanwhile, so only a yes ends the pause
	case doubted && isolated:
		err = fmt.Errorf("%w from most servers, and %s", ErrCutOff, err.Error())
	case doubted && w.o.Role == nil: // a built-in check sees the promotion of another instance, so a mere yes there is no successor
		err, status = nil, StatusUnsure
	default:
		err, status = nil, StatusYes
	}
	if w.o.Arbiter == nil {
		return err
	}
	veto := w.o.Arbiter.Confirm(ctx, status, w.role)
	w.role.Promoted = false
	w.renew.Reset(RenewInterval)
	if err == nil {
		return veto
	}
	return err
}

// apply acts on the last result. Only a certain no, or a successor, ends open connections.
func (w *watch) apply(ctx context.Context) {
	isolated := holds(w.o.Isolated)
	if isolated {
		w.isolatedAt = time.Now()
	}
	err := w.verdict(ctx, isolated)
	if ctx.Err() != nil {
		return
	}
	if err == nil {
		w.serve()
		return
	}
	w.m.set(w.o, State{Standby: err.Error(), Cause: findCause(err)}) // before a reset, or clients would reconnect to the same worker
	if errors.Is(err, ErrCutOff) && w.pausedAt.IsZero() {
		w.pausedAt = time.Now()
		if !w.m.pause() {
			w.pausedAt = w.pausedAt.Add(-pauseLimit) // Reset tries again until it has reached all
		}
		w.o.OnReset()
	}
	if overdue := !w.pausedAt.IsZero() && time.Since(w.pausedAt) > pauseLimit; (isNo(err) || overdue) && w.m.Reset() {
		w.o.OnReset()
	}
}

func (w *watch) serve() {
	state := State{Epoch: w.role.Epoch, LastResort: !w.isolatedAt.IsZero() && time.Since(w.isolatedAt) < rejoinTime}
	if w.last != nil && w.unanswered >= w.o.Fall {
		state.Doubt, state.Cause, state.LastResort = w.last.Error(), findCause(w.last), true
	} else if w.role.LoginRefusal != "" {
		state.Doubt, state.Cause = "the check can no longer log in: "+w.role.LoginRefusal, spec.StandbyNoLogin
	}
	w.pausedAt = time.Time{}
	w.m.allow()
	w.m.set(w.o, state)
}
