package dataplane

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"time"

	"meshnode/node/workers/supervisor"
	"meshnode/node/workers/supervisor/nodeipc"
	"meshnode/store/spec"
	"meshnode/store/tick"
)

const (
	listenRetryInterval = 2 * time.Second
	allPorts            = -1
)

// listenTCP plans the port of a worker's listen call, and returns the record afterwards.
func (r *routes) listenTCP(w supervisor.Worker, q nodeipc.Query) (listener, error) {
	r.learns(w.App)
	r.planning.Lock()
	defer r.planning.Unlock()
	r.mu.Lock()
	l := r.ensureListener(listenKey{w.App, q.Key}, q.Address, q.Port)
	l.isAsking, l.ipv6Only, l.fault = true, q.IPv6Only, nil
	if !slices.Contains(l.users, w.User.ID()) {
		l.users = append(slices.Clip(l.users), w.User.ID())
	}
	r.mu.Unlock()
	r.syncPorts(q.Port, false)
	r.mu.Lock()
	defer r.mu.Unlock()
	l.isAsking = false
	if l.fault != nil {
		l.wasRequested, l.requester = true, w.ID
		return *l, l.fault
	}
	if l.order == 0 {
		r.listenCalls++
		l.data, l.order = q.Data, r.listenCalls
	}
	l.addWorker(w.ID, w.Channel)
	r.republish(w)
	return *l, nil
}

// syncPort is syncPorts for a caller without the lock.
func (r *routes) syncPort(port int, sitesWant bool) {
	r.planning.Lock()
	defer r.planning.Unlock()
	r.syncPorts(port, sitesWant)
}

// syncPorts plans one port or allPorts by the current configuration, and carries the plans out. The caller holds r.planning.
func (r *routes) syncPorts(only int, sitesWant bool) {
	for _, s := range r.gatherPorts(r.cluster.State(), only) {
		s.sitesWant = sitesWant
		plan := planPort(*s)
		r.publishGuests(*s, plan)
		for _, d := range plan {
			r.releaseSocket(d)
		}
		hasFailed := false
		for _, d := range plan {
			// A loopback socket beside another program would take some of that program's clients.
			if d.wantsSocket &&
				(d.isAsking || !r.cluster.Draining.Load()) &&
				(d.app != loopbackApp || !hasFailed) {
				hasFailed = r.openSocket(d) != nil || hasFailed
			}
		}
	}
}

// listAddresses returns the addresses that the configuration lists. Those of stopped apps count, because they keep their ports.
func (r *routes) listAddresses(c *spec.Cluster) map[listenKey]listener {
	all := make(map[listenKey]listener)
	for app := range c.Apps.Pointers() {
		byOrigin := [][]string{unlisted: app.Borrowed, learned: app.Learned, stable: stableAddrs(c, *app), configured: app.Listen}
		for from, addrs := range byOrigin {
			for _, addr := range addrs {
				l := listener{source: source(from), isBorrowed: slices.Contains(app.Borrowed, addr)}
				key, host, port, isTCP := parseListenAddr(addr)
				if isTCP {
					l.host, l.port = host, port
					l.isProgramsOwn = !app.Stopped && r.isHeldByProgram(*app, addr)
				} else {
					q, _ := datagramQuery(addr, ModeOf(*app) == supervisor.ModeCluster)
					key = q.Key
				}
				all[listenKey{app.Name, key}] = l
			}
		}
	}
	return all
}

// gatherPorts brings the records up to date with the configuration, the sockets and the workers, and groups copies by port.
func (r *routes) gatherPorts(c *spec.Cluster, only int) map[int]*portState {
	listed, sockets := r.listAddresses(c), r.Proxy.Listeners.List()
	r.mu.Lock()
	defer r.mu.Unlock()
	for k, l := range listed {
		r.ensureListener(k, l.host, l.port)
	}
	bound, sitePorts := make(map[listenKey]netip.AddrPort), make(map[int]bool)
	for _, socket := range sockets {
		bound[listenKey{socket.App, socket.Key}] = socket.Addr
		if socket.App == "" {
			sitePorts[int(socket.Addr.Port())] = true
		}
	}
	ports := make(map[int]*portState)
	for k, l := range r.listeners {
		if only != allPorts && l.port != only {
			continue
		}
		l.source, l.isProgramsOwn, l.bound = listed[k].source, listed[k].isProgramsOwn, bound[k]
		l.isInherited = (l.isInherited && l.bound.IsValid() && time.Since(r.started) < inheritedSocketTimeout) ||
			r.inherited.hasPort(k, l.port)
		l.isBorrowed = listed[k].isBorrowed
		r.updateDemand(l)
		if ports[l.port] == nil {
			ports[l.port] = &portState{config: c, port: l.port, bind: r.appBind, now: time.Now(),
				sitesHave: sitePorts[l.port]}
		}
		ports[l.port].listeners = append(ports[l.port].listeners, *l)
	}
	return ports
}

// updateDemand follows the app's ready workers. The caller holds r.mu.
func (r *routes) updateDemand(l *listener) {
	l.hasReadyWorker, l.isVacant = len(r.ready[l.app]) > 0, false
	for _, reportsListens := range r.ready[l.app] {
		l.isVacant = l.isVacant || (reportsListens && !l.isUsed())
	}
	if !l.isVacant {
		l.vacantSince = time.Time{}
	}
}

