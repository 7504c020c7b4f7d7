package dataplane

import (
	"cmp"
	"net"
	"net/netip"
	"strconv"
	"sync"
)

// ownPorts applies the own_port setting, which can confine an app's own listeners to the loopback interface.
type ownPorts struct{ *routes }

// listenerLocks serializes opening and moving listeners.
type listenerLocks struct {
	sync.Mutex // held throughout a worker's listen call

	moveMu   sync.Mutex         // guards confined, and keeps a caller with an older configuration from moving a listener back
	confined map[listenKey]bool // listeners that are on the loopback because of own_port
}

// openOrMove opens a listener, or rebinds it if own_port has changed.
func (r ownPorts) openOrMove(k listenKey, host string, port int, ipv6Only bool) (netip.AddrPort, error) {
	locks := &r.opening
	locks.moveMu.Lock()
	defer locks.moveMu.Unlock()
	network, requested := "tcp", cmp.Or(host, r.opts.Settings.AppBind)
	host = r.cluster.State().Apps.Get(k.app).Web.BindHost(requested, "")
	confined, wasConfined := host != requested, locks.confined[k]
	if ipv6Only {
		if network = "tcp6"; confined {
			host = "::1"
		}
	}
	if delete(locks.confined, k); confined {
		locks.confined[k] = true
	}
	addr := net.JoinHostPort(host, strconv.Itoa(port))
	bound, err := r.Proxy.Listeners.Listen(k.app, k.key, network, addr)
	// Listen returns an existing listener as it is. Rebind it only if own_port puts it on the loopback or takes it off.
	if isLoopback := bound.Addr().IsLoopback(); err != nil || confined == isLoopback || !confined && !wasConfined {
		return bound, err
	}
	r.stopDirectAccepts(k)
	return r.Proxy.Listeners.Move(k.app, k.key, network, addr)
}

func (r ownPorts) forgetApp(app string) {
	r.opening.moveMu.Lock()
	defer r.opening.moveMu.Unlock()
	for k := range r.opening.confined {
		if k.app == app {
			delete(r.opening.confined, k)
		}
	}
}

// stopDirectAccepts asks the workers that listen on k (IDs in r.held, looked up in r.takes) to close their own listening sockets.
func (r ownPorts) stopDirectAccepts(k listenKey) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for id := range r.held[k] {
		if w := r.takes[id]; w.Channel != nil {
			_ = w.Channel.Shut() // a dead worker accepts nothing anyway
		}
	}
}
