package serves

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"
)

// firstInterval applies after a start or a change, when clients probably wait.
const firstInterval = 100 * time.Millisecond

// Options describe how a worker is checked. Run calls the functions one at a time.
type Options struct {
	Check    Check
	Confirm  Check         // Confirm must also pass before a worker leaves standby; it may be nil.
	Interval time.Duration // Interval is the longest time between checks.
	Timeout  time.Duration
	Fall     int // Fall is the number of unanswered checks in a row that count as a no.
	// Sole reports whether no other instance could take the clients. A timeout then changes nothing for a worker that serves.
	Sole func() bool
	// Report receives the state after each check: the reason for the standby, or "" if the worker serves.
	Report func(standby string)
	// OnReset is called after a no has reset the worker's connections.
	OnReset func()
}

// Monitor holds the state of one worker. A new worker is on standby.
type Monitor struct {
	Sockets
	refused chan struct{}

	mu      sync.Mutex // guards the fields below
	standby string
	since   time.Time
}

// New returns a monitor that checks nothing until Run is called.
func New() *Monitor {
	return &Monitor{refused: make(chan struct{}, 1), standby: "its first check is running", since: time.Now()}
}

// Standby returns why the worker gets no connections, and since when. The reason is empty if the worker serves or m is nil.
func (m *Monitor) Standby() (reason string, since time.Time) {
	if m == nil {
		return "", time.Time{}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.standby, m.since
}

// Refused reports that the worker refused a client's connection. It does not block.
func (m *Monitor) Refused() {
	select {
	case m.refused <- struct{}{}:
	default:
	}
}

// Run checks the worker until ctx ends.
func (m *Monitor) Run(ctx context.Context, o Options) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	interval, unanswered := firstInterval, 0
	for {
		select {
		case <-ctx.Done():
			return
		case <-m.refused:
			if m.serving() {
				m.set(o, "it refused a connection")
				interval = firstInterval
				timer.Reset(interval)
			}
			continue
		case <-timer.C:
		}
		served, begun := m.serving(), time.Now()
		err := ask(ctx, o, served)
		if ctx.Err() != nil {
			return
		}
		if unanswered++; !errors.Is(err, errNoAnswer) {
			unanswered = 0
		}
		m.apply(o, err, unanswered == 0 || unanswered >= o.Fall)
		if served && err != nil {
			interval = firstInterval
		}
		timer.Reset(pause(min(interval, o.Interval), time.Since(begun)))
		interval = min(interval*5/4, o.Interval)
	}
}

// pause returns the time until the next check. A check's duration counts towards the interval, or it would delay a failover
// twice. Half of the interval always stays free, so that slow checks do not keep a core busy.
func pause(interval, took time.Duration) time.Duration { return max(interval-took, interval/2) }

// ask runs one check within the timeout.
func ask(ctx context.Context, o Options, serving bool) error {
	ctx, cancel := context.WithTimeout(ctx, o.Timeout)
	defer cancel()
	err := o.Check(ctx)
	if err == nil && !serving && o.Confirm != nil {
		err = o.Confirm(ctx)
	}
	switch {
	case err == nil || ctx.Err() == nil:
		return err
	case serving && o.Sole != nil && o.Sole(): // the server is probably overloaded, and a reset would turn that into an outage
		return nil
	}
	return fmt.Errorf("%w within %s (health.timeout)", errNoAnswer, o.Timeout)
}

// apply acts on the result of a check. A failure that is not certain changes neither the routing nor any connection.
func (m *Monitor) apply(o Options, err error, certain bool) {
	switch {
	case err == nil:
		m.allow()
		m.set(o, "")
	case certain:
		m.set(o, err.Error()) // before the reset, or clients would reconnect to the same worker
		if m.Reset() {
			o.OnReset()
		}
	case !m.serving():
		m.set(o, err.Error())
	}
}

func (m *Monitor) serving() bool {
	reason, _ := m.Standby()
	return reason == ""
}

func (m *Monitor) set(o Options, standby string) {
	m.mu.Lock()
	if m.standby == "" {
		m.since = time.Now()
	}
	m.standby = standby
	m.mu.Unlock()
	o.Report(standby)
}
