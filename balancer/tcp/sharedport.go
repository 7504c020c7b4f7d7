package tcp

import (
	"net/netip"
	"time"
)

// ServeConn serves a connection from a port shared by all apps as if it had arrived on the app's listener with that key: same limits,
// queue and balancing. It takes ownership of fd, and blocks up to the client timeout while no target has capacity.
func (s *Server) ServeConn(app, key string, fd int, client netip.AddrPort) {
	if key == "" || !s.beginTask() {
		reset(fd)
		return
	}
	defer s.wg.Done()
	l := s.findOrImitateListener(app, key, false)
	now := time.Now()
	// way holds the arrival time and the deadline for finding a target; scope says whether local workers are preferred.
	c := &conn{s: s, app: app, key: l.key, picker: s.o.Balancer.Picker(app), fd: fd, way: newWay(now),
		origin: origin{client: client}}
	c.scope = l.scope()
	s.stats.accepted.Add(1)
	// The app's gate limits its connections in total (pass) and per client address (admit). Both refuse c when over the limit.
	if g := s.gates.of(app); !c.pass(g) || !c.admit(g.set.Load()) {
		return
	}
	// Before picking a target, report to the balancer the connections that workers accepted directly through SO_REUSEPORT.
	if l.group != nil {
		l.group.credit(c.picker)
	}
	s.place(c)
}

// beginTask makes Close wait until the caller calls s.wg.Done. It returns false if the server is closed.
func (s *Server) beginTask() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.closed {
		s.wg.Add(1)
	}
	return !s.closed
}
