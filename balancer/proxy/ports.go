package proxy

import (
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"time"
)

// Listener describes an open listener.
type Listener struct {
	App, Key string
	Addr     netip.AddrPort
}

// List lists what is open.
func (ls *ListenerSet) List() []Listener {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	out := make([]Listener, 0, len(ls.listeners))
	for id, l := range ls.listeners {
		out = append(out, Listener{App: id.app, Key: id.key, Addr: l.bound})
	}
	return out
}

// makeWay lets the app listen on another address of a port that it has already, as after a change of its address; false means that it has
// not.
func (ls *ListenerSet) makeWay(app, addr string) bool {
	_, port, _ := net.SplitHostPort(addr)
	found := false
	for _, l := range ls.listenersOf(app) {
		if strconv.Itoa(int(l.bound.Port())) == port {
			found = share(l.raw) == nil || found
		}
	}
	return found
}

// Move is Listen for a listener that is open on another host of the same port. The new socket shares the port with the old
// ones, because workers close theirs a moment later. The old listener is closed in any case.
func (ls *ListenerSet) Move(app, key, network, addr string) (netip.AddrPort, error) {
	ls.opening.Lock()
	defer ls.opening.Unlock()
	shared := ls.makeWay(app, addr)
	ls.Unlisten(app, key)
	l, err := openListener(ls.server, listenerID{app, key}, network, addr, shared)
	if err != nil {
		return netip.AddrPort{}, fmt.Errorf("listen on %s for %s: %w", addr, app, err)
	}
	return l.begin()
}

// Home has the connections of a listener served by the app's workers here, as long as there are any: the app opened it for this server alone.
func (ls *ListenerSet) Home(app, key string) {
	if l := ls.listener(app, key); l != nil {
		l.home.Store(true)
	}
}

// Release closes an app's listener at once, for another app that wants its port. Nobody serves what waits in its backlog.
func (ls *ListenerSet) Release(app, key string) {
	id := listenerID{app, key}
	ls.mu.Lock()
	l := ls.listeners[id]
	if l != nil {
		ls.forgetListener(id)
	}
	ls.mu.Unlock()
	if l == nil {
		return
	}
	l.leave()
	awaitClosed(l)
}

// awaitClosed waits until stopped listeners have closed their sockets. One whose client waits for a free relay takes longer than that.
func awaitClosed(stopped ...*listener) {
	limit := time.After(releaseLimit)
	for _, l := range stopped {
		select {
		case <-l.done:
		case <-limit:
			return
		}
	}
}
