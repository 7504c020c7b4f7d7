package supervisor

import (
	"maps"
	"slices"
	"sync"
)

// mindedSlots are the slots that need a look every second. Most static sites need none, and a server may have hundreds.
type mindedSlots struct {
	mu  sync.Mutex
	set map[*slot]bool
}

func (m *mindedSlots) add(sl *slot) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.set == nil {
		m.set = make(map[*slot]bool)
	}
	m.set[sl] = true
}

func (m *mindedSlots) remove(sl *slot) {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.set, sl)
}

func (m *mindedSlots) list() []*slot {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Collect(maps.Keys(m.set))
}

// needsMinder reports whether a worker has a process, or anything else that can lead to its replacement.
func (s *Spec) needsMinder() bool {
	return s.Account.Embedded == nil || s.Health.Path != "" || s.Health.GRPC || s.Health.TCP ||
		s.Restart.Cron != "" || len(s.Restart.Watch) > 0
}

// setSpec notes what the slot's worker is started with. A slot stays minded until it ends, because an older worker may
// still run.
func setSpec(s *slot, spec *Spec) {
	s.runs.Store(spec)
	if spec.needsMinder() {
		s.sup.minder.slots.add(s)
	}
}

// serving returns the ready workers of the minded slots that were not told to end, in no order.
func (s *Supervisor) serving() (out []*process) {
	for _, sl := range s.minder.slots.list() {
		if p := sl.serving.Load(); p != nil {
			out = append(out, p)
		}
	}
	return out
}

// running returns what the minded slots start their workers with, by app; of several releases the newest.
func (s *Supervisor) running() map[string]*Spec {
	out := make(map[string]*Spec)
	for _, sl := range s.minder.slots.list() {
		if spec := sl.runs.Load(); spec != nil && (out[sl.app] == nil || out[sl.app].Release < spec.Release) {
			out[sl.app] = spec
		}
	}
	return out
}

// PIDs returns the process IDs that Status reports, in no order.
func (s *Supervisor) PIDs() (out []int) {
	for _, sl := range s.minder.slots.list() {
		if pid := sl.snapshot().PID; pid > 0 {
			out = append(out, pid)
		}
	}
	return out
}
