package traffic

import (
	"slices"
	"strings"
	"time"
)

// haproxy models one HAProxy in front of all workers, with "balance leastconn" and the settings in Tuning.
type haproxy struct {
	*sim
	Tuning
	open, errors []int // open requests and consecutive errors per worker
	lastPicked   int
	queue        []*call
	recent       [Clients + 1]int // requests in the last second
}

const errorLimit = 5

// RunHAProxy simulates a scenario with HAProxy, tuned for it. A health check every 500 ms marks failing, slow or blocked workers down.
func RunHAProxy(s Scenario, run Run) *Result { return &runHAProxy(newSim(s, run))[During] }

func runHAProxy(s *sim) *Results {
	h := &haproxy{sim: s, Tuning: s.scenario.HAProxy, open: make([]int, Servers*Workers), errors: make([]int, Servers*Workers)}
	h.send = func(c *call) {
		h.recent[c.Client]++
		h.runAfter(time.Second, func() { h.recent[c.Client]-- })
		place := len(h.queue)
		for h.DelaysFast &&
			!h.isFast(c) &&
			place > 0 &&
			h.isFast(h.queue[place-1]) {
			place--
		}
		h.queue = slices.Insert(h.queue, place, c)
		h.dispatchQueued()
		h.runAfter(h.QueueTimeout, func() {
			if i := slices.Index(h.queue, c); i >= 0 {
				h.queue = slices.Delete(h.queue, i, i+1)
				c.done(503, 0)
			}
		})
	}
	h.runEvery(500*ms, func() {
		for i, w := range h.workers {
			if h.errors[i] = 0; w.shouldFail() || w.hasFault(SlowIO) || h.now-w.reportedAt > 500*ms {
				h.errors[i] = errorLimit
			}
		}
	})
	return h.runRequests()
}

func (h *haproxy) isFast(c *call) bool { return h.recent[c.Client] > 20 }

func (h *haproxy) isDown(i int) bool { return h.ObserveErrors && h.errors[i] >= errorLimit }

// pickWorker returns -1 if no worker may take the request now.
func (h *haproxy) pickWorker(c *call) int {
	best, home := -1, slices.Index(h.workers, h.homes[c.Client])
	for step := range h.workers {
		i := (h.lastPicked + 1 + step) % len(h.workers)
		switch {
		case h.MaxConn > 0 && h.open[i] >= h.MaxConn, h.isDown(i):
		case h.Apart != "" && strings.HasPrefix(c.Path, h.Apart) != (h.workers[i].server == Servers-1):
		case h.isSticky &&
			home >= 0 &&
			home != i &&
			!h.isDown(home):
		case best < 0 || h.open[i] < h.open[best]:
			best = i
		}
	}
	return best
}

func (h *haproxy) dispatchQueued() {
	for next := 0; next < len(h.queue) && (h.MaxConn == 0 || slices.Min(h.open) < h.MaxConn); {
		c := h.queue[next]
		best := h.pickWorker(c)
		if best < 0 {
			next++
			continue
		}
		w := h.workers[best]
		h.queue, h.lastPicked = slices.Delete(h.queue, next, next+1), best
		h.open[best]++
		h.sendAfter(peerHop-workerHop, func() { w.addTask(&task{call: c, respond: func(status int) { h.finishCall(best, c, status) }}) })
	}
}

func (h *haproxy) finishCall(i int, c *call, status int) {
	h.runAfter(peerHop-workerHop, func() {
		if h.open[i]--; status >= 500 {
			h.errors[i]++
		} else if h.errors[i] < errorLimit {
			h.errors[i] = 0
		}
		h.homes[c.Client] = h.workers[i]
		c.done(status, h.workers[i].server)
		h.dispatchQueued()
	})
}
