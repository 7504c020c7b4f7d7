package history

import "meshnode/balancer/stats"

// compactRequests stores a stats.Requests in half the space. Failed requests count as 5xx (Classes[4]), all others as 2xx (Classes[1]).
type compactRequests struct {
	served, failed        uint32
	durations             [stats.Buckets]uint32 // latency histogram
	queue, worker, client float32               // total seconds spent in each phase
	slow, overdue         uint32                // counts: slower than usual, and running past stats.OverdueTime
}

func (c *compactRequests) add(r *stats.Requests, slow uint64) {
	c.served += uint32(r.Total() - r.Failed())
	c.failed += uint32(r.Failed())
	for i, count := range r.Durations {
		c.durations[i] += uint32(count)
	}
	c.queue += float32(r.Time.Queue)
	c.worker += float32(r.Time.Worker)
	c.client += float32(r.Time.Client)
	c.slow += uint32(slow)
	c.overdue += uint32(r.Overdue)
}

func (c *compactRequests) addTo(r *stats.Requests) {
	r.Classes[1] += uint64(c.served)
	r.Classes[4] += uint64(c.failed)
	for i, count := range c.durations {
		r.Durations[i] += uint64(count)
	}
	r.Overdue += uint64(c.overdue)
	r.Time = r.Time.Plus(stats.Phases{Queue: float64(c.queue), Worker: float64(c.worker), Client: float64(c.client)}, 1)
}
