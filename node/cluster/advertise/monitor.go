package advertise

import (
	"context"
	"net/netip"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
)

const (
	minBackoff = time.Second
	maxBackoff = 5 * time.Minute
)

// maxFailedChanges is how many address changes may fail before the old address is given to peers again. A few failures are normal: a change
// needs a restart, which the keeper (the parent process) refuses while the node is still starting.
const maxFailedChanges = 4

// Options configures a Monitor.
type Options struct {
	Current netip.Addr  // Current is the advertised address.
	Host    Host        // Host lists the addresses that Current was chosen from.
	IsAlone func() bool // IsAlone reports whether the cluster has no other server, or there is no cluster yet.
	// Change restarts the node with another address. It blocks until ctx ends, or returns an error if the restart fails.
	Change func(ctx context.Context, to netip.Addr) error
	Logger hclog.Logger
}

// Monitor watches the server's addresses and peer connections, and corrects the advertised address.
type Monitor struct {
	cfg  Options
	wake chan struct{}

	mu            sync.Mutex // guards the fields below
	evidence      evidence   // observations that show whether the advertised address is right
	failedChanges int
}

// New returns a Monitor that changes nothing until Run is called.
func New(opts Options) *Monitor {
	m := &Monitor{cfg: opts, wake: make(chan struct{}, 1), evidence: evidence{current: opts.Current}}
	m.evidence.setHost(opts.Host, time.Now())
	return m
}

// RecordContact records a connection with a peer, and reports whether the advertised address may be given to that peer.
func (m *Monitor) RecordContact(c Contact) (usable bool) {
	if !m.hasAddress(c.Local) { // the kernel's notification may not have arrived yet
		m.refreshHost()
	}
	alone, now := m.cfg.IsAlone(), time.Now()
	m.mu.Lock()
	defer m.mu.Unlock()
	m.evidence.addContact(c, now)
	to, _ := m.evidence.findCorrection(alone)
	if to.IsValid() {
		m.wakeUp()
	}
	return m.evidence.missingSince.IsZero() && (!to.IsValid() || m.failedChanges >= maxFailedChanges)
}

func (m *Monitor) hasAddress(ip netip.Addr) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.evidence.host.Has(ip)
}

// IsMissing reports whether the server lacks the address that it advertises.
func (m *Monitor) IsMissing() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return !m.evidence.missingSince.IsZero()
}

// IsInDoubt reports whether the advertised address may be wrong. Resolving the doubt takes frequent contacts with peers.
func (m *Monitor) IsInDoubt() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return !m.evidence.missingSince.IsZero() || m.evidence.mismatch.Local.IsValid()
}

func (m *Monitor) wakeUp() {
	select {
	case m.wake <- struct{}{}:
	default:
	}
}

// Run monitors the server's addresses until ctx ends.
func (m *Monitor) Run(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	if m.IsMissing() {
		m.warnMissing()
	}
	wg.Go(func() {
		if err := watchHost(ctx, m.refreshHost); err != nil {
			m.cfg.Logger.Warn("cannot watch this server's addresses; restart the node if they change", "err", err)
		}
	})
	var timer <-chan time.Time
	for backoff, retryAt := minBackoff, time.Now(); ; {
		select {
		case <-ctx.Done():
			return
		case <-m.wake:
		case <-timer:
		}
		alone := m.cfg.IsAlone()
		m.mu.Lock()
		to, due := m.evidence.findCorrection(alone)
		m.mu.Unlock()
		wait := max(time.Until(due), time.Until(retryAt))
		switch {
		case ctx.Err() != nil: // the next node process is reading the stored address; another change would fail and revert it
			return
		case !to.IsValid():
			timer = nil
		case wait > 0:
			timer = time.After(wait)
		default:
			m.changeAddress(ctx, to)
			timer, retryAt, backoff = time.After(backoff), time.Now().Add(backoff), min(2*backoff, maxBackoff)
		}
	}
}

func (m *Monitor) changeAddress(ctx context.Context, to netip.Addr) {
	m.cfg.Logger.Warn("changing the advertised address; the workers keep running", "addr", to, "what", "it was "+m.cfg.Current.String())
	if err := m.cfg.Change(ctx, to); err != nil {
		m.cfg.Logger.Warn("the advertised address was not changed; trying again later", "addr", to, "err", err)
		m.mu.Lock()
		defer m.mu.Unlock()
		m.failedChanges++
	}
}

func (m *Monitor) refreshHost() {
	m.mu.Lock() // held while reading, so that an older list cannot replace a newer one
	defer m.mu.Unlock()
	host, err := ReadHost()
	if err != nil {
		m.cfg.Logger.Warn("this server's addresses cannot be read", "err", err)
		return
	}
	wasMissing := !m.evidence.missingSince.IsZero()
	m.evidence.setHost(host, time.Now())
	switch isMissing := !m.evidence.missingSince.IsZero(); {
	case isMissing && !wasMissing:
		m.warnMissing()
	case wasMissing && !isMissing:
		m.cfg.Logger.Info("the advertised address is back", "addr", m.cfg.Current)
	}
	m.wakeUp()
}

func (m *Monitor) warnMissing() {
	m.cfg.Logger.Warn("this server lacks its advertised address; waiting for it, or for another way to the cluster", "addr", m.cfg.Current)
}
