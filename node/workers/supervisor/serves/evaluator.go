package serves

import (
	"context"
	"errors"
	"fmt"
	"time"

	"meshnode/store/spec"
)

const (
	// maxPause is how long connections stay paused during a network partition (ErrCutOff) before they are reset.
	maxPause = 30 * time.Second
	// rejoinTime is how long other instances are preferred after a partition ends. Redis Sentinel needs 2 s to learn of a failover.
	rejoinTime = 5 * time.Second
	// maxStall is less than the Sentinels wait for a primary, and far more than RenewInterval.
	maxStall = 3 * time.Second
)

// evaluator decides from a worker's check results whether it serves or is on standby (gets no connections, like a database replica). An
// optional arbiter elects one primary among the app's instances. The goroutine of Monitor.Run owns the evaluator.
type evaluator struct {
	monitor    *Monitor
	opts       Options
	renewTimer *time.Timer // for the next Arbiter.Confirm, and to notice a stall

	lastErr, prevErr  error // results of the last two checks
	role              Role  // details from the last passed database check
	passing           bool  // the last conclusive check passed
	inconclusive      int   // consecutive checks without a definite result; opts.Fall is the threshold
	otherServedAtPass bool  // another instance was serving when the check last passed

	pausedAt, isolatedAt, otherServedAt time.Time
	awakeAt, stalledAt                  time.Time
}

func newEvaluator(m *Monitor, opts Options) *evaluator {
	e := &evaluator{monitor: m, opts: opts, renewTimer: time.NewTimer(RenewInterval), awakeAt: time.Now()}
	e.renewTimer.Stop()
	if opts.Previous != nil {
		e.passing, e.role.Epoch = true, opts.Previous.Epoch
	}
	return e
}

func (e *evaluator) runCheck(ctx context.Context) {
	result, serving, begun := make(chan error, 1), e.monitor.isServing(), time.Now()
	go func() { result <- checkAndConfirm(ctx, e.opts, serving) }()
	for {
		select {
		case <-e.renewTimer.C:
			e.applyResult(ctx)
		case err := <-result:
			e.noticeStall()
			if e.stalledAt.Before(begun) { // or the answer may be from before a failover
				e.recordResult(err)
			}
			return
		}
	}
}

// noticeStall pauses the connections if this process has not run for a while, as on a frozen virtual machine. It does so at once, because
// the instance may have been replaced, and its clients wake up at the same moment.
func (e *evaluator) noticeStall() (hasStalled bool) {
	if !e.opts.PausesAfterStall {
		return false
	}
	e.renewTimer.Reset(RenewInterval)
	gap := time.Since(e.awakeAt)
	e.awakeAt = time.Now()
	if gap < maxStall || !e.passing {
		return false
	}
	e.monitor.pauseAll()
	e.passing, e.stalledAt = false, e.awakeAt
	e.lastErr = fmt.Errorf("%w, as this server has stood still for %s", ErrCutOff, gap.Round(time.Second))
	e.monitor.CheckNow()
	return true
}

// checkAndConfirm runs the check. opts.Confirm then probes the port, if the worker would leave standby or the result is inconclusive.
func checkAndConfirm(ctx context.Context, opts Options, serving bool) error {
	err := checkWithTimeout(ctx, opts.Timeout, opts.Check)
	switch {
	case opts.Confirm == nil:
	case err == nil && !serving:
		return checkWithTimeout(ctx, opts.Timeout, opts.Confirm)
	case errors.Is(err, errInconclusive):
		if confirmErr := checkWithTimeout(ctx, opts.Timeout, opts.Confirm); isDown(confirmErr) {
			return confirmErr
		}
	}
	return err
}

func checkWithTimeout(ctx context.Context, timeout time.Duration, check Check) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	err := check(ctx)
	if err != nil &&
		ctx.Err() != nil &&
		!errors.Is(err, ErrCutOff) &&
		!errors.As(err, new(sentinelError)) {
		return fmt.Errorf("%w within %s (health.timeout)", errInconclusive, timeout)
	}
	return err
}

