package tcp

import (
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"sync"

	"golang.org/x/sys/unix"
)

// ListenerSet holds the listening sockets of all apps on this server.
type ListenerSet struct {
	server  *Server
	opening sync.Mutex // held while a listener is opened

	mu        sync.Mutex // guards all below
	listeners map[listenerID]*listener
	closed    bool
}

type listenerID struct{ app, key string }

// Listen opens a listener for an app and returns the bound address. addr is "host:port", or ":port" for all addresses; network is "tcp", or
// "tcp6" for IPv6 only. key identifies the listener to the app's workers and on every node. A second call with the same app and key returns
// the first call's address. Errors wrap system errors such as syscall.EADDRINUSE.
func (ls *ListenerSet) Listen(app, key, network, addr string) (netip.AddrPort, error) {
	// Opening may resolve a host name, so it must not hold mu, which the data path needs.
	ls.opening.Lock()
	defer ls.opening.Unlock()
	if l := ls.findListener(app, key); l != nil {
		return l.bound, nil
	}
	l, err := ls.inheritOrOpen(listenerID{app, key}, network, addr)
	if err != nil {
		return netip.AddrPort{}, fmt.Errorf("listen on %s for %s: %w", addr, app, err)
	}
	return l.startAccepting()
}

// startAccepting starts and registers a new listener. Its descriptor (l.number) goes to Keep, which holds sockets open across restarts.
func (l *listener) startAccepting() (netip.AddrPort, error) {
	s, app, key := l.s, l.app, l.key
	l.moveToLoop()
	if !s.start(l.accept) {
		l.file.Close()
		if l.loop != nil {
			unix.Close(l.fd)
		}
		return netip.AddrPort{}, ErrClosed
	}
	if s.o.Keep != nil {
		s.o.Keep.Hold(app, key, l.number())
	}
	s.Listeners.mu.Lock()
	defer s.Listeners.mu.Unlock()
	s.Listeners.listeners[listenerID{app, key}] = l
	if s.Listeners.closed {
		l.stop()
	}
	return l.bound, nil
}

// inheritOrOpen takes over the listener's socket from a previous run of the node, or opens a new one.
func (ls *ListenerSet) inheritOrOpen(id listenerID, network, addr string) (*listener, error) {
	if ls.server.o.Keep != nil {
		if fd, ok := ls.server.o.Keep.Take(id.app, id.key); ok {
			l, err := inheritListener(ls.server, id, fd)
			if err == nil {
				return l, nil
			}
			ls.server.log.Warn("a listening socket of a former run cannot be used", "app", id.app, "addr", addr, "err", err)
		}
	}
	l, err := openListener(ls.server, id, network, addr, false)
	if errors.Is(err, unix.EADDRINUSE) && ls.sharePort(id.app, addr) {
		return openListener(ls.server, id, network, addr, true)
	}
	return l, err
}

// Unlisten closes an app's listener, or all its listeners if key is "". Clients in the backlog are still served. It waits up to
// releaseLimit for the port to become free.
func (ls *ListenerSet) Unlisten(app, key string) {
	var stopped []*listener
	ls.mu.Lock()
	for id, l := range ls.listeners {
		if id.app == app && (key == "" || id.key == key) {
			ls.stopListener(id, l)
			stopped = append(stopped, l)
		}
	}
	ls.mu.Unlock()
	awaitClosed(stopped...)
}

// stopListener stops a listener permanently. The caller holds ls.mu.
func (ls *ListenerSet) stopListener(id listenerID, l *listener) {
	ls.removeListener(id)
	l.stop()
}

func (ls *ListenerSet) removeListener(id listenerID) {
	if ls.server.o.Keep != nil {
		ls.server.o.Keep.Drop(id.app, id.key) // before draining the backlog, or later clients would never be served
	}
	delete(ls.listeners, id)
}

// HandOver stops accepting for the matching apps and leaves their sockets and backlogs to the process that replaces this one in an upgrade.
// Server.LetGo later does so for all the rest. The listeners that HTTP sites share have the app "".
func (ls *ListenerSet) HandOver(match func(app string) bool) {
	ls.mu.Lock()
	all := maps.Clone(ls.listeners)
	maps.DeleteFunc(all, func(id listenerID, _ *listener) bool { return !match(id.app) })
	maps.DeleteFunc(ls.listeners, func(id listenerID, _ *listener) bool { return match(id.app) })
	ls.mu.Unlock()
	for _, l := range all {
		l.passed.Store(true)
		l.leave()
	}
	for _, l := range all {
		<-l.done
	}
}

// StopAccepting closes all listeners, and waits up to releaseLimit until they refuse new clients. Connections stay open. Workers must stop
// accepting first.
func (ls *ListenerSet) StopAccepting() { ls.StopAcceptingFor(func(string) bool { return true }) }

// StopAcceptingFor is like StopAccepting, but only for the matching apps. Site listeners have the app "".
func (ls *ListenerSet) StopAcceptingFor(match func(app string) bool) {
	awaitClosed(ls.fadeListeners(match)...)
}

// fadeListeners begins to close the listeners of the matching apps, and returns those that take new clients until they are closed.
func (ls *ListenerSet) fadeListeners(match func(app string) bool) (open []*listener) {
	ls.mu.Lock()
	all := maps.Clone(ls.listeners)
	maps.DeleteFunc(all, func(id listenerID, _ *listener) bool { return !match(id.app) })
	for id := range all {
		ls.removeListener(id)
	}
	ls.mu.Unlock()
	for _, l := range all {
		isRefusing := l.fade() // lets pending TCP handshakes finish; takes a lock that must not be acquired under ls.mu
		if !isRefusing {
			open = append(open, l)
		}
	}
	return open
}

func (ls *ListenerSet) findListener(app, key string) *listener {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	return ls.listeners[listenerID{app, key}]
}

// listenersOf returns an app's listeners, or all listeners if app is "".
func (ls *ListenerSet) listenersOf(app string) []*listener {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	var out []*listener
	for id, l := range ls.listeners {
		if app == "" || id.app == app {
			out = append(out, l)
		}
	}
	return out
}

// close stops all listeners, including one that is still being opened.
func (ls *ListenerSet) close() {
	ls.mu.Lock()
	ls.closed = true
	ls.mu.Unlock()
	ls.fadeListeners(func(string) bool { return true }) // no wait: a listener may hold a client that only the rest of Close ends
}
