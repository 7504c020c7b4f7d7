package dataplane

import (
	"cmp"
	"encoding/json"
	"maps"
	"net"
	"net/netip"
	"strconv"
	"time"

	"meshnode/balancer/web"
	"meshnode/node/workers/supervisor/nodeipc"
)

// source says why the configuration lists an address.
type source uint8

const (
	unlisted   source = iota
	learned           // a worker has asked for it
	stable            // the release before an open rollout names it
	configured        // the app names it
)

// listener is the record of one address of an app on this server. routes.mu guards it.
type listener struct {
	listenKey
	listenCall
	socketState
	demand
	source        source
	isProgramsOwn bool // an external program behind the app, such as a database, has the address
	isBorrowed    bool // the configuration lists the app as a guest
	wasGuest      bool // in the last plan
}

// listenCall is what was asked for.
type listenCall struct {
	host     string // empty means all interfaces
	port     int    // 0 for UDP, whose record holds only an error
	ipv6Only bool
	data     json.RawMessage // of the first worker; opaque, and returned to the others
	order    int             // of the first call among the app's; 0 before it
}

type socketState struct {
	bound        netip.AddrPort
	isInherited  bool // the previous process opened the socket
	isLocal      bool // see decision.wantsLocal
	fault        error
	retryUntil   time.Time // for a loopback socket: our own workers may hold the port until then
	wasRequested bool      // a worker got the fault
	requester    string    // that worker, while it lives
}

// demand is what the app's workers on this server do with the address.
type demand struct {
	workers        map[string]*nodeipc.Family // the channels of those that listen, by ID; plans share it
	users          []int                      // that they run or ran as
	isAsking       bool                       // a listen call waits for the plan
	hasReadyWorker bool
	isVacant       bool      // none listens, though ready ones report their listen calls
	vacantSince    time.Time // zero while a worker is starting
}

func (l listener) hasSocket() bool { return l.bound.IsValid() || l.isInherited }

func (l listener) isUsed() bool { return len(l.workers) > 0 || l.isAsking }

func (l listener) formatAddr() string { return net.JoinHostPort(l.host, strconv.Itoa(l.port)) }

func (l *listener) removeWorker(id string) {
	l.workers = maps.Clone(l.workers)
	delete(l.workers, id)
}

func (l *listener) addWorker(id string, channel *nodeipc.Family) {
	all := map[string]*nodeipc.Family{id: channel}
	maps.Copy(all, l.workers)
	l.workers = all
}

func (l listener) hasWorker(id string) bool {
	_, has := l.workers[id]
	return has
}

// ensureListener returns a record, which it creates if needed. The caller holds r.mu.
func (r *routes) ensureListener(k listenKey, host string, port int) *listener {
	l := r.listeners[k]
	if l == nil {
		l = &listener{listenKey: k, listenCall: listenCall{host: host, port: port}}
		r.listeners[k] = l
	}
	return l
}

func (r *routes) hasListeningWorker(k listenKey) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.listeners[k] != nil && len(r.listeners[k].workers) > 0
}

// findSiteListener picks which of a worker's listeners receives the site's requests, or of the app's if to names no worker. The others,
// such as metrics or admin pages, must not become public. If to.Port is set, only that port matches.
func (r *routes) findSiteListener(to web.Endpoint) (key string, ok bool) {
	port := cmp.Or(to.Port, configuredPort(r.cluster.State().Apps.Get(to.App)))
	r.mu.Lock()
	defer r.mu.Unlock()
	var best *listener
	for k, l := range r.listeners {
		matches := k.app == to.App &&
			l.port > 0 &&
			(to.Port == 0 || l.port == to.Port) &&
			(to.Worker == "" || l.hasWorker(to.Worker))
		if matches && (best == nil || l.isPreferredTo(best, port)) {
			best, key = l, k.key
		}
	}
	return key, best != nil
}

// isPreferredTo ranks listeners: one in use wins, then the app's port, then a non-loopback address, then the earlier listener.
func (l *listener) isPreferredTo(other *listener, port int) bool {
	return cmp.Or(compareBools(l.isUsed(), other.isUsed()), compareBools(l.port == port, other.port == port),
		compareBools(!isLoopbackHost(l.host), !isLoopbackHost(other.host)), other.order-l.order, cmp.Compare(other.key, l.key)) > 0
}

func compareBools(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return 1
	}
	return -1
}

// findPortOwner returns an app that has a socket on port. The app is "" for the ports that all sites share.
func (r *routes) findPortOwner(port int) (app string, ok bool) {
	for _, l := range r.Proxy.Listeners.List() {
		if int(l.Addr.Port()) == port && l.App != loopbackApp {
			return l.App, true
		}
	}
	return "", false
}
