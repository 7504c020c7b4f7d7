package tcp

import (
	"errors"
	"os"
	"time"

	"meshnode/balancer/reuseport"
)

// Accepts is what a worker says of the listening sockets of its own.
type Accepts struct {
	Taken map[string]uint64 // Taken is how many connections it ever accepted, by listener key (count).
	Held  bool              // Held: the app has set a limit of its own, so that the worker may have to refuse.
}

// Share opens a listening socket for a worker, beside the one that the node accepts from; it is the caller's. From the worker's first report
// (Heard) on, the kernel gives it the connections that would be served here anyway, without the node's doing. It returns nil where the
// worker is to be given its connections one by one.
func (ls *ListenerSet) Share(app, key, worker string) *os.File {
	l := ls.findListener(app, key)
	if l == nil || !ls.server.direct.Load() {
		return nil
	}
	f, err := l.group.Open(worker)
	if err != nil {
		ls.server.notShared(app, worker, err)
		return nil
	}
	return f
}

// notShared says why a worker does not accept by itself, once where it is the same for all.
func (s *Server) notShared(app, worker string, err error) {
	switch {
	case !errors.Is(err, reuseport.ErrKernel):
		s.limitedLog.warn(s.log, "a worker is given its connections one by one", "app", app, "worker", worker, "err", err)
	case s.direct.CompareAndSwap(true, false):
		s.log.Info("workers are given their connections one by one", "reason", err)
	}
}

// Rejoin goes on with the listening socket that a worker has from a former run of the node. False means that the worker has one, and must not
// accept from it any more.
func (s *Server) Rejoin(app, key, worker string) bool {
	l := s.Listeners.findListener(app, key)
	if l == nil {
		return true
	}
	if !s.direct.Load() {
		return !l.group.DiscardStored(worker)
	}
	had, err := l.group.Rejoin(worker)
	if err != nil {
		l.group.Drop(worker)
		s.notShared(app, worker, err)
	}
	return !had || err == nil
}

// Unshare says that a worker has closed its listening socket: what waits in it comes to the node.
func (ls *ListenerSet) Unshare(app, key, worker string) {
	if l := ls.findListener(app, key); l != nil {
		l.group.Remove(worker)
	}
}

// UnshareAll is Unshare for all sockets of a worker.
func (ls *ListenerSet) UnshareAll(app, worker string) {
	for _, l := range ls.listenersOf(app) {
		l.group.Remove(worker)
	}
}

// Shares reports whether a worker has a listening socket of its own.
func (ls *ListenerSet) Shares(app, worker string) bool {
	for _, l := range ls.listenersOf(app) {
		if l.group.Has(worker) {
			return true
		}
	}
	return false
}

// Heard takes in a worker's report. What is open on it is told to the balancer before.
func (ls *ListenerSet) Heard(app, worker string, a Accepts) {
	now := time.Now()
	for _, l := range ls.listenersOf(app) {
		if n, ok := a.Taken[l.key]; ok {
			l.group.hear(worker, n, a.Held, now)
			if p := ls.server.o.Balancer.Lookup(app); p != nil {
				l.group.credit(p)
			}
		}
	}
	ls.Steer(app)
}

// Steer has the kernel follow the balancer: the app's workers accept by themselves as many connections as would be served here anyway; the
// node accepts those beyond, and places each; all of them where the app's gate has to see each. From its return on, a worker that is not ready is given nothing.
func (ls *ListenerSet) Steer(app string) {
	p := ls.server.o.Balancer.Lookup(app)
	if p == nil {
		return
	}
	all, set := p.Room(time.Now()), ls.server.gates.of(app).set.Load()
	for _, l := range ls.listenersOf(app) {
		room := all
		switch {
		case set.guards(l.key) || l.isHTTP() || l.isShared():
			room = 0
		case l.home.Load():
			room = p.RoomAtHome(time.Now())
		}
		if err := l.group.steer(room, p.Ready, p.Open); err != nil {
			ls.server.limitedLog.warn(ls.server.log, "the kernel's choice of workers is out of date", "app", app, "err", err)
		}
	}
}

// dropSockets closes what the node has of a dead worker's sockets.
func (ls *ListenerSet) dropSockets(worker string) {
	for _, l := range ls.listenersOf("") {
		l.group.Remove(worker)
	}
}
