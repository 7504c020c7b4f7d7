package traffic

import "slices"

// haproxy models one HAProxy in front of all workers, with "balance leastconn" and the settings in Tuning.
type haproxy struct {
	*sim
	Tuning
	open, errors []int // open requests and consecutive errors per worker
	lastPicked   int
	queue        []*call
}

const errorLimit = 5

// RunHAProxy simulates a scenario with HAProxy, tuned for it. A health check every 500 ms marks failing, slow or blocked workers down.
func RunHAProxy(s Scenario, run Run) *Result {
	h := &haproxy{sim: newSim(s, run), Tuning: s.HAProxy, open: make([]int, Servers*Workers), errors: make([]int, Servers*Workers)}
	h.send = func(c *call) {
		h.queue = append(h.queue, c)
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

func (h *haproxy) dispatchQueued() {
	for len(h.queue) > 0 {
		best := -1
		for step := range h.workers {
			i := (h.lastPicked + 1 + step) % len(h.workers)
			if (h.MaxConn == 0 || h.open[i] < h.MaxConn) && !(h.ObserveErrors && h.errors[i] >= errorLimit) &&
				(best < 0 || h.open[i] < h.open[best]) {
				best = i
			}
		}
		if best < 0 {
			return
		}
		c, w := h.queue[0], h.workers[best]
		h.queue, h.lastPicked = h.queue[1:], best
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
		c.done(status, h.workers[i].server)
		h.dispatchQueued()
	})
}
