package dataplane

import (
	"errors"
	"net"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"meshnode/node/api"
	"meshnode/node/supervisor"
	"meshnode/store/spec"
)

// Listeners are the client addresses that are open here, and those that could not be opened, by app and address.
func (p *Plane) Listeners() []api.Listener {
	apps := p.cluster.State().Apps
	learned := func(app, key string) bool {
		for _, addr := range apps.Named(app).Listen {
			if k, _, _, ok := keyOf(addr); ok && k == key {
				return false
			}
		}
		return true
	}
	var out []api.Listener
	for _, l := range p.Proxy.Listeners.List() {
		out = append(out, api.Listener{App: l.App, Node: p.cluster.Node, Addr: l.Addr.String(), State: api.ListenerOpen, Learned: learned(l.App, l.Key),
			Key: l.Key, Held: p.routes.listened(listenKey{l.App, l.Key})})
	}
	out = append(out, p.datagramListeners()...)
	for k, err := range p.routes.faults() {
		out = append(out, api.Listener{App: k.app, Node: p.cluster.Node, Addr: addrOfKey(k.key), State: api.ListenerFailed,
			Error: p.why(k.key, err), Denied: errors.Is(err, syscall.EACCES), Learned: learned(k.app, k.key)})
	}
	slices.SortFunc(out, func(a, b api.Listener) int { return strings.Compare(a.App+a.Addr, b.App+b.Addr) })
	return out
}

// Warnings are what the operator should see to on the data plane of this server.
func (p *Plane) Warnings(scope api.Scope) []api.Warning {
	return slices.Concat(p.hungWarnings(), p.suspectWarnings(time.Now()), p.crowdWarnings(time.Now()), p.ejectionWarnings(time.Now()),
		p.shortageWarnings(), p.requests.warnings(), ways{p.requests}.unreached(scope, time.Now()))
}

// Slots returns the slots of the apps in the scope.
func Slots(of *supervisor.Supervisor, scope api.Scope) (out []supervisor.Status) {
	if !scope.Limited {
		return of.Status()
	}
	for _, app := range scope.Apps {
		out = append(out, of.StatusOf(app)...)
	}
	return out
}

// addrOfKey is the client address that a listener's key stands for.
func addrOfKey(key string) string {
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

// why is the cause of a failed listen without the address, which is named beside it.
func (p *Plane) why(key string, err error) string {
	var e syscall.Errno
	switch {
	case errors.Is(err, syscall.EADDRINUSE):
		_, text, _ := net.SplitHostPort(addrOfKey(key))
		port, _ := strconv.Atoi(text)
		who, _ := p.Supervisor.Holder(port)
		return "the port is in use by " + who
	case errors.Is(err, syscall.EACCES):
		return "this user may not open the port"
	case errors.As(err, &e):
		return e.Error()
	}
	return err.Error()
}

// CountClosedPorts returns how many ports for outside clients could not be opened here.
func (p *Plane) CountClosedPorts() int {
	count, apps := len(p.requests.warnings()), p.cluster.State().Apps
	for k := range p.routes.faults() {
		if app := apps.Named(k.app); !app.Stopped && app.Tier() == spec.TierFront {
			count++
		}
	}
	return count
}
