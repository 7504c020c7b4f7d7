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

// vacantTimeout is how long an unused listener stays open: an app may open its ports one by one, or close one briefly.
const vacantTimeout = 10 * time.Second

// releaseVacant closes the learned (worker-requested) addresses that no worker listens on, unless a worker is starting (Coming). Servers
// open every address in the configuration, so an address is removed from there first.
func (p *Plane) releaseVacant(c *spec.Cluster, now time.Time) {
	for _, l := range p.Proxy.Listeners.List() {
		k := listenKey{l.App, l.Key}
		app, ok := c.Apps.Lookup(l.App)
		if !ok || !p.routes.isVacant(k) || p.Supervisor.Coming(l.App) {
			p.routes.unmarkVacant(k)
			continue
		}
		moved := p.routes.hasMoved(l.App, l.Key, int(l.Addr.Port()))
		if since := p.routes.markVacant(k, now); now.Sub(since) < vacantTimeout && !moved {
			continue
		}
		matchesKey := func(addr string) bool {
			key, _, _, ok := parseListenAddr(addr)
			return ok && key == l.Key
		}
		i := slices.IndexFunc(app.Learned, matchesKey)
		switch {
		case slices.ContainsFunc(slices.Concat(app.Listen, stableAddrs(c, app)), matchesKey):
		case i >= 0:
			p.routes.unmarkVacant(k) // check again after vacantTimeout
			p.learner.enqueueChange(addrChange{app: l.App, addr: app.Learned[i], remove: true})
			if moved { // the old address may expose the app more widely than the new one
				p.Proxy.Listeners.Unlisten(l.App, l.Key)
			}
		default:
			p.log.Info("an address that the app does not listen on any more is closed", "app", l.App, "addr", l.Addr)
			p.routes.unmarkVacant(k)
			p.Proxy.Listeners.Unlisten(l.App, l.Key)
		}
	}
}

// isVacant reports whether no local worker listens on k (r.held), although the app has ready workers that report their listen calls.
func (r *routes) isVacant(k listenKey) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.held[k]) > 0 {
		return false
	}
	for _, reportsListens := range r.ready[k.app] {
		if reportsListens {
			return true
		}
	}
	return false
}

// markVacant records in r.empty when k was first found vacant, and returns that time.
func (r *routes) markVacant(k listenKey, now time.Time) time.Time {
	r.mu.Lock()
	defer r.mu.Unlock()
	if _, ok := r.empty[k]; !ok {
		r.empty[k] = now
	}
	return r.empty[k]
}

func (r *routes) unmarkVacant(k listenKey) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.empty, k)
}

// hasMoved reports whether an app has left key for another address with the same port.
func (r *routes) hasMoved(app, key string, port int) bool {
	return !r.hasListeningWorker(listenKey{app, key}) && slices.ContainsFunc(r.listenersOnPort(port), func(l proxy.Listener) bool {
		return l.App == app && l.Key != key && r.hasListeningWorker(listenKey{l.App, l.Key})
	})
}

func (r *routes) isUsedByOtherApp(app string, port int) bool {
	return slices.ContainsFunc(r.listenersOnPort(port), func(l proxy.Listener) bool {
		r.mu.Lock()
		defer r.mu.Unlock()
		return l.App != app && len(r.held[listenKey{l.App, l.Key}]) > 0
	})
}

func (r *routes) listenersOnPort(port int) []proxy.Listener {
	return slices.DeleteFunc(r.Proxy.Listeners.List(), func(l proxy.Listener) bool { return int(l.Addr.Port()) != port })
}

// findPortOwner returns an app that has a listener on port. The app is "" for the ports that all sites share.
func (r *routes) findPortOwner(port int) (app string, ok bool) {
	for _, l := range r.listenersOnPort(port) {
		return l.App, true
	}
	return "", false
}

// reclaimPort frees a port for app by closing the vacant listeners of other apps. It reports whether it closed any.
func (r *routes) reclaimPort(app string, port int) bool {
	reclaimed := false
	apps := r.cluster.State().Apps
	for _, l := range r.listenersOnPort(port) {
		configured := slices.ContainsFunc(apps.Get(l.App).Listen, func(addr string) bool {
			_, p, err := net.SplitHostPort(addr)
			return err == nil && p == strconv.Itoa(port)
		})
		if k := (listenKey{l.App, l.Key}); l.App == app || configured || !r.isVacant(k) {
			continue
		}
		r.log.Info("a port goes to another app", "app", app, "addr", l.Addr, "reason", l.App+" does not listen there any more")
		r.Proxy.Listeners.Release(l.App, l.Key)
		reclaimed = true
		for _, addr := range apps.Get(l.App).Learned {
			if key, _, _, ok := parseListenAddr(addr); ok && key == l.Key {
				r.learner.enqueueChange(addrChange{app: l.App, addr: addr, remove: true})
			}
		}
	}
	return reclaimed
}

// openForWorker serializes the listen calls of workers, because a port is briefly unowned while it changes apps.
func (r *routes) openForWorker(k listenKey, host string, port int, ipv6Only bool) (netip.AddrPort, error) {
	r.opening.Lock()
	defer r.opening.Unlock()
	bound, err := r.open(k, host, port, ipv6Only)
	if errors.Is(err, syscall.EADDRINUSE) && r.reclaimPort(k.app, port) {
		bound, err = r.open(k, host, port, ipv6Only)
	}
	if err == nil && isLoopbackHost(host) {
		r.Proxy.Listeners.PreferLocal(k.app, k.key)
	}
	return bound, err
}

func isLoopbackHost(host string) bool {
	a, err := netip.ParseAddr(host)
	return err == nil && a.IsLoopback() || host == "localhost"
}

func (r *routes) hasListeningWorker(k listenKey) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.held[k]) > 0
}
