package tcp

import (
	"fmt"
	"time"

	"meshnode/balancer"
	"meshnode/balancer/tcp/sockdiag"
)

// Recover claims a worker for every client connection on the app's addresses among its sockets, which are given by inode: a former run
// of the node gave them to it. Without it they would not count, and a drain would not wait for them.
// closed are ports of the app that may have no listener any more.
func (s *Server) Recover(app, worker string, sockets []uint32, closed ...uint16) error {
	ports := make(map[uint16]bool)
	for _, port := range closed {
		ports[port] = true
	}
	for _, l := range s.Listeners.List() {
		if l.App == app {
			ports[l.Addr.Port()] = true
		}
	}
	if len(ports) > 0 && s.o.PeerPort != 0 {
		ports[s.o.PeerPort] = true
	}
	held := make(map[uint32]bool)
	for _, inode := range sockets {
		held[inode] = true
	}
	if len(ports) == 0 || len(held) == 0 {
		return nil
	}
	all, err := sockdiag.All()
	if err != nil {
		return fmt.Errorf("list the connections of worker %s: %w", worker, err)
	}
	picker := s.o.Balancer.Picker(app)
	for _, m := range all {
		if m.Listen || !ports[m.Port] || !held[m.Inode] {
			continue
		}
		if s.tracker.Has(m.Cookie) {
			continue // the worker was routed before
		}
		r := picker.Claim(worker, time.Now())
		s.stats.accepted.Add(1)
		s.tracker.TrackCookie(worker, m.Cookie, func() {
			s.stats.closed.Add(1)
			r.Done(balancer.DoneInfo{Now: time.Now()})
		})
	}
	// Those that ended while the list was made have to be found missing.
	s.tracker.Resync()
	return nil
}