func (e *evaluator) recordResult(err error) {
	e.lastErr, e.prevErr = err, e.lastErr
	switch {
	case err == nil:
		e.passing, e.inconclusive, e.otherServedAtPass = true, 0, isTrue(e.opts.OtherServes)
		if e.opts.Role != nil {
			e.role = e.opts.Role()
		}
	case isDefiniteNo(err):
		e.passing, e.inconclusive = false, 0
	default:
		e.passing = e.passing && !isDown(err)
		e.inconclusive++
	}
}

// expectsPromotion reports whether the serving instance disappeared recently, so that clients are probably waiting for this one.
func (e *evaluator) expectsPromotion() bool {
	if isTrue(e.opts.OtherServes) {
		e.otherServedAt = time.Now()
		return false
	}
	return !e.monitor.isServing() && time.Since(e.otherServedAt) < promotionWait
}

func isTrue(condition func() bool) bool { return condition != nil && condition() }

// decideServing returns nil if the instance may serve. Otherwise the kind of error determines what happens to its connections.
func (e *evaluator) decideServing(ctx context.Context, isolated bool) error {
	err, status, uncertain := e.lastErr, StatusDown, e.inconclusive >= e.opts.Fall && e.inconclusive > 0
	switch {
	case isDefiniteNo(err):
		status = StatusNo
	case uncertain && !e.otherServedAtPass && isTrue(e.opts.OtherServes):
		e.passing, err = false, WithCause(findCause(err), fmt.Errorf("another instance serves now, and here %s", err.Error()))
	case isDown(err) && isolated: // a stopping database refuses the check but still confirms writes in open sessions
		err = fmt.Errorf("%w from most servers, and %s", ErrCutOff, err.Error())
	case !e.passing:
	case errors.Is(err, ErrCutOff) && errors.Is(e.prevErr, ErrCutOff): // a single timeout may be a local delay
		e.passing = false // a failover may happen meanwhile, so only a passed check ends the pause
	case uncertain && isolated:
		err = fmt.Errorf("%w from most servers, and %s", ErrCutOff, err.Error())
	case uncertain && e.opts.Role == nil: // a database check (with Role) keeps StatusYes: it detects a promotion elsewhere
		err, status = nil, StatusUnsure
	default:
		err, status = nil, StatusYes
	}
	if e.opts.Arbiter == nil {
		return err
	}
	veto := e.opts.Arbiter.Confirm(ctx, status, e.role)
	e.role.Promoted = false
	e.renewTimer.Reset(RenewInterval)
	if err == nil {
		return veto
	}
	return err
}

// applyResult updates the state. Open connections are reset only after a definite no, a failover, or a pause longer than maxPause.
func (e *evaluator) applyResult(ctx context.Context) {
	isolated := isTrue(e.opts.Isolated)
	if isolated {
		e.isolatedAt = time.Now()
	}
	e.noticeStall()
	err := e.decideServing(ctx, isolated)
	if e.noticeStall() { // while the arbiter was asked
		err = e.lastErr
	}
	if ctx.Err() != nil {
		return
	}
	if err == nil {
		e.markServing()
		return
	}
	e.monitor.setState(e.opts, State{Standby: err.Error(), Cause: findCause(err)}) // before a reset, so clients reconnect elsewhere
	if errors.Is(err, ErrCutOff) && e.pausedAt.IsZero() {
		e.pausedAt = time.Now()
		if !e.monitor.pauseAll() {
			e.pausedAt = e.pausedAt.Add(-maxPause) // fall back to Reset, which retries until all sockets are reset
		}
		e.opts.OnReset()
	}
	if overdue := !e.pausedAt.IsZero() &&
		time.Since(e.pausedAt) > maxPause; (isDefiniteNo(err) || overdue) && e.monitor.Reset() {
		e.opts.OnReset()
	}
}

func (e *evaluator) markServing() {
	state := State{Epoch: e.role.Epoch, LastResort: !e.isolatedAt.IsZero() && time.Since(e.isolatedAt) < rejoinTime}
	if e.lastErr != nil && e.inconclusive >= e.opts.Fall {
		state.Doubt, state.Cause, state.LastResort = e.lastErr.Error(), findCause(e.lastErr), true
	} else if e.role.LoginRefusal != "" {
		state.Doubt, state.Cause = "the check can no longer log in: "+e.role.LoginRefusal, spec.StandbyNoLogin
	}
	e.pausedAt = time.Time{}
	e.monitor.resumeAll()
	e.monitor.setState(e.opts, state)
}
