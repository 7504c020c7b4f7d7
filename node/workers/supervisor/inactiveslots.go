package supervisor

import (
	"encoding/json"
	"strconv"
	"strings"

	"meshnode/node/workers/supervisor/keeper"
)

// A slot (a worker's numbered place) is inactive when its program has finished or waits for its schedule. Such slots are recorded in the
// keeper, the parent process that outlives the node, so that the next node process does not run their programs again.

const inactiveKeyPrefix = "rest/"

// inactiveEntry is a handle to a slot's inactiveRecord in the keeper. Each slot has one, in its field rest.
type inactiveEntry struct {
	keeper recordStore
	key    string
	saved  bool
}

type inactiveRecord struct {
	Spec   Spec   `json:"spec"`
	Status Status `json:"status"`
}

func (s *Supervisor) newInactiveEntry(app string, index int) inactiveEntry {
	return inactiveEntry{keeper: s.records, key: inactiveKeyPrefix + app + "/" + strconv.Itoa(index)}
}

func (e *inactiveEntry) saveRecord(s *slot) {
	raw, err := json.Marshal(inactiveRecord{*s.state.spec, s.state.status})
	if err == nil {
		e.saved = true
		err = e.keeper.Hold(e.key, raw)
	}
	if err != nil {
		s.log.Warn("cannot save state; the program may run again after a node restart", "err", err)
	}
}

func (e *inactiveEntry) dropRecord() {
	if e.saved {
		e.saved = false
		_ = e.keeper.Drop(e.key) // if the keeper is gone, so is the record
	}
}

func (s *Supervisor) adoptInactiveSlots(records []keeper.Kept) {
	for _, k := range records {
		if !strings.HasPrefix(k.Name, inactiveKeyPrefix) {
			continue
		}
		var r inactiveRecord
		if err := json.Unmarshal(k.Meta, &r); err != nil || r.Spec.App == "" || s.findSlot(r.Spec.App, r.Status.Slot) != nil {
			_ = s.o.Keeper.Drop(k.Name) // possibly written by another meshnode version
			continue
		}
		sl := s.slotAt(r.Spec.App, r.Status.Slot, r.Spec.Release)
		sl.state, sl.rest.saved = slotState{phase: phaseInactive, spec: &r.Spec, status: r.Status}, true
		sl.storeStatus()
		setSpec(sl, &r.Spec)
	}
}
