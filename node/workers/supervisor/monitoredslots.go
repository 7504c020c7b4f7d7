package supervisor

import (
	"maps"
	"slices"
	"sync"
)

// monitoredSlots is the set of slots (numbered places for an app's workers) that are checked every second. Most static sites need no
// checks, and a server may have hundreds.
type monitoredSlots struct {
	mu  sync.Mutex
	set map[*slot]bool
}

func (m *monitoredSlots) add(sl *slot) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.set == nil {
		m.set = make(map[*slot]bool)
	}
	m.set[sl] = true
}

func (m *monitoredSlots) remove(sl *slot) {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.set, sl)
}

func (m *monitoredSlots) list() []*slot {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Collect(maps.Keys(m.set))
}

// needsMonitor reports whether a worker has its own process, or a check or trigger that can cause its replacement.
func (s *Spec) needsMonitor() bool {
	return s.Account.Embedded == nil ||
		s.Health.Path != "" ||
		s.Health.GRPC ||
		s.Health.TCP ||
		s.Restart.Cron != "" ||
		len(s.Restart.Watch) > 0
}

// setSpec stores the spec of the slot's worker in s.runs. A monitored slot stays monitored, because an older worker may still be running.
func setSpec(s *slot, spec *Spec) {
	s.runs.Store(spec)
	if spec.needsMonitor() {
		s.sup.monitor.slots.add(s)
	}
}

// listServingWorkers returns the monitored workers that are ready and not being stopped, unordered.
func (s *Supervisor) listServingWorkers() (out []*workerProcess) {
	for _, sl := range s.monitor.slots.list() {
		if p := sl.serving.Load(); p != nil {
			out = append(out, p)
		}
	}
	return out
}

func (s *Supervisor) newestSpecsByApp() map[string]*Spec {
	out := make(map[string]*Spec)
	for _, sl := range s.monitor.slots.list() {
		if spec := sl.runs.Load(); spec != nil && (out[sl.app] == nil || out[sl.app].Release < spec.Release) {
			out[sl.app] = spec
		}
	}
	return out
}

// PIDs returns each ServingPID that Status reports, unordered.
func (s *Supervisor) PIDs() (out []int) {
	for _, sl := range s.monitor.slots.list() {
		if pid := sl.snapshot().PID; pid > 0 {
			out = append(out, sl.findServingPID(pid))
		}
	}
	return out
}

func (s *Supervisor) findSlot(app string, index int) *slot {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.slots[app][index]
}

func (s *Supervisor) listSlots(app string) []*slot {
	s.mu.Lock()
	defer s.mu.Unlock()
	out := make([]*slot, 0, len(s.slots[app]))
	for _, sl := range s.slots[app] {
		out = append(out, sl)
	}
	return out
}

func (s *Supervisor) hasStartingWorker(app string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, sl := range s.slots[app] {
		if st := sl.snapshot(); st.Replacing != 0 || st.State == StateStarting {
			return true
		}
	}
	return false
}

// Coming reports whether a worker of the app is being started or replaced here, or recovers: clients may wait for it.
func (s *Supervisor) Coming(app string) bool {
	if s.hasStartingWorker(app) {
		return true
	}
	slots := s.listSlots(app)
	return hasRecentStandby(slots) || hasBlockedWorker(slots)
}
