package address

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

const (
	leaveTimeout = 2 * time.Second
	// rejectBackoff keeps a server whose kernel rejected an address from delaying the next election too.
	rejectBackoff = 30 * time.Second
)

// Options configures a Manager.
type Options struct {
	AppBind string // AppBind is the only address that apps listen on; empty for all.
	// CheckPrivileges returns EPERM if this process may not change addresses.
	CheckPrivileges func() error
	// IsAlone reports whether no other server is up. It is called only while this server has an address.
	IsAlone func() bool
	// OnTakeover is called when this server acquires an address. It must not block, and may be nil.
	OnTakeover func(address string)
	Logger     hclog.Logger
}

// Manager holds this server's share of the floating IP addresses. The servers elect an owner for each address.
type Manager struct {
	opts               Options
	log                hclog.Logger
	leaving, upgrading atomic.Bool
	reach              atomic.Pointer[Reach] // nil until this server may take addresses
	snapshot           atomic.Pointer[snapshot]
	takeovers, dropped atomic.Uint64

	// The remaining fields are owned by Run.
	kernel                kernel
	tag                   clusterTag // marks this cluster's election packets
	addrs                 []*floatingIP
	lastStep, lastRenewal time.Time
	warmUpEnd             time.Time // no voluntary handovers before this time
	penalty               penalty   // reach as one number, as of the current election step; lower is better
}

// snapshot is the immutable state published after each election step.
type snapshot struct {
	addresses []api.LocalAddress
	held      int
	outdated  chan struct{} // closed when a newer snapshot is published
}

// New returns a manager that does nothing until Run.
func New(opts Options) *Manager {
	m := &Manager{opts: opts, log: opts.Logger.Named("address")}
	m.snapshot.Store(&snapshot{outdated: make(chan struct{})})
	return m
}

// SetReach records how well this server can serve the apps. Until the first call, it keeps inherited addresses but acquires no new ones.
func (m *Manager) SetReach(r Reach) { m.reach.Store(&r) }

// KeepForSuccessor makes Run leave the addresses in the kernel when it ends, for the next node process.
func (m *Manager) KeepForSuccessor() { m.upgrading.Store(true) }

// Leave offers this server's addresses to the others. The first call waits for them to move; any that remain are kept until Run ends.
func (m *Manager) Leave() {
	if m.leaving.Swap(true) {
		return
	}
	timer := time.NewTimer(leaveTimeout)
	defer timer.Stop()
	for snap := m.snapshot.Load(); snap.held > 0 && !m.opts.IsAlone(); snap = m.snapshot.Load() {
		select {
		case <-snap.outdated:
		case <-timer.C:
			return
		}
	}
}

// Status returns this server's view of each address.
func (m *Manager) Status() []api.LocalAddress { return m.snapshot.Load().addresses }

// Held returns the number of addresses on this server.
func (m *Manager) Held() int { return m.snapshot.Load().held }

// Takeovers returns how often this process has taken an address.
func (m *Manager) Takeovers() uint64 { return m.takeovers.Load() }

// Dropped returns the number of packets lost to send errors, a full socket buffer or a full bidder table.
func (m *Manager) Dropped() uint64 { return m.dropped.Load() }

// Run holds elections for the configured addresses until ctx ends. Without addresses it uses no timer and no socket.
func (m *Manager) Run(ctx context.Context, configurations <-chan *spec.Cluster) {
	defer m.shutDown()
	var next <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case c, ok := <-configurations:
			if !ok {
				return
			}
			m.tag = newClusterTag(c.ID)
			m.setAddresses(c.FloatingAddresses())
			if next != nil {
				continue // keep the probes one tick apart
			}
		case <-next:
		}
		if next = nil; len(m.addrs) > 0 {
			m.step(time.Now())
			next = time.After(tick)
		} else {
			m.kernel.close()
		}
		m.publishSnapshot()
	}
}

func (m *Manager) setAddresses(want []spec.FloatingAddress) {
	stale := m.addrs
	m.addrs = nil
	for _, a := range want {
		f := &floatingIP{}
		if i := slices.IndexFunc(stale, func(f *floatingIP) bool { return f.IP == a.IP }); i >= 0 {
			f = stale[i]
			stale = slices.Delete(stale, i, i+1)
			// The address must be re-added to drop the IPv4 route to its previous network.
			f.prefixChanged = f.prefixChanged || (f.Bits != a.Bits && a.IP.Is4())
		} else {
			m.lastRenewal = time.Time{}
		}
		f.FloatingAddress = a
		m.addrs = append(m.addrs, f)
	}
	for _, f := range stale {
		m.releaseAddress(f, "it is no longer configured")
	}
	leaveElections(stale)
}

// leaveElections closes the sockets concurrently. Each close takes the kernel about 15 ms, which would delay an upgrade.
func leaveElections(all []*floatingIP) {
	var wg sync.WaitGroup
	for _, f := range all {
		wg.Go(f.leaveElection)
	}
	wg.Wait()
}

func (m *Manager) shutDown() {
	if m.upgrading.Load() {
		m.renewAddresses(m.ownedAddresses(), upgradeLifetime)
	} else {
		for _, f := range m.addrs {
			m.releaseAddress(f, "the node stops")
		}
	}
	leaveElections(m.addrs)
	m.addrs = nil
	m.kernel.close()
	m.publishSnapshot()
}

// ownedAddresses returns the addresses renewed so recently that no other server can have taken them.
func (m *Manager) ownedAddresses() []*floatingIP {
	return slices.DeleteFunc(slices.Clone(m.addrs), func(f *floatingIP) bool {
		return f.election.role != owner || time.Since(f.election.ownership.renewedAt) >= addrLifetime
	})
}

func (m *Manager) publishSnapshot() {
	snap, now := &snapshot{outdated: make(chan struct{})}, time.Now()
	for _, f := range m.addrs {
		r := f.localStatus(now)
		// Report unserved apps only after a better server has had time to take over.
		if reach := m.reach.Load(); r.Owner && reach != nil && now.Sub(f.election.ownership.handover.worsenedAt) > 2*yieldDelay {
			r.Unserved = reach.Names
		}
		snap.addresses = append(snap.addresses, r)
		if f.election.role == owner {
			snap.held++
		}
	}
	close(m.snapshot.Swap(snap).outdated)
}
