package proxy

import (
	"net/netip"
	"slices"
	"strings"
	"time"
)

// Bring serves a client's connection that came in by a port of all apps as if it had come to the first listener of its app, by key: the same limits, the same queue, the
// same choice among workers and peers. It blocks while no target has room, as long as a client would wait. fd is the server's from now on.
func (s *Server) Bring(app string, fd int, client netip.AddrPort) {
	doors := s.Listeners.listenersOf(app)
	if len(doors) == 0 { // one may be opening
		s.Listeners.opening.Lock()
		doors = s.Listeners.listenersOf(app)
		s.Listeners.opening.Unlock()
	}
	if len(doors) == 0 || !s.enter() {
		reset(fd)
		return
	}
	defer s.wg.Done()
	l := slices.MinFunc(doors, func(a, b *listener) int { return strings.Compare(a.key, b.key) })
	now := time.Now()
	c := &conn{s: s, app: app, key: l.key, picker: s.o.Balancer.Picker(app), fd: fd, way: newWay(now),
		origin: origin{client: client}}
	c.scope = l.scope()
	s.stats.accepted.Add(1)
	if g := s.gates.of(app); !c.pass(g) || !c.admit(g.set.Load()) {
		return
	}
	if l.group != nil {
		l.group.credit(c.picker)
	}
	s.place(c)
}

// enter has Close wait until wg.Done is called; false means that the server is closed.
func (s *Server) enter() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.closed {
		s.wg.Add(1)
	}
	return !s.closed
}
