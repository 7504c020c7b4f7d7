package supervisor

import (
	"encoding/json"
	"strconv"
	"strings"

	"meshnode/node/supervisor/keeper"
)

// A slot may have no process for good reasons: its program has done its work, or waits for the clock. The keeper knows of such slots, as it knows of workers:
// the node's next process would start their programs once more.

const keptRests = "rest/"

// rest is what the keeper knows of a slot without a process.
type rest struct {
	keeper recordStore
	name   string
	noted  bool
}

// resting is that in words.
type resting struct {
	Spec   Spec   `json:"spec"`
	Status Status `json:"status"`
}

func (s *Supervisor) restOf(app string, index int) rest {
	return rest{keeper: s.records, name: keptRests + app + "/" + strconv.Itoa(index)}
}

// note tells the keeper that the slot has no process, and why.
func (r *rest) note(s *slot) {
	raw, err := json.Marshal(resting{*s.state.spec, s.state.status})
	if err == nil {
		r.noted = true
		err = r.keeper.Hold(r.name, raw)
	}
	if err != nil {
		s.log.Warn("the node's next process may start the program again", "err", err)
	}
}

// end takes that back.
func (r *rest) end() {
	if r.noted {
		r.noted = false
		_ = r.keeper.Drop(r.name) // a keeper that is gone knows of nothing any more
	}
}

// adoptRests fills the slots that had no process.
func (s *Supervisor) adoptRests(all []keeper.Kept) {
	for _, k := range all {
		if !strings.HasPrefix(k.Name, keptRests) {
			continue
		}
		var r resting
		if err := json.Unmarshal(k.Meta, &r); err != nil || r.Spec.App == "" || s.slot(r.Spec.App, r.Status.Slot) != nil {
			_ = s.o.Keeper.Drop(k.Name) // another release may have written it
			continue
		}
		sl := s.slotAt(r.Spec.App, r.Status.Slot, r.Spec.Release)
		sl.state, sl.rest.noted = slotState{phase: phaseInactive, spec: &r.Spec, status: r.Status}, true
		sl.storeStatus()
		setSpec(sl, &r.Spec)
	}
}
