package traffic

import "slices"

// haproxy is a model of one HAProxy before all workers, with "balance leastconn" and the keys of Tuning.
type haproxy struct {
	*world
	Tuning
	open, errors []int // of each worker; errors are those in a row
	last         int
	queue        []*call
}

const errorLimit = 5

// RunHAProxy simulates a scenario with HAProxy, tuned for it.
func RunHAProxy(s Scenario, run Run) *Result {
	h := &haproxy{world: newWorld(s, run), Tuning: s.HAProxy, open: make([]int, Servers*Workers), errors: make([]int, Servers*Workers)}
	h.send = func(c *call) {
		h.queue = append(h.queue, c)
		h.dispatch()
		h.after(h.QueueTimeout, func() {
			if i := slices.Index(h.queue, c); i >= 0 {
				h.queue = slices.Delete(h.queue, i, i+1)
				c.done(503, 0)
			}
		})
	}
	h.every(500*ms, func() {
		for i, k := range h.workers {
			if h.errors[i] = 0; k.fails() || k.has(Waits) || h.now-k.reportedAt > 500*ms {
				h.errors[i] = errorLimit
			}
		}
	})
	return h.play()
}

func (h *haproxy) dispatch() {
	for len(h.queue) > 0 {
		best := -1
		for step := range h.workers {
			i := (h.last + 1 + step) % len(h.workers)
			if (h.MaxConn == 0 || h.open[i] < h.MaxConn) && !(h.Observes && h.errors[i] >= errorLimit) &&
				(best < 0 || h.open[i] < h.open[best]) {
				best = i
			}
		}
		if best < 0 {
			return
		}
		c, k := h.queue[0], h.workers[best]
		h.queue, h.last = h.queue[1:], best
		h.open[best]++
		h.transmit(toPeer-toWorker, func() { k.take(&job{call: c, answer: func(status int) { h.finish(best, c, status) }}) })
	}
}

func (h *haproxy) finish(i int, c *call, status int) {
	h.after(toPeer-toWorker, func() {
		if h.open[i]--; status >= 500 {
			h.errors[i]++
		} else if h.errors[i] < errorLimit {
			h.errors[i] = 0
		}
		c.done(status, h.workers[i].server)
		h.dispatch()
	})
}
