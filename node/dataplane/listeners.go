package dataplane

import (
	"context"
	"net"
	"slices"
	"strconv"
	"time"

	"meshnode/node/api"
	"meshnode/node/supervisor"
	"meshnode/store/spec"
	"meshnode/store/tick"
)

const listenRetryInterval = 2 * time.Second

// parseListenAddr splits addr and derives its listener key as Node.js workers send it: host:port:family, with "null" for any host.
func parseListenAddr(addr string) (key, host string, port int, ok bool) {
	host, portText, err := net.SplitHostPort(addr)
	port, perr := strconv.Atoi(portText)
	if err != nil || perr != nil {
		return "", "", 0, false
	}
	name, family := host, "4"
	if host == "" {
		name = "null"
	} else if ip := net.ParseIP(host); ip != nil && ip.To4() == nil {
		family = "6"
	}
	return name + ":" + portText + ":" + family, host, port, true
}

// syncListeners opens the configured and learned (worker-requested) addresses of running apps, and closes the listeners of other apps. No
// local worker has to be ready: a connection waits, or goes to a peer.
//
// It applies and returns the current configuration, since a stale one could close an address that a recreated app has just opened. previous
// is the last result, or nil. If only rollouts have changed since then, unaffected apps are skipped.
func (p *Plane) syncListeners(previous *spec.Cluster) *spec.Cluster {
	c := p.cluster.State()
	var scope api.Scope
	if len(p.routes.faults()) == 0 { // otherwise another app may be waiting for a port that the rollout frees
		scope.Apps, scope.Limited = c.OnlyRollouts(previous)
	}
	for _, l := range p.Proxy.Listeners.List() {
		if !scope.Has(l.App) {
			continue
		}
		if app, ok := c.Apps.Lookup(l.App); l.App != "" && (!ok || app.Stopped) {
			p.routes.close(l.App)
		} else if ok && ModeOf(app) != supervisor.ModeCluster && !wantsListener(c, app, l.Key) &&
			!p.routes.hasListeningWorker(listenKey{l.App, l.Key}) {
			p.Proxy.Listeners.Release(l.App, l.Key) // the address changed; for Node.js cluster mode, see releaseVacant
		}
	}
	for _, name := range p.routes.shared.apps() {
		if app, ok := c.Apps.Lookup(name); !ok || app.Stopped {
			p.routes.close(name)
		}
	}
	p.routes.pruneFaults(c)
	if p.cluster.Draining.Load() {
		return c
	}
	for _, app := range scope.Select(c) {
		if app.Stopped {
			continue
		}
		addrs := slices.Concat(app.Listen, app.Learned, stableAddrs(c, app))
		p.syncDatagrams(app, addrs)
		for _, addr := range addrs {
			key, host, port, ok := parseListenAddr(addr)
			// Skip ports served by the shared HTTP(S) listeners, and unconfigured addresses that the app has lost or left.
			if !ok || servesOnSitePort(c, app.Name, port) || !slices.Contains(app.Listen, addr) &&
				(p.routes.isUsedByOtherApp(app.Name, port) || p.routes.hasMoved(app.Name, key, port)) {
				continue
			}
			if held, unsure := p.isHeldByProgram(app, addr); held {
				p.awaitsProgram = p.awaitsProgram || unsure
				p.routes.dropListener(listenKey{app.Name, key}) // an external program behind the app, such as a database, owns addr
				continue
			}
			if _, err := p.routes.open(listenKey{app.Name, key}, host, port, false); err != nil {
				p.log.Debug("client address cannot be opened", "app", app.Name, "addr", addr, "err", err)
			}
			if !slices.Contains(app.Listen, addr) && isLoopbackHost(host) {
				p.Proxy.Listeners.PreferLocal(app.Name, key)
			}
		}
	}
	sitePorts{p.routes}.reopenAppListeners(c)
	return c
}

func (p *Plane) tcpAddrs(app string) []string {
	a := p.cluster.State().Apps.Get(app)
	return spec.Streams(slices.Concat(a.Listen, a.Learned))
}

// stableAddrs returns the addresses of the stable release, which other nodes still serve and a rollout may revert to.
func stableAddrs(c *spec.Cluster, app spec.App) []string {
	stable, _ := c.Past(app.Name, app.Rollout.Stable)
	if len(stable.App.Listen) == 0 || ModeOf(stable.App) == supervisor.ModeCluster {
		return stable.App.Listen
	}
	// Omit ports that move to another host: a port cannot be bound to both the wildcard and a specific address.
	return slices.DeleteFunc(slices.Clone(stable.App.Listen), func(old string) bool {
		_, _, port, ok := parseListenAddr(old)
		return ok && slices.ContainsFunc(app.Listen, func(addr string) bool {
			_, _, newPort, _ := parseListenAddr(addr)
			return newPort == port
		})
	})
}

// inheritedSocketTimeout is how long unused sockets and UDP sessions from the previous process stay open. The configuration is restored
// gradually, so an app may appear late, and the connections in its backlog must not be lost.
const inheritedSocketTimeout = 30 * time.Second

func (p *Plane) maintainListeners(ctx context.Context) {
	retry := time.NewTimer(listenRetryInterval)
	defer retry.Stop()
	expiry := time.NewTimer(inheritedSocketTimeout)
	defer expiry.Stop()
	changes := p.cluster.Store.Watch(ctx)
	var synced *spec.Cluster
	for {
		select {
		case _, ok := <-changes:
			if !ok {
				return
			}
			synced = p.syncListeners(synced)
		case <-expiry.C:
			if p.cluster.State().ID == "" {
				expiry.Reset(inheritedSocketTimeout) // no configuration yet
				continue
			}
			// Close the inherited sockets and UDP sessions that no app has taken over.
			for _, k := range p.kept {
				k.dropLeft()
			}
			p.Datagrams.Forgo()
		case <-retry.C:
			retry.Reset(tick.Until(listenRetryInterval))
			if len(p.routes.faults()) > 0 || p.awaitsProgram {
				p.awaitsProgram = false
				synced = p.syncListeners(nil)
			}
			p.requests.retryFailedPorts()
			p.releaseVacant(p.cluster.State(), time.Now())
		}
	}
}
