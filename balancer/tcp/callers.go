package tcp

import (
	"errors"
	"net/netip"

	"meshnode/balancer/relay/nonblock"
)

// CallerRouter lets several apps use one port for connections from this server.
type CallerRouter interface {
	// IsShared reports whether local callers of an app's socket may belong to another app. It does not block.
	IsShared(app string, port uint16) bool
	// RouteCaller returns the listener that serves a connection from this server, or an empty app to refuse it. It may block briefly.
	RouteCaller(app, key string, caller, local netip.AddrPort) (toApp, toKey string)
}

// maxWaitingAside limits the connections of a shared socket that wait for a worker while it accepts others. Beyond that it pauses.
const maxWaitingAside = 1024

var errUnknownCaller = errors.New("the caller has gone, or this port is closed to it")

func (l *listener) isShared() bool {
	return l.s.o.Callers != nil && l.s.o.Callers.IsShared(l.app, l.bound.Port())
}

func (l *listener) needsRouting(fd int, client netip.AddrPort) bool {
	if !l.isShared() {
		return false
	}
	// A caller may choose any address of the server as its source.
	return client.Addr().IsLoopback() || l.bound.Addr().IsLoopback() || client.Addr().Unmap() == nonblock.LocalAddr(fd).Addr().Unmap()
}

// routeCaller returns the listener that serves a connection, or nil after refusing it.
func (l *listener) routeCaller(fd int, client netip.AddrPort) *listener {
	if !l.needsRouting(fd, client) {
		return l
	}
	unmap := func(a netip.AddrPort) netip.AddrPort { return netip.AddrPortFrom(a.Addr().Unmap(), a.Port()) }
	app, key := l.s.o.Callers.RouteCaller(l.app, l.key, unmap(client), unmap(nonblock.LocalAddr(fd)))
	if app == "" {
		(&conn{s: l.s, app: l.app, fd: fd}).refuse(errUnknownCaller)
		return nil
	}
	return l.s.findOrImitateListener(app, key, true)
}

// findOrImitateListener returns a listener that can admit connections, even if the app has no socket for the key.
func (s *Server) findOrImitateListener(app, key string, prefersLocal bool) *listener {
	l := s.Listeners.findListener(app, key)
	if l == nil {
		l = &listener{s: s, app: app, key: key}
		l.home.Store(prefersLocal)
	}
	return l
}

// waitAside lets a shared socket go on accepting while a connection waits, so that an app without workers holds up no other.
func (l *listener) waitAside(p placement) bool {
	if !l.isShared() || l.waitingAside.Load() >= maxWaitingAside {
		return false
	}
	l.waitingAside.Add(1)
	l.placing.Go(func() {
		l.awaitPlacement(p)
		l.waitingAside.Add(-1)
	})
	return true
}
