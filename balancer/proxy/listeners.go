package proxy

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
	server  *Server    // serves their clients
	opening sync.Mutex // held while a listener is opened

	mu        sync.Mutex // guards all below
	listeners map[listenerID]*listener
	closed    bool
}

type listenerID struct{ app, key string }

// Listen opens addr ("host:port", or ":port" for every address; network "tcp", or "tcp6" for IPv6 alone) for an app, and returns the address
// that was bound. key names the listener to the app's workers and on every node. A second call with the same app and key returns the first call's address.
// Errors: syscall.EADDRINUSE and the like, wrapped.
func (ls *ListenerSet) Listen(app, key, network, addr string) (netip.AddrPort, error) {
	// One at a time, without the lock of the data path: a name may have to be resolved.
	ls.opening.Lock()
	defer ls.opening.Unlock()
	if l := ls.listener(app, key); l != nil {
		return l.bound, nil
	}
	l, err := ls.open(listenerID{app, key}, network, addr)
	if err != nil {
		return netip.AddrPort{}, fmt.Errorf("listen on %s for %s: %w", addr, app, err)
	}
	return l.begin()
}

// begin has a new listener accept, and adds it to those of its server.
func (l *listener) begin() (netip.AddrPort, error) {
	s, app, key := l.s, l.app, l.key
	l.toLoop()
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

// open takes over the listener's socket from a former run of the node, or opens a new one.
func (ls *ListenerSet) open(id listenerID, network, addr string) (*listener, error) {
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
	if errors.Is(err, unix.EADDRINUSE) && ls.makeWay(id.app, addr) {
		return openListener(ls.server, id, network, addr, true)
	}
	return l, err
}

// Unlisten closes an app's listener; "" closes all of the app's. The clients in its backlog are still served.
// It waits until the port is free, but no longer than releaseLimit.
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

// stopListener ends a listener for good. The lock is held.
func (ls *ListenerSet) stopListener(id listenerID, l *listener) {
	ls.forgetListener(id)
	l.stop()
}

func (ls *ListenerSet) forgetListener(id listenerID) {
	if ls.server.o.Keep != nil {
		ls.server.o.Keep.Drop(id.app, id.key) // before its backlog is served: what came in after that would never be
	}
	delete(ls.listeners, id)
}

// LetGoOf leaves the listeners of the apps that match to a successor, ahead of LetGo. Those of the sites belong to the app "".
func (ls *ListenerSet) LetGoOf(match func(app string) bool) {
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

// StopAccepting closes all listeners, within fadeTime; open connections go on. It does not block. Workers must accept nothing by themselves any more.
func (ls *ListenerSet) StopAccepting() { ls.StopAcceptingFor(func(string) bool { return true }) }

// StopAcceptingFor is StopAccepting for the listeners of the apps that match. Those of the sites belong to the app "".
func (ls *ListenerSet) StopAcceptingFor(match func(app string) bool) {
	ls.mu.Lock()
	all := maps.Clone(ls.listeners)
	maps.DeleteFunc(all, func(id listenerID, _ *listener) bool { return !match(id.app) })
	for id := range all {
		ls.forgetListener(id)
	}
	ls.mu.Unlock()
	for _, l := range all {
		l.fade() // it takes the group's lock, which comes before the server's
	}
}

func (ls *ListenerSet) listener(app, key string) *listener {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	return ls.listeners[listenerID{app, key}]
}

// listenersOf lists an app's listeners; of all apps with "".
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

// close stops all listeners, also one that is being opened.
func (ls *ListenerSet) close() {
	ls.mu.Lock()
	ls.closed = true
	ls.mu.Unlock()
	ls.StopAccepting()
}
