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

	"meshnode/node/api"
	"meshnode/store"
	"meshnode/store/spec"
)

// An app that is to run once in the cluster runs on a server as long as that has a lease: the leader, which a majority has just confirmed, knows of
// it. A server that is cut off ends such workers when its lease is over, and the leader gives them to another server only after that.
const (
	leaseTime  = 4 * time.Second         // how long a lease holds from when it was asked for
	renewEvery = time.Second             // how often it is asked for
	renewLimit = 1500 * time.Millisecond // how long an answer may take
	leaseCheck = 250 * time.Millisecond  // how often it is looked at
)

// leaseFile is where the lease is kept, in the data folder.
func (w *Workers) leaseFile() string { return filepath.Join(w.o.Folder, "lease") }

// lease is until when this server may run what is to run once. One goroutine, keepLease, changes it.
type lease struct {
	mu    sync.Mutex
	until time.Duration // by sinceBoot
}

// kept is the lease as the next run of the node finds it, in the data folder.
type keptLease struct {
	Boot  string        `json:"boot"`
	Until time.Duration `json:"until"`
}

func (l *lease) set(until time.Duration) {
	l.mu.Lock()
	l.until = until
	l.mu.Unlock()
}

func (l *lease) holds() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return sinceBoot() < l.until
}

// sinceBoot is a clock that nobody sets, and that goes on while the machine sleeps.
func sinceBoot() time.Duration {
	var t unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_BOOTTIME, &t); err != nil {
		return time.Duration(1<<63 - 1) // no lease holds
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

// mayRunOnce reports whether this server may run what is to run once.
func (w *Workers) mayRunOnce() bool { return w.needed() || w.lease.holds() }

// needed reports whether the others can agree on nothing without this server: then nobody gives its workers away.
func (w *Workers) needed() bool {
	voters, mine := 0, false
	for _, s := range w.cluster.Store.Servers() {
		if s.Voter {
			voters++
			mine = mine || s.ID == w.cluster.ID
		}
	}
	return mine && voters <= 2
}

// keepLease renews the lease while this server has workers that are to run once, and ends those when it is over.
func (w *Workers) keepLease(ctx context.Context) {
	var renewals sync.WaitGroup
	defer renewals.Wait()
	boot := bootID()
	changes := w.cluster.Store.Watch(ctx)
	tick := time.NewTicker(leaseCheck)
	defer tick.Stop()
	var asked time.Duration // when the lease was last asked for
	var answer chan error   // of that; nil = it is here
	ended, ticking := false, true
	for {
		select {
		case <-tick.C:
		case _, open := <-changes:
			if !open {
				changes = nil
			}
		case err := <-answer:
			answer = nil
			if err != nil {
				w.log.Debug("the lease is not renewed", "err", err)
				break
			}
			had := w.mayRunOnce()
			w.lease.set(asked + leaseTime)
			w.keep(keptLease{Boot: boot, Until: asked + leaseTime})
			if ended = false; !had {
				w.plane.Supervisor.Poke() // what is placed here may start
			}
		case <-ctx.Done():
			return
		}
		placed, running := w.runsOnce()
		if len(placed)+len(running) == 0 { // only another configuration changes that
			tick.Stop()
			ticking = false
		} else if !ticking {
			tick.Reset(leaseCheck)
			ticking = true
		}
		if !w.mayRunOnce() && len(running) > 0 && !ended {
			ended = true
			w.haltOnce(running)
		}
		if now := sinceBoot(); len(placed)+len(running) > 0 && answer == nil && now-asked >= renewEvery {
			asked, answer = now, make(chan error, 1)
			renewals.Go(func() { answer <- w.renew(ctx) })
		}
	}
}

// haltOnce ends what is to run once in the cluster, because it may by now run elsewhere.
func (w *Workers) haltOnce(apps []string) {
	w.log.Warn("no majority knows of this server any more; what is to run once in the cluster is ended here", "app", strings.Join(apps, ", "))
	for _, app := range apps {
		w.plane.Supervisor.Halt(app)
	}
}

func isOnce(_ *spec.Cluster, app spec.App) bool { return app.Placement.Once() }

// runsOnce are the apps that are to run once in the cluster: those placed here, and those that run here.
func (w *Workers) runsOnce() (placed, running []string) {
	c := w.cluster.Store.State()
	for _, name := range w.once.In(c, isOnce) {
		switch {
		case w.plane.Supervisor.Runs(name):
			running = append(running, name)
		case c.Apps.Named(name).Placed[w.cluster.Node] > 0:
			placed = append(placed, name)
		}
	}
	return placed, running
}

// renew has the leader confirm that it leads and knows of this server, and waits until what it has decided is known here.
func (w *Workers) renew(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, renewLimit)
	defer cancel()
	st := w.cluster.Store.Status()
	if st.LeaderID == w.cluster.ID {
		index, err := w.o.Renew(w.cluster.Node)
		if err != nil {
			return err
		}
		return w.cluster.Store.WaitIndex(ctx, index)
	}
	leader, ok := w.cluster.ByID(st.LeaderID)
	if !ok {
		return store.ErrNoLeader
	}
	applied, err := api.Ask(ctx, w.cluster.Client(leader), api.OpRenew, api.LeaseRequest{Node: w.cluster.Node})
	if err != nil {
		return err
	}
	return w.cluster.Store.WaitIndex(ctx, applied.Index)
}

// recallLease takes over what the former run of this node was granted, so that its workers go on.
func (w *Workers) recallLease() {
	text, err := os.ReadFile(w.leaseFile())
	var kept keptLease
	if err == nil && json.Unmarshal(text, &kept) == nil && kept.Boot != "" && kept.Boot == bootID() {
		w.lease.set(min(kept.Until, sinceBoot()+leaseTime))
	}
}

// keep leaves it for the next run of this node on this boot of the machine: it need not outlast a power cut.
func (w *Workers) keep(l keptLease) {
	text, err := json.Marshal(l)
	if err == nil {
		_ = os.WriteFile(w.leaseFile(), text, 0o600) // without it the next run asks anew
	}
}
