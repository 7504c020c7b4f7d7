package history

import (
	"time"

	"meshnode/balancer/stats"
	"meshnode/node/api"
)

// Saved is an app's history as it is stored. Times are in steps since 1970.
type Saved struct {
	Oldest int64 `json:"oldest"`
	Newest int64 `json:"newest"`
	// Rings are by the steps of a slot, the newest slot first.
	Rings map[int][]api.LocalStep `json:"rings"`
}

// Save returns an app's history.
func (h *History) Save(name string) Saved {
	s := Saved{Oldest: h.oldest, Newest: h.now, Rings: make(map[int][]api.LocalStep)}
	for _, r := range rings() {
		s.Rings[r.steps] = h.Read(api.HistoryQuery{App: name, Step: time.Duration(r.steps) * Step})
	}
	return s
}

// Restore adds what a former process has saved. Last does not return it, because the detectors begin anew.
func (h *History) Restore(name string, s Saved) {
	a := h.appOf(name)
	h.oldest = min(h.oldest, s.Oldest)
	for _, r := range rings() {
		steps := int64(r.steps)
		for i, saved := range s.Rings[r.steps] {
			at := s.Newest - int64(i)*steps
			if age := h.now/steps - at/steps; age < 0 || age >= int64(r.slots) {
				continue
			}
			if a.memory[r.slot(at)] = uint32(saved.Memory >> 10); saved.Requests != nil && h.AddRequests(name, &stats.Requests{}, 0) {
				a.requests[r.slot(at)].add(saved.Requests, saved.Slow)
			}
		}
	}
}
