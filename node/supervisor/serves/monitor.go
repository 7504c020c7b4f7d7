package serves

import (
	"context"
	"sync"
	"time"

	"meshnode/store/spec"
)

// firstInterval applies after a start or a change, when clients probably wait.
const firstInterval = 100 * time.Millisecond

// A worker on standby is checked at promotionInterval for promotionWait after the instance that served has gone.
const (
	promotionInterval = 200 * time.Millisecond
	promotionWait     = 15 * time.Second
)

// Options describe how a worker is checked. Run calls each function one at a time.
type Options struct {
	Check    Check
	Confirm  Check         // Confirm tests that the worker listens, before it leaves standby and when Check has no answer. It may be nil.
	Interval time.Duration // Interval is the longest time between checks.
	Timeout  time.Duration
	Fall     int // Fall is the number of unanswered checks in a row after which other instances are preferred.
	// Former is the worker's state in the node's former process, if it served there. It then needs no new yes to go on.
	Former *State
	// Role returns what the last answer of a built-in check says beyond yes. It may be nil.
	Role func() Role
	// Arbiter lets at most one instance of the app serve. It may be nil.
	Arbiter Arbiter
	// OtherServes reports whether another instance serves and passes its check. It may be nil.
	OtherServes func() bool
	// Isolated reports whether this server is in a minority, and may not see another instance that serves. It may be nil.
	Isolated func() bool
	// Report receives the state after each check.
	Report func(State)
	// OnReset is called after the worker's connections were reset or paused.
	OnReset func()
}

// State tells whether a worker gets connections.
type State struct {
	Standby string            `json:"Standby"` // why it gets none, or "" if it serves.
	Doubt   string            `json:"Doubt"`   // why its check has no answer, if it serves all the same.
	Cause   spec.StandbyCause `json:"Cause"`   // that of Standby or Doubt.
	// LastResort is set if it gets connections only while no other instance serves.
	LastResort bool   `json:"LastResort"`
	Epoch      uint64 `json:"Epoch"` // that of the last yes.
}

// Monitor holds the state of one worker. A new worker is on standby.
type Monitor struct {
	Sockets
	refused, due chan struct{}

	mu    sync.Mutex // guards the fields below
	state State
	since time.Time
}

// New returns a monitor that checks nothing until Run is called.
func New() *Monitor {
	return &Monitor{refused: make(chan struct{}, 1), due: make(chan struct{}, 1),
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

// State returns the zero value if m is nil.
func (m *Monitor) State() State {
	if m == nil {
		return State{}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.state
}

// Refused reports that the worker refused a client's connection. It does not block.
func (m *Monitor) Refused() {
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
	case m.due <- struct{}{}:
	default:
	}
}

// Run checks the worker until ctx ends.
func (m *Monitor) Run(ctx context.Context, o Options) {
	w := newWatch(m, o)
	defer w.renew.Stop()
	timer := time.NewTimer(0)
	defer timer.Stop()
	for interval := firstInterval; ; {
		served, begun := m.serving(), time.Now()
		select {
		case <-ctx.Done():
			return
		case <-w.renew.C:
			w.apply(ctx)
			continue
		case <-m.due:
			timer.Reset(0)
			continue
		case <-m.refused:
			if !served {
				continue
			}
			w.note(downError{"it refused a connection"})
		case <-timer.C:
			begun = time.Now()
			w.check(ctx)
		}
		if ctx.Err() != nil {
			return
		}
		if w.apply(ctx); served && !m.serving() {
			interval = firstInterval
		}
		if w.expectsPromotion() {
			interval = min(interval, promotionInterval)
		}
		timer.Reset(pause(min(interval, o.Interval), time.Since(begun)))
		interval = min(interval*5/4, o.Interval)
	}
}

// pause returns the time until the next check. A check's duration counts towards the interval, or it would delay a failover
// twice. Half of the interval always stays free, so that slow checks do not keep a core busy.
func pause(interval, took time.Duration) time.Duration { return max(interval-took, interval/2) }

func (m *Monitor) serving() bool {
	reason, _ := m.Standby()
	return reason == ""
}

func (m *Monitor) set(o Options, state State) {
	m.mu.Lock()
	if m.state.Standby == "" {
		m.since = time.Now()
	}
	m.state = state
	m.mu.Unlock()
	o.Report(state)
}
