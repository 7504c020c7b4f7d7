package dataplane

import (
	"errors"
	"net"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"meshnode/node/portable/api"
	"meshnode/node/workers/supervisor"
	"meshnode/store/spec"
)

// Listeners returns this server's open and failed listeners, sorted. Learned means not configured; Held means that a worker listens.
func (p *Plane) Listeners() []api.Listener {
	apps := p.cluster.State().Apps
	isLearned := func(app, key string) bool {
		for _, addr := range apps.Get(app).Listen {
			if k, _, _, ok := parseListenAddr(addr); ok && k == key {
				return false
			}
		}
		return true
	}
	var out []api.Listener
	for _, l := range p.Proxy.Listeners.List() {
		if l.App == loopbackApp {
			continue
		}
		out = append(out, api.Listener{App: l.App, Node: p.cluster.Node, Addr: l.Addr.String(), State: api.ListenerOpen,
			Learned: isLearned(l.App, l.Key),
			Key:     l.Key, Held: p.routes.hasListeningWorker(listenKey{l.App, l.Key})})
	}
	out = append(out, p.datagramListeners()...)
	for k, err := range p.routes.faults() {
		out = append(out, api.Listener{App: k.app, Node: p.cluster.Node, Addr: keyToAddr(k.key), State: api.ListenerFailed,
			Error: p.describeListenError(k.key, err), Denied: errors.Is(err, syscall.EACCES), Learned: isLearned(k.app, k.key)})
	}
	slices.SortFunc(out, func(a, b api.Listener) int { return strings.Compare(a.App+a.Addr, b.App+b.Addr) })
	return out
}

// Warnings reports hung or failing workers, overloaded apps, ejected peers, resource shortages, failed ports and unreachable workers.
func (p *Plane) Warnings(scope api.Scope) []api.Warning {
	return slices.Concat(p.hungWarnings(), p.suspectWarnings(time.Now()), p.crowdWarnings(time.Now()), p.ejectionWarnings(time.Now()),
		p.listConfinedWarnings(scope), p.routes.listShadowedWarnings(),
		p.callers.refusals.listWarnings(p.cluster.State(), p.cluster.Node, time.Now()),
		p.requests.loops.listWarnings(scope.Select(p.cluster.State()), p.cluster.Node, time.Now()),
		p.shortageWarnings(), p.requests.portWarnings(), upstreamDialer{p.requests}.unreached(scope, time.Now()))
}

// Slots returns the status of each slot (a worker's numbered place in its app) of the apps in scope.
func Slots(sup *supervisor.Supervisor, scope api.Scope) (out []supervisor.Status) {
	if !scope.Limited {
		return sup.Status()
	}
	for _, app := range scope.Apps {
		out = append(out, sup.StatusOf(app)...)
	}
	return out
}

// keyToAddr converts a listener key (host:port:family, with "null" for any host) to an address.
func keyToAddr(key string) string {
	i := strings.LastIndexByte(key, ':')
	addr := key[:max(i, 0)]
	j := strings.LastIndexByte(addr, ':')
	if j < 0 {
		return key
	}
	host := addr[:j]
	if host == "null" {
		host = ""
	}
	return net.JoinHostPort(host, addr[j+1:])
}

// describeListenError omits the address, which is displayed next to the message.
func (p *Plane) describeListenError(key string, err error) string {
	var e syscall.Errno
	switch {
	case errors.Is(err, syscall.EADDRINUSE):
		_, portText, _ := net.SplitHostPort(keyToAddr(key))
		port, _ := strconv.Atoi(portText)
		holder, _ := p.Supervisor.DescribePortHolder(port)
		return "the port is in use by " + holder
	case errors.Is(err, syscall.EACCES):
		return "this user may not open the port"
	case errors.As(err, &e):
		return e.Error()
	}
	return err.Error()
}

// CountClosedSitePorts returns how many of the shared HTTP(S) ports failed to open here.
func (p *Plane) CountClosedSitePorts() int { return len(p.requests.portWarnings()) }

// CountClosedAppPorts returns how many own ports of client-facing apps failed to open here.
func (p *Plane) CountClosedAppPorts() int {
	count, apps := 0, p.cluster.State().Apps
	for k := range p.routes.faults() {
		if app := apps.Get(k.app); !app.Stopped && app.Tier() == spec.TierFront {
			count++
		}
	}
	return count
}
