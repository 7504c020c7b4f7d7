package supervisor

import "time"

// renumberInterval limits how often a worker is replaced for its number, in case its successors fail.
const renumberInterval = 30 * time.Second

// numbering is a slot's part in the choice of NODE_APP_INSTANCE. Supervisor.mu guards it.
type numbering struct {
	instance     int    // of the process that was started last
	renumberedID string // the worker that was last asked to make way for another number
	renumberedAt time.Time
}

// chooseInstance returns the number for the slot's next process. It is the slot's index, unless that is taken or is a forbidden 0.
func (s *slot) chooseInstance() int {
	s.sup.mu.Lock()
	defer s.sup.mu.Unlock()
	taken := map[int]bool{0: s.sup.lacksZero[s.app]}
	for _, other := range s.sup.slots[s.app] {
		if other != s && other.instance != 0 {
			taken[other.instance] = true
		}
	}
	s.instance = s.index
	for taken[s.instance] {
		s.instance++
	}
	return s.instance
}

// adoptInstance keeps the number of an adopted process.
func (s *slot) adoptInstance(r workerRecord) {
	s.sup.mu.Lock()
	defer s.sup.mu.Unlock()
	if r.Retiring {
		return
	}
	s.instance = r.Slot + r.InstanceOffset
	if r.Slot == 0 && r.InstanceOffset != 0 {
		s.sup.lacksZero[s.app] = true
	}
}

// HasZero reports whether the app has a first slot here, and that may use the number 0.
func (s *Supervisor) HasZero(app string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.slots[app][0] != nil && !s.lacksZero[app]
}

// AllowZero sets whether the app's first slot has the number 0, as it does by default. A serving worker with the wrong number is
// replaced, unless it is a job or never reads the number. One that is still starting needs a later call.
func (s *Supervisor) AllowZero(app string, isAllowed bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	reason := "the app needs a worker with NODE_APP_INSTANCE=0"
	delete(s.lacksZero, app)
	if !isAllowed {
		s.lacksZero[app], reason = true, "another server has the worker with NODE_APP_INSTANCE=0"
	}
	first := s.slots[app][0]
	if first == nil || first.snapshot().Replacing != 0 {
		return
	}
	p := first.serving.Load()
	if p == nil ||
		p.spec.Restart.Off ||
		isAllowed == (p.loadRecord().InstanceOffset == 0) ||
		s.closed ||
		!p.mayReadNumber() {
		return
	}
	if first.renumberedID != p.ID || time.Since(first.renumberedAt) >= renumberInterval {
		first.renumberedID, first.renumberedAt = p.ID, time.Now()
		first.offer(renewCommand{renewal{workerID: p.ID, reason: reason}})
	}
}
