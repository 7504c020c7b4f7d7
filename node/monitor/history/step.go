package history

import "meshnode/balancer/stats"

// step is stats.Requests in half the room. All that have not failed count as 2xx.
type step struct {
	served, failed        uint32
	durations             [stats.Buckets]uint32
	queue, worker, client float32
	slow, overdue         uint32
}

func (s *step) add(r *stats.Requests, slow uint64) {
	s.served += uint32(r.Total() - r.Failed())
	s.failed += uint32(r.Failed())
	for i, count := range r.Durations {
		s.durations[i] += uint32(count)
	}
	s.queue += float32(r.Time.Queue)
	s.worker += float32(r.Time.Worker)
	s.client += float32(r.Time.Client)
	s.slow += uint32(slow)
	s.overdue += uint32(r.Overdue)
}

func (s *step) addTo(r *stats.Requests) {
	r.Classes[1] += uint64(s.served)
	r.Classes[4] += uint64(s.failed)
	for i, count := range s.durations {
		r.Durations[i] += uint64(count)
	}
	r.Overdue += uint64(s.overdue)
	r.Time = r.Time.Plus(stats.Phases{Queue: float64(s.queue), Worker: float64(s.worker), Client: float64(s.client)}, 1)
}
