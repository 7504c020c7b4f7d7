package dataplane

import (
	"errors"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"syscall"
	"time"

	"meshnode/balancer/proxy"
	"meshnode/store/spec"
)

// vacantFor is how long no worker of an app that serves has listened on an address until it is given back. A server may open its ports one after the
// other, or close one for a moment.
const vacantFor = 10 * time.Second

// giveBack closes the client addresses that workers asked for once and do not listen on any more. Other servers open what is in the configuration,
// so there it is taken away first.
func (p *Plane) giveBack(c *spec.Cluster, now time.Time) {
	for _, l := range p.Proxy.Listeners.List() {
		k := listenKey{l.App, l.Key}
		app, ok := c.Apps.Lookup(l.App)
		if !ok || !p.routes.vacant(k) || p.Supervisor.Coming(l.App) {
			p.routes.occupied(k)
			continue
		}
		moved := p.routes.moved(l.App, l.Key, int(l.Addr.Port()))
		if since := p.routes.vacantSince(k, now); now.Sub(since) < vacantFor && !moved {
			continue
		}
		wanted := func(addr string) bool {
			key, _, _, ok := keyOf(addr)
			return ok && key == l.Key
		}
		i := slices.IndexFunc(app.Learned, wanted)
		switch {
		case slices.ContainsFunc(slices.Concat(app.Listen, stableListen(c, app)), wanted):
		case i >= 0:
			p.routes.occupied(k) // the next look is that much later
			p.learner.note(learnt{app: l.App, addr: app.Learned[i], gone: true})
			if moved { // who could reach the old address may not be meant to reach the new one
				p.Proxy.Listeners.Unlisten(l.App, l.Key)
			}
		default:
			p.log.Info("an address that the app does not listen on any more is closed", "app", l.App, "addr", l.Addr)
			p.routes.occupied(k)
			p.Proxy.Listeners.Unlisten(l.App, l.Key)
		}
	}
}

// vacant reports whether an app has ready workers here that tell what they listen on, and none of them listens on a key.
func (r *routes) vacant(k listenKey) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.held[k]) > 0 {
		return false
	}
	for _, tells := range r.ready[k.app] {
		if tells {
			return true
		}
	}
	return false
}

// vacantSince is since when a key has been vacant.
func (r *routes) vacantSince(k listenKey, now time.Time) time.Time {
	r.mu.Lock()
	defer r.mu.Unlock()
	if _, ok := r.empty[k]; !ok {
		r.empty[k] = now
	}
	return r.empty[k]
}

func (r *routes) occupied(k listenKey) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.empty, k)
}

// moved reports whether an app listens on a port at another address than that of a key, and not there.
func (r *routes) moved(app, key string, port int) bool {
	return !r.listened(listenKey{app, key}) && slices.ContainsFunc(r.at(port), func(l proxy.Listener) bool {
		return l.App == app && l.Key != key && r.listened(listenKey{l.App, l.Key})
	})
}

// taken reports whether a worker of another app listens on a port here.
func (r *routes) taken(app string, port int) bool {
	return slices.ContainsFunc(r.at(port), func(l proxy.Listener) bool {
		r.mu.Lock()
		defer r.mu.Unlock()
		return l.App != app && len(r.held[listenKey{l.App, l.Key}]) > 0
	})
}

// at are the listeners on a port.
func (r *routes) at(port int) []proxy.Listener {
	return slices.DeleteFunc(r.Proxy.Listeners.List(), func(l proxy.Listener) bool { return int(l.Addr.Port()) != port })
}

// owner is an app that has a listener on a port, "" where it is that of all sites.
func (r *routes) owner(port int) (app string, ok bool) {
	for _, l := range r.at(port) {
		return l.App, true
	}
	return "", false
}

// clear closes what other apps have open on a port without listening on it any more, for an app that wants it; false means that there is nothing.
func (r *routes) clear(app string, port int) bool {
	cleared := false
	apps := r.cluster.State().Apps
	for _, l := range r.at(port) {
		given := slices.ContainsFunc(apps.Named(l.App).Listen, func(addr string) bool {
			_, p, err := net.SplitHostPort(addr)
			return err == nil && p == strconv.Itoa(port)
		})
		if k := (listenKey{l.App, l.Key}); l.App == app || given || !r.vacant(k) {
			continue
		}
		r.log.Info("a port goes to another app", "app", app, "addr", l.Addr, "reason", l.App+" does not listen there any more")
		r.Proxy.Listeners.Release(l.App, l.Key)
		cleared = true
		for _, addr := range apps.Named(l.App).Learned {
			if key, _, _, ok := keyOf(addr); ok && key == l.Key {
				r.learner.note(learnt{app: l.App, addr: addr, gone: true})
			}
		}
	}
	return cleared
}

// openFor opens a listener for a worker that asks for it. One at a time: while a port goes from one app to another, nobody has it.
func (r *routes) openFor(k listenKey, host string, port int, only6 bool) (netip.AddrPort, error) {
	r.opening.Lock()
	defer r.opening.Unlock()
	bound, err := r.open(k, host, port, only6)
	if errors.Is(err, syscall.EADDRINUSE) && r.clear(k.app, port) {
		bound, err = r.open(k, host, port, only6)
	}
	if err == nil && loopback(host) {
		r.Proxy.Listeners.Home(k.app, k.key)
	}
	return bound, err
}

// loopback reports whether an app that listens on host means its own server alone.
func loopback(host string) bool {
	a, err := netip.ParseAddr(host)
	return err == nil && a.IsLoopback() || host == "localhost"
}

// listened reports whether a worker here listens on a key.
func (r *routes) listened(k listenKey) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.held[k]) > 0
}
