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

// listenEvery is the time between tries for a listener that could not be opened.
const listenEvery = 2 * time.Second

// keyOf is the key that Node workers use for a client address of the configuration, so that both find the same listener.
func keyOf(addr string) (key, host string, port int, ok bool) {
	host, text, err := net.SplitHostPort(addr)
	port, perr := strconv.Atoi(text)
	if err != nil || perr != nil {
		return "", "", 0, false
	}
	name, family := host, "4"
	if host == "" {
		name = "null"
	} else if ip := net.ParseIP(host); ip != nil && ip.To4() == nil {
		family = "6"
	}
	return name + ":" + text + ":" + family, host, port, true
}

// syncListeners opens the client addresses of every app that runs, given and learned, whether or not a worker is ready here: a connection
// waits for one, or goes to a peer. It closes those of apps that do not run. It goes by the configuration of this moment: by an older one an app that was deleted and
// started again would lose the address that its new workers have just opened.
// It returns that configuration. With the one of its last call it skips the apps that a rollout does not concern.
func (p *Plane) syncListeners(before *spec.Cluster) *spec.Cluster {
	c := p.cluster.State()
	var scope api.Scope
	if len(p.routes.faults()) == 0 { // else another app may wait for a port that the rollout gives up
		scope.Apps, scope.Limited = c.OnlyRollouts(before)
	}
	for _, l := range p.Proxy.Listeners.List() {
		if !scope.Has(l.App) {
			continue
		}
		if app, ok := c.Apps.Lookup(l.App); l.App != "" && (!ok || app.Stopped) {
			p.routes.close(l.App)
		} else if ok && ModeOf(app) != supervisor.ModeCluster && !wants(c, app, l.Key) && !p.routes.listened(listenKey{l.App, l.Key}) {
			p.Proxy.Listeners.Release(l.App, l.Key) // the app's address has changed; giveBack does the same for Node.js workers
		}
	}
	for _, name := range p.routes.shared.apps() {
		if app, ok := c.Apps.Lookup(name); !ok || app.Stopped {
			p.routes.close(name)
		}
	}
	p.routes.excuse(c)
	if p.cluster.Draining.Load() {
		return c
	}
	for _, app := range scope.In(c) {
		if app.Stopped {
			continue
		}
		all := slices.Concat(app.Listen, app.Learned, stableListen(c, app))
		p.syncDatagrams(app, all)
		for _, addr := range all {
			key, host, port, ok := keyOf(addr)
			if !ok || public(c, app.Name, port) || !slices.Contains(app.Listen, addr) && (p.routes.taken(app.Name, port) || p.routes.moved(app.Name, key, port)) {
				continue
			}
			if held, unsure := p.heldByProgram(app, addr); held {
				p.awaitsProgram = p.awaitsProgram || unsure
				p.routes.leaveAlone(listenKey{app.Name, key}) // the program may have moved here
				continue
			}
			if _, err := p.routes.open(listenKey{app.Name, key}, host, port, false); err != nil {
				p.log.Debug("client address cannot be opened", "app", app.Name, "addr", addr, "err", err)
			}
			if !slices.Contains(app.Listen, addr) && loopback(host) {
				p.Proxy.Listeners.Home(app.Name, key)
			}
		}
	}
	sitePorts{p.routes}.regain(c)
	return c
}

// clientsOf are the addresses at which clients connect to an app, but for datagrams.
func (p *Plane) clientsOf(app string) []string {
	a := p.cluster.State().Apps.Named(app)
	return spec.Streams(slices.Concat(a.Listen, a.Learned))
}

// stableListen are the addresses of the release that an open rollout may go back to, and that the other nodes serve.
func stableListen(c *spec.Cluster, app spec.App) []string {
	stable, _ := c.Past(app.Name, app.Rollout.Stable)
	if len(stable.App.Listen) == 0 || ModeOf(stable.App) == supervisor.ModeCluster {
		return stable.App.Listen
	}
	// A port that moves to another host is closed first: it cannot be open on all addresses and on one of them.
	return slices.DeleteFunc(slices.Clone(stable.App.Listen), func(old string) bool {
		_, _, port, ok := keyOf(old)
		return ok && slices.ContainsFunc(app.Listen, func(addr string) bool {
			_, _, now, _ := keyOf(addr)
			return now == port
		})
	})
}

// leftLimit is how long sockets of a former run wait for somebody who wants them. The configuration comes back step by step, an app perhaps long
// after the first of it, and what waits in the backlog of its socket is not to be lost.
const leftLimit = 30 * time.Second

// keepListeners follows the configuration, and tries again what could not be opened.
func (p *Plane) keepListeners(ctx context.Context) {
	retry := time.NewTimer(listenEvery)
	defer retry.Stop()
	left := time.NewTimer(leftLimit)
	defer left.Stop()
	changes := p.cluster.Store.Watch(ctx)
	var synced *spec.Cluster
	for {
		select {
		case _, ok := <-changes:
			if !ok {
				return
			}
			synced = p.syncListeners(synced)
		case <-left.C:
			if p.cluster.State().ID == "" {
				left.Reset(leftLimit) // it is not known yet what is wanted
				continue
			}
			for _, k := range p.kept {
				k.dropLeft()
			}
			p.Datagrams.Forgo()
		case <-retry.C:
			retry.Reset(tick.Until(listenEvery))
			if len(p.routes.faults()) > 0 || p.awaitsProgram {
				p.awaitsProgram = false
				synced = p.syncListeners(nil)
			}
			p.requests.retry()
			p.giveBack(p.cluster.State(), time.Now())
		}
	}
}
