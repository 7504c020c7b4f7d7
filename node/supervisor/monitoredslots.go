package supervisor

import (
	"maps"
	"slices"
	"sync"
)

// monitoredSlots are the slots that need a look every second. Most static sites need none, and a server may have hundreds.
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

// needsMonitor reports whether a worker has a process, or anything else that can lead to its replacement.
func (s *Spec) needsMonitor() bool {
	return s.Account.Embedded == nil || s.Health.Path != "" || s.Health.GRPC || s.Health.TCP ||
		s.Restart.Cron != "" || len(s.Restart.Watch) > 0
}

// setSpec notes what the slot's worker is started with. A slot stays monitored until it ends, because an older worker may
// still run.
func setSpec(s *slot, spec *Spec) {
	s.runs.Store(spec)
	if spec.needsMonitor() {
		s.sup.monitor.slots.add(s)
	}
}

// serving returns the ready workers of the monitored slots that were not told to end, in no order.
func (s *Supervisor) serving() (out []*workerProcess) {
	for _, sl := range s.monitor.slots.list() {
		if p := sl.serving.Load(); p != nil {
			out = append(out, p)
		}
	}
	return out
}

// running returns what the monitored slots start their workers with, by app; of several releases the newest.
func (s *Supervisor) running() map[string]*Spec {
	out := make(map[string]*Spec)
	for _, sl := range s.monitor.slots.list() {
		if spec := sl.runs.Load(); spec != nil && (out[sl.app] == nil || out[sl.app].Release < spec.Release) {
			out[sl.app] = spec
		}
	}
	return out
}

// PIDs returns the process IDs that Status reports, in no order.
func (s *Supervisor) PIDs() (out []int) {
	for _, sl := range s.monitor.slots.list() {
		if pid := sl.snapshot().PID; pid > 0 {
			out = append(out, pid)
		}
	}
	return out
}

func (s *Supervisor) slot(app string, index int) *slot {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.slots[app][index]
}

func (s *Supervisor) slotsOf(app string) []*slot {
	s.mu.Lock()
	defer s.mu.Unlock()
	out := make([]*slot, 0, len(s.slots[app]))
	for _, sl := range s.slots[app] {
		out = append(out, sl)
	}
	return out
}

// busy reports whether a worker of the app is being started or replaced.
func (s *Supervisor) busy(app string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, sl := range s.slots[app] {
		if st := sl.snapshot(); st.Replacing != 0 || st.State == StateStarting {
			return true
		}
	}
	return false
}
