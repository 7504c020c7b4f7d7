package advertise

import (
	"context"
	"net/netip"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
)

// The pause after a change that has failed doubles between these limits.
const (
	firstPause = time.Second
	lastPause  = 5 * time.Minute
)

// patientTries is how many changes may fail before the old address is used again. The keeper refuses one while the node starts.
const patientTries = 4

// Options are what New needs.
type Options struct {
	Current netip.Addr  // Current is the advertised address.
	Host    Host        // Host is what it was chosen from.
	Alone   func() bool // Alone reports whether the cluster has no other server, or there is no cluster yet.
	// Change restarts the node with another address. It returns when ctx ends, or with an error if this process remains.
	Change func(ctx context.Context, to netip.Addr) error
	Logger hclog.Logger
}

// Follower corrects the advertised address.
type Follower struct {
	o    Options
	wake chan struct{}

	mu       sync.Mutex // guards the fields below
	evidence evidence
	failures int // changes that have failed
}

// New returns a follower that changes nothing before Run.
func New(o Options) *Follower {
	f := &Follower{o: o, wake: make(chan struct{}, 1), evidence: evidence{current: o.Current}}
	f.evidence.setHost(o.Host, time.Now())
	return f
}

// Note takes a contact into account. It reports whether the advertised address may be given to that server.
func (f *Follower) Note(c Contact) (usable bool) {
	if !f.knows(c.Local) { // the kernel's report may still be on its way
		f.readHost()
	}
	alone, now := f.o.Alone(), time.Now()
	f.mu.Lock()
	defer f.mu.Unlock()
	f.evidence.addContact(c, now)
	to, _ := f.evidence.findCorrection(alone)
	if to.IsValid() {
		f.wakeUp()
	}
	return f.evidence.missing.IsZero() && (!to.IsValid() || f.failures >= patientTries)
}

func (f *Follower) knows(ip netip.Addr) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.evidence.host.Has(ip)
}

// IsMissing reports whether the server lacks the address that it advertises.
func (f *Follower) IsMissing() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return !f.evidence.missing.IsZero()
}

// IsInDoubt reports whether something speaks against the advertised address. Only frequent contacts can settle that.
func (f *Follower) IsInDoubt() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return !f.evidence.missing.IsZero() || f.evidence.other.Local.IsValid()
}

func (f *Follower) wakeUp() {
	select {
	case f.wake <- struct{}{}:
	default:
	}
}

// Run follows the server's addresses until ctx ends.
func (f *Follower) Run(ctx context.Context) {
	var watcher sync.WaitGroup
	defer watcher.Wait()
	if f.IsMissing() {
		f.warnMissing()
	}
	watcher.Go(func() {
		if err := watchHost(ctx, f.readHost); err != nil {
			f.o.Logger.Warn("changes of this server's addresses are not followed; restart the node after one", "err", err)
		}
	})
	var timer <-chan time.Time
	for pause, retry := firstPause, time.Now(); ; {
		select {
		case <-ctx.Done():
			return
		case <-f.wake:
		case <-timer:
		}
		alone := f.o.Alone()
		f.mu.Lock()
		to, due := f.evidence.findCorrection(alone)
		f.mu.Unlock()
		wait := max(time.Until(due), time.Until(retry))
		switch {
		case ctx.Err() != nil: // the successor is reading the address; another change would fail and take it back
			return
		case !to.IsValid():
			timer = nil
		case wait > 0:
			timer = time.After(wait)
		default:
			f.change(ctx, to)
			timer, retry, pause = time.After(pause), time.Now().Add(pause), min(2*pause, lastPause)
		}
	}
}

func (f *Follower) change(ctx context.Context, to netip.Addr) {
	f.o.Logger.Warn("changing the advertised address; the workers keep running", "addr", to, "what", "it was "+f.o.Current.String())
	if err := f.o.Change(ctx, to); err != nil {
		f.o.Logger.Warn("the advertised address was not changed; trying again later", "addr", to, "err", err)
		f.mu.Lock()
		defer f.mu.Unlock()
		f.failures++
	}
}

func (f *Follower) readHost() {
	f.mu.Lock() // held while reading, so that an older list cannot replace a newer one
	defer f.mu.Unlock()
	host, err := ReadHost()
	if err != nil {
		f.o.Logger.Warn("this server's addresses cannot be read", "err", err)
		return
	}
	was := !f.evidence.missing.IsZero()
	f.evidence.setHost(host, time.Now())
	switch is := !f.evidence.missing.IsZero(); {
	case is && !was:
		f.warnMissing()
	case was && !is:
		f.o.Logger.Info("the advertised address is back", "addr", f.o.Current)
	}
	f.wakeUp()
}

func (f *Follower) warnMissing() {
	f.o.Logger.Warn("this server lacks its advertised address; waiting for it, or for another way to the cluster", "addr", f.o.Current)
}
