package serves

import (
	"context"
	"errors"
	"sync"
	"time"

	"meshnode/store/spec"
)

// initialInterval is the check interval after a worker starts or stops serving, when clients are probably waiting.
const initialInterval = 100 * time.Millisecond

// After the serving instance disappears, a standby worker is checked every promotionInterval for the duration of promotionWait.
const (
	promotionInterval = 200 * time.Millisecond
	promotionWait     = 15 * time.Second
)

// Options describe how a worker is checked. An instance is one copy of the checked program. Run calls each function one at a time.
type Options struct {
	Check    Check
	Confirm  Check         // Confirm tests that the worker listens, before it leaves standby and when Check is inconclusive. It may be nil.
	Interval time.Duration // Interval is the longest time between checks.
	Timeout  time.Duration
	Fall     int // Fall is the number of consecutive inconclusive checks after which other instances are preferred.
	// FailsOver restarts the time on standby when the serving instance is gone, so that clients wait for this one.
	FailsOver bool
	// PausesAfterStall is for an instance that others replace when its server is silent, and that confirms writes without them.
	PausesAfterStall bool
	// Previous is the worker's state if it served under the previous node process. It then continues without passing a new check.
	Previous *State
	// Role returns the details from a built-in check's last response. It may be nil.
	Role func() Role
	// Arbiter lets at most one instance of the app serve. It may be nil.
	Arbiter Arbiter
	// OtherServes reports whether another instance serves and passes its check. It may be nil.
	OtherServes func() bool
	// Isolated reports whether this server is in a minority partition, and so may not see another serving instance. It may be nil.
	Isolated func() bool
	// Report receives the state after each check.
	Report func(State)
	// OnReset is called after the worker's connections were reset or paused.
	OnReset func()
}

// State describes whether a worker gets connections.
type State struct {
	Standby string            `json:"Standby"` // why it gets none, or "" if it serves.
	Doubt   string            `json:"Doubt"`   // why its check is inconclusive, if it serves anyway.
	Cause   spec.StandbyCause `json:"Cause"`   // classifies Standby or Doubt.
	// LastResort is set if the worker gets connections only while no other instance serves.
	LastResort bool   `json:"LastResort"`
	Epoch      uint64 `json:"Epoch"` // the database's promotion counter at the last passed check.
}

// Monitor checks periodically whether one worker should serve. A new worker is on standby: it runs but gets no connections.
type Monitor struct {
	Sockets
	refused, checkNow chan struct{}

	mu    sync.Mutex // guards the fields below
	state State
	since time.Time
}

// New returns a monitor that checks nothing until Run is called.
func New() *Monitor {
	return &Monitor{refused: make(chan struct{}, 1), checkNow: make(chan struct{}, 1),
		state: State{Standby: "its first check is running"}, since: time.Now()}
}

// Standby returns why the worker gets no connections, and since when. The reason is empty if the worker serves or m is nil.
func (m *Monitor) Standby() (reason string, since time.Time) {
	if m == nil {
		return "", time.Time{}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.state.Standby, m.since
}

// State returns the worker's current state, or the zero value if m is nil.
func (m *Monitor) State() State {
	if m == nil {
		return State{}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.state
}

// ReportRefused notifies the monitor that the worker refused a client's connection. It does not block.
func (m *Monitor) ReportRefused() {
	select {
	case m.refused <- struct{}{}:
	default:
	}
}

// CheckNow brings the next check forward. It does not block, and m may be nil.
func (m *Monitor) CheckNow() {
	if m == nil {
		return
	}
	select {
	case m.checkNow <- struct{}{}:
	default:
	}
}

// Run checks the worker until ctx ends.
func (m *Monitor) Run(ctx context.Context, opts Options) {
	e := newEvaluator(m, opts)
	defer e.renewTimer.Stop()
	timer := time.NewTimer(0)
	defer timer.Stop()
	for interval := initialInterval; ; {
		wasServing, start := m.isServing(), time.Now()
		select {
		case <-ctx.Done():
			return
		case <-e.renewTimer.C:
			e.applyResult(ctx)
			continue
		case <-m.checkNow:
			timer.Reset(0)
			continue
		case <-m.refused:
			if !wasServing {
				continue
			}
			e.recordResult(downError{"it refused a connection"})
		case <-timer.C:
			start = time.Now()
			e.runCheck(ctx)
		}
		if ctx.Err() != nil {
			return
		}
		if e.applyResult(ctx); wasServing && !m.isServing() {
			interval = initialInterval
		}
		if e.expectsPromotion() {
			interval = min(interval, promotionInterval)
			m.expectFailover(opts, e.otherServedAt)
		}
		timer.Reset(nextCheckDelay(min(interval, opts.Interval), time.Since(start)))
		if m.isServing() && errors.Is(e.lastErr, ErrCutOff) { // the writes until the second result may be lost
			timer.Reset(0)
		}
		interval = min(interval*5/4, opts.Interval)
	}
}

// nextCheckDelay deducts the last check's duration from the interval, so that slow checks do not delay a failover further. At least half of
// the interval remains, so that they do not keep a CPU core busy either.
func nextCheckDelay(interval, took time.Duration) time.Duration {
	return max(interval-took, interval/2)
}

func (m *Monitor) expectFailover(opts Options, since time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if opts.FailsOver {
		m.since = since
	}
}

func (m *Monitor) isServing() bool {
	reason, _ := m.Standby()
	return reason == ""
}

func (m *Monitor) setState(opts Options, state State) {
	m.mu.Lock()
	if m.state.Standby == "" {
		m.since = time.Now()
	}
	m.state = state
	m.mu.Unlock()
	opts.Report(state)
}
