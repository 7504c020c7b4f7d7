package history

import (
	"maps"
	"time"

	"meshnode/balancer/stats"
	"meshnode/node/portable/api"
)

// Step is the sampling interval, and the finest resolution.
const Step = 5 * time.Second

// MaxApps limits how many apps have a request history. Memory usage is recorded for all apps.
const MaxApps = 128

// ring describes a ring buffer: its number of slots, the steps per slot, and its offset in the arrays of an appHistory.
type ring struct{ slots, steps, offset int }

// allRings returns the rings that cover five minutes, an hour, a day and a week.
func allRings() [4]ring { return [4]ring{{60, 1, 0}, {60, 12, 60}, {96, 180, 120}, {168, 720, 216}} }

const (
	totalSlots          = 60 + 60 + 96 + 168
	evictAfterIdleSteps = int64(10 * time.Minute / Step)
)

func (r ring) slotAt(at int64) int { return r.offset + int(at/int64(r.steps))%r.slots }

type appHistory struct {
	requests *[totalSlots]compactRequests // nil unless the app is among the MaxApps tracked ones
	memory   [totalSlots]uint32           // peak, in KiB
	lastUsed int64                        // the last step with requests
}

// History holds one server's request and memory statistics by app.
type History struct {
	start, now int64 // in steps since 1970, so that slots align across servers
	apps       map[string]*appHistory
	tracked    int   // apps with a request history
	oldest     int64 // like start, but including restored data
}

// New returns a history whose first step ends with the first call of Advance.
func New(now time.Time) *History {
	at := now.UnixNano()/int64(Step) - 1
	return &History{start: at, oldest: at, now: at, apps: make(map[string]*appHistory)}
}

// Advance starts recording the step that has just ended, and drops deleted apps.
func (h *History) Advance(exists func(app string) bool) {
	h.now++
	maps.DeleteFunc(h.apps, func(name string, a *appHistory) bool {
		if exists(name) {
			return false
		}
		if a.requests != nil {
			h.tracked--
		}
		return true
	})
	for _, r := range allRings() {
		if h.now%int64(r.steps) != 0 {
			continue
		}
		for _, a := range h.apps {
			if a.memory[r.slotAt(h.now)] = 0; a.requests != nil {
				a.requests[r.slotAt(h.now)] = compactRequests{}
			}
		}
	}
}

func (h *History) getOrAddApp(name string) *appHistory {
	if h.apps[name] == nil {
		h.apps[name] = &appHistory{}
	}
	return h.apps[name]
}

// AddMemory records the memory usage of an app's workers.
func (h *History) AddMemory(name string, bytes uint64) {
	a := h.getOrAddApp(name)
	for _, r := range allRings() {
		a.memory[r.slotAt(h.now)] = max(a.memory[r.slotAt(h.now)], uint32(bytes>>10))
	}
}

// AddRequests records requests and how many of them were slow. It returns false if MaxApps other apps are active.
func (h *History) AddRequests(name string, requests *stats.Requests, slow uint64) bool {
	a := h.getOrAddApp(name)
	if a.requests == nil {
		if h.tracked == MaxApps && !h.evictIdleApp() {
			return false
		}
		a.requests = new([totalSlots]compactRequests)
		h.tracked++
	}
	a.lastUsed = h.now
	for _, r := range allRings() {
		a.requests[r.slotAt(h.now)].add(requests, slow)
	}
	return true
}

func (h *History) evictIdleApp() bool {
	var oldest *appHistory
	for _, a := range h.apps {
		if a.requests != nil &&
			h.now-a.lastUsed >= evictAfterIdleSteps &&
			(oldest == nil || a.lastUsed < oldest.lastUsed) {
			oldest = a
		}
	}
	if oldest != nil {
		oldest.requests = nil
		h.tracked--
	}
	return oldest != nil
}

// Last returns an app's latest steps, newest first, or nil if its requests are not tracked. There are fewer steps just after startup.
func (h *History) Last(name string, steps int) []stats.Requests {
	a := h.apps[name]
	if a == nil || a.requests == nil {
		return nil
	}
	out := make([]stats.Requests, min(int64(steps), h.now-h.start))
	for i := range out {
		a.requests[allRings()[0].slotAt(h.now-int64(i))].addTo(&out[i])
	}
	return out
}

// Read returns the history of one app, or the sum of all apps, at the requested resolution, newest first.
func (h *History) Read(q api.HistoryQuery) (out []api.LocalStep) {
	r := allRings()[0]
	for _, coarser := range allRings() {
		if time.Duration(coarser.steps)*Step <= q.Step {
			r = coarser
		}
	}
	var apps []*appHistory
	for name, a := range h.apps {
		if q.App == "" || name == q.App {
			apps = append(apps, a)
		}
	}
	for end := h.now; end > h.oldest && len(out) < r.slots; {
		begin := max(end-end%int64(r.steps), h.oldest+1)
		s, requests := api.LocalStep{Seconds: float64(end-begin+1) * Step.Seconds()}, &stats.Requests{}
		for _, a := range apps {
			if s.Memory += uint64(a.memory[r.slotAt(end)]) << 10; a.requests != nil {
				a.requests[r.slotAt(end)].addTo(requests)
				s.Slow += uint64(a.requests[r.slotAt(end)].slow)
			}
		}
		if requests.Total() > 0 {
			s.Requests = requests
		}
		out, end = append(out, s), begin-1
	}
	return out
}

// Merge adds up the histories of servers, and returns the oldest step first. Steps are matched by their age, because clocks differ.
func Merge(servers [][]api.LocalStep, step time.Duration, now time.Time) []api.Point {
	length := 0
	for _, steps := range servers {
		length = max(length, len(steps))
	}
	newest, points := now.Add(-Step).Truncate(step), make([]api.Point, length)
	for age := range length {
		p, all := &points[length-1-age], stats.Requests{}
		for _, steps := range servers {
			if age >= len(steps) || steps[age].Seconds <= 0 {
				continue
			}
			s := steps[age]
			if p.Memory += s.Memory; s.Requests != nil {
				all.Add(s.Requests)
				p.Requests += float64(s.Requests.Total()) / s.Seconds
				p.Failed += float64(s.Requests.Failed()) / s.Seconds
				p.Slow += float64(s.Slow) / s.Seconds
			}
		}
		p.Time, p.P50, p.P99 = newest.Add(-time.Duration(age)*step).UTC(), all.Durations.Quantile(0.5).Seconds(),
			all.Durations.Quantile(0.99).Seconds()
	}
	return points
}
