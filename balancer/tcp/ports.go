package tcp

import (
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"time"
)

// Listener describes an open listener.
type Listener struct {
	App, Key string // Key distinguishes the listeners of an app
	Addr     netip.AddrPort
}

// List returns the open listeners.
func (ls *ListenerSet) List() []Listener {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	out := make([]Listener, 0, len(ls.listeners))
	for id, l := range ls.listeners {
		out = append(out, Listener{App: id.app, Key: id.key, Addr: l.bound})
	}
	return out
}

// sharePort sets SO_REUSEPORT on the app's listeners on addr's port, so that the app can bind another address with that port, as after an
// address change. It reports whether there was such a listener.
func (ls *ListenerSet) sharePort(app, addr string) bool {
	_, port, _ := net.SplitHostPort(addr)
	found := false
	for _, l := range ls.listenersOf(app) {
		if strconv.Itoa(int(l.bound.Port())) == port {
			found = share(l.raw) == nil || found
		}
	}
	return found
}

// Move reopens a listener on a different host address with the same port. The new socket shares the port with the old sockets, because
// workers close theirs slightly later. The old listener is closed even on error.
func (ls *ListenerSet) Move(app, key, network, addr string) (netip.AddrPort, error) {
	ls.opening.Lock()
	defer ls.opening.Unlock()
	shared := ls.sharePort(app, addr)
	ls.Unlisten(app, key)
	l, err := openListener(ls.server, listenerID{app, key}, network, addr, shared)
	if err != nil {
		return netip.AddrPort{}, fmt.Errorf("listen on %s for %s: %w", addr, app, err)
	}
	return l.startAccepting()
}

// PreferLocal flags (l.home) a listener that the app opened for this server only. Local workers, if any, serve its connections.
func (ls *ListenerSet) PreferLocal(app, key string) {
	if l := ls.findListener(app, key); l != nil {
		l.home.Store(true)
	}
}

// awaitClosed waits for the sockets to close, but only up to releaseLimit: a listener stays open while its last client waits to be relayed.
func awaitClosed(stopped ...*listener) {
	timeout := time.After(releaseLimit)
	for _, l := range stopped {
		select {
		case <-l.done:
		case <-timeout:
			return
		}
	}
}
