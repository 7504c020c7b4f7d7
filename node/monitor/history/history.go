package history

import (
	"maps"
	"time"

	"meshnode/balancer/stats"
	"meshnode/node/api"
)

// Step is the finest resolution.
const Step = 5 * time.Second

// MaxApps is the number of apps whose requests are kept. The memory of all apps is.
const MaxApps = 128

// A ring has so many slots, each of so many steps, and begins at this index of an app's slots.
type ring struct{ slots, steps, first int }

// Five minutes, an hour, a day, and a week.
func rings() [4]ring { return [4]ring{{60, 1, 0}, {60, 12, 60}, {96, 180, 120}, {168, 720, 216}} }

const (
	allSlots = 60 + 60 + 96 + 168
	// idleSteps is how long an app has had no request before it gives its place to another one.
	idleSteps = int64(10 * time.Minute / Step)
)

func (r ring) slot(at int64) int { return r.first + int(at/int64(r.steps))%r.slots }

type app struct {
	requests *[allSlots]step  // nil = it has no place
	memory   [allSlots]uint32 // the highest, in KiB
	lastUsed int64
}

// History is that of one server.
type History struct {
	begun, now int64 // in steps since 1970, so that the slots of all servers begin together
	apps       map[string]*app
	places     int
	oldest     int64 // as begun, with what was restored
}

// New returns a history whose first step ends with the first call of Advance.
func New(now time.Time) *History {
	at := now.UnixNano()/int64(Step) - 1
	return &History{begun: at, oldest: at, now: at, apps: make(map[string]*app)}
}

// Advance begins to record the step that has just ended, and forgets the apps that exist no longer.
func (h *History) Advance(exists func(app string) bool) {
	h.now++
	maps.DeleteFunc(h.apps, func(name string, a *app) bool {
		if exists(name) {
			return false
		}
		if a.requests != nil {
			h.places--
		}
		return true
	})
	for _, r := range rings() {
		if h.now%int64(r.steps) != 0 {
			continue
		}
		for _, a := range h.apps {
			if a.memory[r.slot(h.now)] = 0; a.requests != nil {
				a.requests[r.slot(h.now)] = step{}
			}
		}
	}
}

func (h *History) appOf(name string) *app {
	if h.apps[name] == nil {
		h.apps[name] = &app{}
	}
	return h.apps[name]
}

// AddMemory records what an app's workers use.
func (h *History) AddMemory(name string, bytes uint64) {
	a := h.appOf(name)
	for _, r := range rings() {
		a.memory[r.slot(h.now)] = max(a.memory[r.slot(h.now)], uint32(bytes>>10))
	}
}

// AddRequests records requests, of which so many were slow. It reports false if the app gets no place.
func (h *History) AddRequests(name string, requests *stats.Requests, slow uint64) bool {
	a := h.appOf(name)
	if a.requests == nil {
		if h.places == MaxApps && !h.freePlace() {
			return false
		}
		a.requests = new([allSlots]step)
		h.places++
	}
	a.lastUsed = h.now
	for _, r := range rings() {
		a.requests[r.slot(h.now)].add(requests, slow)
	}
	return true
}

func (h *History) freePlace() bool {
	var oldest *app
	for _, a := range h.apps {
		if a.requests != nil && h.now-a.lastUsed >= idleSteps && (oldest == nil || a.lastUsed < oldest.lastUsed) {
			oldest = a
		}
	}
	if oldest != nil {
		oldest.requests = nil
		h.places--
	}
	return oldest != nil
}

// Last returns the requests of an app's last steps, the newest first; nil if it has no place. There are fewer after a start.
func (h *History) Last(name string, steps int) []stats.Requests {
	a := h.apps[name]
	if a == nil || a.requests == nil {
		return nil
	}
	out := make([]stats.Requests, min(int64(steps), h.now-h.begun))
	for i := range out {
		a.requests[rings()[0].slot(h.now-int64(i))].addTo(&out[i])
	}
	return out
}

// Read returns the history of one app or of all, in one resolution.
func (h *History) Read(q api.HistoryQuery) (out []api.LocalStep) {
	r := rings()[0]
	for _, coarser := range rings() {
		if time.Duration(coarser.steps)*Step <= q.Step {
			r = coarser
		}
	}
	var apps []*app
	for name, a := range h.apps {
		if q.App == "" || name == q.App {
			apps = append(apps, a)
		}
	}
	for end := h.now; end > h.oldest && len(out) < r.slots; {
		begin := max(end-end%int64(r.steps), h.oldest+1)
		s, requests := api.LocalStep{Seconds: float64(end-begin+1) * Step.Seconds()}, &stats.Requests{}
		for _, a := range apps {
			if s.Memory += uint64(a.memory[r.slot(end)]) << 10; a.requests != nil {
				a.requests[r.slot(end)].addTo(requests)
				s.Slow += uint64(a.requests[r.slot(end)].slow)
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
