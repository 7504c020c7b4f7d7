package history

import (
	"time"

	"meshnode/balancer/stats"
	"meshnode/node/portable/api"
)

// Saved is the stored form of an app's history. Times are in 5-second steps since 1970.
type Saved struct {
	Oldest int64 `json:"oldest"`
	Newest int64 `json:"newest"`
	// Rings holds one series per resolution, newest first, keyed by steps per entry.
	Rings map[int][]api.LocalStep `json:"rings"`
}

// Save returns an app's history.
func (h *History) Save(name string) Saved {
	s := Saved{Oldest: h.oldest, Newest: h.now, Rings: make(map[int][]api.LocalStep)}
	for _, r := range allRings() {
		s.Rings[r.steps] = h.Read(api.HistoryQuery{App: name, Step: time.Duration(r.steps) * Step})
	}
	return s
}

// Restore adds history saved by a previous process. History.Last omits these steps, so that slowness detection starts from scratch.
func (h *History) Restore(name string, s Saved) {
	a := h.getOrAddApp(name)
	h.oldest = min(h.oldest, s.Oldest)
	for _, r := range allRings() {
		steps := int64(r.steps)
		for i, saved := range s.Rings[r.steps] {
			at := s.Newest - int64(i)*steps
			if age := h.now/steps - at/steps; age < 0 || age >= int64(r.slots) {
				continue
			}
			if a.memory[r.slotAt(at)] = uint32(saved.Memory >> 10); saved.Requests != nil && h.AddRequests(name, &stats.Requests{}, 0) {
				a.requests[r.slotAt(at)].add(saved.Requests, saved.Slow)
			}
		}
	}
}