// releaseSocket carries out the part of a decision that frees a port.
func (r *routes) releaseSocket(d decision) {
	if !d.wantsSocket {
		r.inherited.dropOne(d.listenKey)
		if d.bound.IsValid() {
			r.stopDirectAccepts(d.listener)
			r.Proxy.Listeners.Unlisten(d.app, d.key)
		}
	}
	if d.borrows != d.isBorrowed {
		r.learner.enqueueChange(addrChange{app: d.app, addr: d.formatAddr(), key: d.key, remove: d.isBorrowed, isBorrowed: true,
			queuedAt: time.Now()})
	}
	if d.unlearns {
		r.learner.enqueueChange(addrChange{app: d.app, addr: d.formatAddr(), remove: true})
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	l := r.ensureListener(d.listenKey, d.host, d.port)
	l.wasGuest, l.retryUntil = d.isGuest, d.retryUntil
	if d.unlearns {
		l.vacantSince = time.Time{} // ask again after vacantTimeout
	}
	if !d.wantsSocket {
		l.bound = netip.AddrPort{}
	}
	if d.isGuest || d.isProgramsOwn {
		l.fault = nil
	}
	if d.isObsolete {
		delete(r.listeners, d.listenKey)
	}
}

// openSocket opens a listener's socket, or moves it to or from the loopback.
func (r *routes) openSocket(d decision) error {
	if !d.isAsking &&
		((d.bound.IsValid() && d.isLocal == d.wantsLocal) || !r.isRouted(d.app)) {
		return nil
	}
	r.ensureGate(d.app)
	network, addr := "tcp", net.JoinHostPort(d.findBindHost(r.appBind), strconv.Itoa(d.port))
	if d.ipv6Only {
		network = "tcp6"
	}
	bound, err := r.Proxy.Listeners.Listen(d.app, d.key, network, addr) // returns an open or inherited socket as it is
	if err == nil &&
		(d.wantsLocal || d.isLocal) &&
		d.wantsLocal != bound.Addr().IsLoopback() {
		r.stopDirectAccepts(d.listener)
		bound, err = r.Proxy.Listeners.Move(d.app, d.key, network, addr)
	}
	if err == nil &&
		isLoopbackHost(d.host) &&
		(d.isUsed() || d.source != configured) {
		r.Proxy.Listeners.PreferLocal(d.app, d.key)
	}
	if err == nil && d.isUsed() {
		r.learner.learnAddr(d.app, d.formatAddr(), d.key)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	l := r.listeners[d.listenKey]
	l.bound, l.isLocal, l.fault = bound, d.wantsLocal, err
	return err
}

// stopDirectAccepts asks a listener's workers to close their own listening sockets.
func (r *routes) stopDirectAccepts(l listener) {
	for _, channel := range l.workers {
		if channel != nil {
			_ = channel.Shut() // a dead worker accepts nothing anyway
		}
	}
}

// syncListeners follows the configuration. No local worker has to be ready: a connection waits, or goes to a peer.
func (p *Plane) syncListeners() {
	c := p.cluster.State()
	for _, name := range p.routes.shared.apps() {
		if !c.Apps.Has(name) || c.Apps.Get(name).Stopped {
			p.Datagrams.Stop(datagramsOf(name))
			p.routes.shared.close(name)
		}
	}
	for app := range c.Apps.Pointers() {
		addrs := slices.Concat(app.Listen, app.Learned, stableAddrs(c, *app))
		if !app.Stopped && !p.cluster.Draining.Load() && len(addrs)+len(app.Borrowed) > 0 {
			p.routes.learns(app.Name)
			p.syncDatagrams(*app, addrs)
		}
	}
	p.routes.syncPort(allPorts, false)
}

// checkListeners notes since when listeners are vacant, and reports whether time alone may change the plan of any.
func (p *Plane) checkListeners(now time.Time) (isUnsettled bool) {
	r, apps := p.routes, p.cluster.State().Apps
	var vacant []*listener
	r.mu.Lock()
	for _, l := range r.listeners {
		r.updateDemand(l)
		if l.isVacant && l.port > 0 && l.source < stable {
			vacant = append(vacant, l)
		}
		hasEnded := l.wasGuest &&
			!l.isUsed() &&
			!l.isBorrowed &&
			(!apps.Has(l.app) || apps.Get(l.app).Stopped)
		isUnsettled = isUnsettled ||
			(l.fault != nil && (l.app != loopbackApp || now.Before(l.retryUntil))) ||
			l.isProgramsOwn ||
			hasEnded ||
			(l.wasGuest && l.source == learned) ||
			l.isInherited
	}
	r.mu.Unlock()
	for _, l := range vacant {
		isStarting := p.Supervisor.Coming(l.app) // the supervisor calls us with its lock held
		r.mu.Lock()
		if isStarting {
			l.vacantSince = time.Time{}
		} else if l.vacantSince.IsZero() {
			l.vacantSince = now
		}
		r.mu.Unlock()
	}
	return isUnsettled || len(vacant) > 0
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
	for {
		select {
		case _, ok := <-changes:
			if !ok {
				return
			}
			p.syncListeners()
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
			if p.checkListeners(time.Now()) {
				p.syncListeners()
			}
			p.requests.retryFailedPorts()
		}
		p.updateShadowed(ctx)
	}
}
