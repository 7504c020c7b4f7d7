package workers

import (
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"meshnode/node/portable/api"
	"meshnode/node/portable/evidence"
	"meshnode/store"
	"meshnode/store/spec"
)

// A singleton (an app with one worker in the whole cluster) runs on a server only while that server holds a lease from a leader just
// confirmed by a majority. A partitioned server stops its singletons when the lease expires; only then does the leader move them.
const (
	leaseDuration      = 4 * time.Second // counted from the time of the request
	renewInterval      = time.Second
	renewTimeout       = 1500 * time.Millisecond
	leaseCheckInterval = 250 * time.Millisecond
)

func (w *Workers) leaseFile() string { return filepath.Join(w.opts.Folder, "lease") }

// lease is this server's permission to run singletons. Only leaseLoop extends it.
type lease struct {
	mu    sync.Mutex
	until time.Duration // on the sinceBoot clock
}

type savedLease struct {
	Boot  string        `json:"boot"`  // kernel boot ID
	Until time.Duration `json:"until"` // time since that boot
}

func (l *lease) setExpiry(until time.Duration) {
	l.mu.Lock()
	l.until = until
	l.mu.Unlock()
}

func (l *lease) isValid() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return sinceBoot() < l.until
}

// sinceBoot reads a monotonic clock that keeps counting while the machine is suspended.
func sinceBoot() time.Duration {
	var t unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_BOOTTIME, &t); err != nil {
		return time.Duration(1<<63 - 1) // treat every lease as expired
	}
	return time.Duration(t.Nano())
}

func bootID() string {
	text, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if err != nil {
		return ""
	}
	return strings.TrimSpace(string(text))
}

func (w *Workers) canRunSingletons() bool { return w.isNeededForQuorum() || w.lease.isValid() }

// needsLease reports whether an app may run here only under a lease. During a rollout, this server may still run the previous release.
func (w *Workers) needsLease(app spec.App) bool {
	if !app.Placement.IsMovableSingle() {
		return false
	}
	c := w.cluster.State()
	if !evidence.MayRunTwice(app.WithFoundData(c.Data)) {
		return true
	}
	current := c.Apps.Get(app.Name)
	if !current.Rollout.Open() {
		return false
	}
	previous, _ := c.Past(app.Name, current.Rollout.Stable) // an unknown release needs the lease
	return !evidence.MayRunTwice(current) || !evidence.MayRunTwice(previous.App)
}

// isNeededForQuorum reports whether the peers lack a quorum without this server, and therefore cannot reassign its workers.
func (w *Workers) isNeededForQuorum() bool {
	voters, isVoter := 0, false
	for _, s := range w.cluster.Store.Servers() {
		if s.Voter {
			voters++
			isVoter = isVoter || s.ID == w.cluster.ID
		}
	}
	return isVoter && voters <= 2
}

// leaseLoop renews the lease while this server has singletons, and halts them when it expires.
func (w *Workers) leaseLoop(ctx context.Context) {
	var renewals sync.WaitGroup
	defer renewals.Wait()
	boot := bootID()
	changes := w.cluster.Store.Watch(ctx)
	tick := time.NewTicker(leaseCheckInterval)
	defer tick.Stop()
	var requestedAt time.Duration
	var result chan error // nil unless a renewal is in flight
	halted, ticking := false, true
	for {
		select {
		case <-tick.C:
		case _, open := <-changes:
			if !open {
				changes = nil
			}
		case err := <-result:
			result = nil
			if err != nil {
				w.log.Debug("the lease is not renewed", "err", err)
				break
			}
			couldRun := w.canRunSingletons()
			w.lease.setExpiry(requestedAt + leaseDuration)
			w.saveLease(savedLease{Boot: boot, Until: requestedAt + leaseDuration})
			if halted = false; !couldRun {
				w.plane.Supervisor.Poke() // trigger a reconcile, so that singletons assigned here start
			}
		case <-ctx.Done():
			return
		}
		placed, running := w.listSingletons()
		if len(placed)+len(running) == 0 { // nothing to check until the configuration changes
			tick.Stop()
			ticking = false
		} else if !ticking {
			tick.Reset(leaseCheckInterval)
			ticking = true
		}
		if !w.canRunSingletons() && len(running) > 0 && !halted {
			halted = true
			w.haltSingletons(running)
		}
		if now := sinceBoot(); len(placed)+len(running) > 0 && result == nil && now-requestedAt >= renewInterval {
			requestedAt, result = now, make(chan error, 1)
			renewals.Go(func() { result <- w.renewLease(ctx) })
		}
	}
}

// haltSingletons stops apps that may already be running on another server.
func (w *Workers) haltSingletons(apps []string) {
	w.log.Warn("no majority knows of this server any more; what is to run once in the cluster is ended here", "app",
		strings.Join(apps, ", "))
	for _, app := range apps {
		w.plane.Supervisor.Halt(app)
	}
}

// isSingleton includes a first worker, so that it has its lease already if it stays the only one.
func isSingleton(_ *spec.Cluster, app spec.App) bool {
	return app.Placement.IsMovableSingle() || app.StartsAlone()
}

// listSingletons returns the singletons that must end with the lease, as running, and the others assigned to this server. Those need the
// renewals too, or the leader would move them.
func (w *Workers) listSingletons() (placed, running []string) {
	c := w.cluster.Store.State()
	for _, name := range w.singletons.Filter(c, isSingleton) {
		switch {
		case w.plane.Supervisor.Runs(name) && w.needsLease(c.Apps.Get(name)):
			running = append(running, name)
		case c.Apps.Get(name).Placed[w.cluster.Node] > 0:
			placed = append(placed, name)
		}
	}
	return placed, running
}

// renewLease has the leader confirm its leadership and record contact with this server, then waits until the local store has caught up.
func (w *Workers) renewLease(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, renewTimeout)
	defer cancel()
	st := w.cluster.Store.Status()
	if st.LeaderID == w.cluster.ID {
		index, err := w.opts.Renew(w.cluster.Node)
		if err != nil {
			return err
		}
		return w.cluster.Store.WaitIndex(ctx, index)
	}
	leader, ok := w.cluster.MemberByID(st.LeaderID)
	if !ok {
		return store.ErrNoLeader
	}
	applied, err := api.Ask(ctx, w.cluster.Client(leader), api.OpRenewLease, api.LeaseRequest{Node: w.cluster.Node})
	if err != nil {
		return err
	}
	return w.cluster.Store.WaitIndex(ctx, applied.Index)
}

// loadLease restores the lease of the previous node process, so that its singletons keep running.
func (w *Workers) loadLease() {
	text, err := os.ReadFile(w.leaseFile())
	var saved savedLease
	if err == nil &&
		json.Unmarshal(text, &saved) == nil &&
		saved.Boot != "" &&
		saved.Boot == bootID() {
		w.lease.setExpiry(min(saved.Until, sinceBoot()+leaseDuration))
	}
}

// saveLease stores the lease for the next node process. It is valid only until a reboot, so the file is not synced.
func (w *Workers) saveLease(l savedLease) {
	text, err := json.Marshal(l)
	if err == nil {
		_ = os.WriteFile(w.leaseFile(), text, 0o600) // on failure, the next process requests a new lease
	}
}
