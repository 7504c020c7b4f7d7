package dataplane

import (
	"cmp"
	"net"
	"net/netip"
	"strconv"
	"sync"
)

// ownPorts keeps the listeners of apps on the hosts that own_port asks for.
type ownPorts struct{ *routes }

// opener orders the opening of listeners.
type opener struct {
	sync.Mutex // see openFor

	moving   sync.Mutex         // guards confined, and keeps a caller with an older configuration from moving a listener back
	confined map[listenKey]bool // listeners that are on the loopback because of own_port
}

// listen opens a listener, or moves it if own_port has changed since it was opened.
func (r ownPorts) listen(k listenKey, host string, port int, only6 bool) (netip.AddrPort, error) {
	o := &r.opening
	o.moving.Lock()
	defer o.moving.Unlock()
	network, asked := "tcp", cmp.Or(host, r.o.Settings.AppBind)
	host = r.cluster.State().Apps.Named(k.app).Web.BindHost(asked, "")
	confined, wasConfined := host != asked, o.confined[k]
	if only6 {
		if network = "tcp6"; confined {
			host = "::1"
		}
	}
	if delete(o.confined, k); confined {
		o.confined[k] = true
	}
	addr := net.JoinHostPort(host, strconv.Itoa(port))
	bound, err := r.Proxy.Listeners.Listen(k.app, k.key, network, addr)
	if local := bound.Addr().IsLoopback(); err != nil || confined == local || !confined && !wasConfined {
		return bound, err
	}
	r.stopDirectAccepts(k)
	return r.Proxy.Listeners.Move(k.app, k.key, network, addr)
}

// forget drops what is known of an app's listeners.
func (r ownPorts) forget(app string) {
	r.opening.moving.Lock()
	defer r.opening.moving.Unlock()
	for k := range r.opening.confined {
		if k.app == app {
			delete(r.opening.confined, k)
		}
	}
}

// stopDirectAccepts has the workers close their own sockets of a listener.
func (r ownPorts) stopDirectAccepts(k listenKey) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for id := range r.held[k] {
		if w := r.takes[id]; w.Channel != nil {
			_ = w.Channel.Shut() // one that is gone accepts nothing
		}
	}
}
