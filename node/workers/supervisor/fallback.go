package supervisor

import (
	"sync"

	"meshnode/node/workers/supervisor/nodeipc"
)

// A worker whose listen calls the node cannot intercept falls back from mode cluster to mode port. uncaught.go, unsupported.go and
// foreign.go each detect one cause and record it here, and fallBack alone decides how the next worker starts.

// Uncaught is an app whose workers bind their ports by themselves.
type Uncaught struct {
	Addrs []string `json:"Addrs"` // where a worker was seen listening, "host:port" or ":port"; none if it only met our own listener there.
	Taken []string `json:"Taken"` // the node's own listeners that a worker has named as taken.
	Seen  bool     `json:"Seen"`  // no worker has met another one yet, and nothing was done.
	Alone bool     `json:"Alone"` // its workers ignore PORT, so that one can run.
	Slot  int      `json:"Slot"`  // of that single worker.
	// Lacks is set if the cause is an unsupported Node.js. The preload then moves the app's main listener to PORT.
	Lacks string           `json:"Lacks,omitempty"`
	Move  nodeipc.PortMove `json:"Move,omitzero"`
	// IsForeign is set if a site's program has bound the port in PORT.
	IsForeign bool `json:"IsForeign,omitempty"`
}

// Wanted returns the addresses that the app's workers bind by themselves, or have tried to bind.
func (u Uncaught) Wanted() []string {
	if len(u.Addrs) > 0 {
		return u.Addrs
	}
	return u.Taken
}

// uncaughtApps are the uncaught apps of this node.
type uncaughtApps struct {
	mu   sync.Mutex
	apps map[string]Uncaught
}

func (a *uncaughtApps) get(app string) (Uncaught, bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	u, ok := a.apps[app]
	return u, ok
}

func (a *uncaughtApps) set(app string, u Uncaught) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.apps == nil {
		a.apps = make(map[string]Uncaught)
	}
	a.apps[app] = u
}

func (a *uncaughtApps) forget(app string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.apps, app)
}

// Uncaught returns the apps whose workers here bind their ports by themselves.
func (s *Supervisor) Uncaught() map[string]Uncaught {
	s.uncaught.mu.Lock()
	defer s.uncaught.mu.Unlock()
	out := make(map[string]Uncaught, len(s.uncaught.apps))
	for app, u := range s.uncaught.apps {
		out[app] = u
	}
	return out
}

// portMove is the fallback of one slot and release. Another release may have another Node.js, and each slot another port.
type portMove struct {
	release  uint64
	uncaught Uncaught
}

// restartWith stops a worker so that its slot starts the same release in mode port. It reports false if the worker is stopping already.
func (p *workerProcess) restartWith(found Uncaught) bool {
	if p.loadRecord().Retiring || p.startup.awaitsModePort.Swap(true) {
		return false
	}

	p.slot.portMove.Store(&portMove{release: p.spec.Release, uncaught: found})
	p.sup.wg.Go(func() { p.sup.stopProcess(p, p.findKillTimeout()) })
	return true
}

// asksCluster reports whether a spec asks for mode cluster, whatever became of that.
func (s Spec) asksCluster() bool { return s.Mode == ModeCluster || s.Uncaught != nil }

// fallBack returns the spec with which the slot's next worker starts. What is known of the whole app prevails.
func (s *slot) fallBack(spec Spec) Spec {
	if !spec.asksCluster() { // the operator has said how it is to run
		s.sup.uncaught.forget(spec.App)
		return spec
	}
	if u, isKnown := s.sup.uncaught.get(spec.App); isKnown && !u.Seen {
		return spec.inModePort(u)
	}
	move := s.portMove.Load()
	if move != nil && move.release == spec.Release && spec.Mode == ModeCluster {
		return spec.inModePort(move.uncaught)
	}
	return spec
}

func (s Spec) inModePort(u Uncaught) Spec {
	s.Mode, s.Serves, s.Port, s.WaitReady = ModePort, !u.Alone, 0, false // its word would come over the channel
	s.Uncaught, s.Undecided = &u, false
	if u.Alone {
		s.Health.Path, s.Health.TCP, s.Health.GRPC = "", false, false // the port to ask is unknown
	}
	return s
}

// alone reports whether a worker with this spec must not run beside another of its app.
func (s *Supervisor) alone(spec Spec) (Uncaught, bool) {
	u, ok := s.uncaught.get(spec.App)
	return u, ok && u.Alone && spec.asksCluster()
}

// bequeath gives the place of an app's only worker to another slot when its own is gone. The supervisor's lock is held.
func (s *Supervisor) bequeath(gone *slot) {
	left := s.slots[gone.app]
	u, ok := s.uncaught.get(gone.app)
	switch {
	case !ok:
	case len(left) == 0:
		s.uncaught.forget(gone.app)
	case u.Alone && u.Slot == gone.index:
		for i := range left {
			if u.Slot == gone.index || i < u.Slot {
				u.Slot = i
			}
		}
		s.uncaught.set(gone.app, u)
		left[u.Slot].offer(vacancyEvent{})
	}
}
