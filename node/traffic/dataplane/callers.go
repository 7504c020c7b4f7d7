package dataplane

import (
	"net"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"

	"meshnode/balancer/tcp/sockdiag"
	"meshnode/node/host/processes/procfs"
	"meshnode/node/host/rights"
	"meshnode/store/spec"
)

// loopbackApp has the loopback sockets of DESIGN.md. No app's name begins with a dash.
const loopbackApp = "-loopback"

func newLoopbackListener(host string, port int) listener {
	key, _, _, _ := parseListenAddr(net.JoinHostPort(host, strconv.Itoa(port)))
	return listener{listenKey: listenKey{loopbackApp, key}, listenCall: listenCall{host: host, port: port}}
}

// callerRouter passes a connection from this server to the caller's own site. It implements tcp.CallerRouter.
type callerRouter struct {
	config func() *spec.Cluster
	// findUser returns the user that an app would run as here, and prepares nothing.
	findUser func(spec.App) (*rights.User, error)
	ports    sync.Map // *sharedPort by number
	holders  procfs.SocketHolders
	refusals refusedCallers

	isAdopting atomic.Bool // the guests of the previous process are not all known yet
	adoption   sync.WaitGroup
}

// sharedPort holds the listeners of a port, those in use first.
type sharedPort struct {
	owners, guests []listener
	closed         map[string]*closedPort // by app; only of the sites that refuse some app
}

func (c *callerRouter) findPort(port int) *sharedPort {
	found, _ := c.ports.Load(port)
	shared, _ := found.(*sharedPort)
	return shared
}

// publishGuests must come before a guest's listen call returns.
func (r *routes) publishGuests(s portState, plan []decision) {
	var next sharedPort
	for _, d := range plan {
		if d.isGuest && !d.isObsolete {
			next.guests = append(next.guests, d.listener)
		} else if d.wantsSocket && d.app != loopbackApp {
			d.isLocal = d.wantsLocal
			next.owners = append(next.owners, d.listener)
		}
	}
	for _, all := range [][]listener{next.owners, next.guests} {
		slices.SortFunc(all, func(a, b listener) int { return compareBools(b.isPreferredTo(&a, 0), a.isPreferredTo(&b, 0)) })
	}
	next.closed = findClosedPorts(s.config, next.owners)
	hadGuests, previous := r.callers.hasGuests(s.port), r.callers.findPort(s.port)
	r.callers.ports.Store(s.port, &next)
	for app := range next.closed {
		if previous == nil || previous.closed[app] == nil {
			r.Proxy.Listeners.Steer(app)
		}
	}
	if len(next.owners)+len(next.guests) == 0 {
		r.callers.ports.Delete(s.port)
	}
	if len(next.guests) > 0 && !hadGuests {
		for _, l := range next.owners {
			r.Proxy.Listeners.Steer(l.app)
			r.stopDirectAccepts(l) // or their sockets would keep the loopback sockets from opening when the owner stops
		}
	}
}

func (c *callerRouter) hasGuests(port int) bool {
	shared := c.findPort(port)
	return shared != nil && len(shared.guests) > 0
}

// IsShared reports whether a socket's local callers may belong to another app.
func (c *callerRouter) IsShared(app string, port uint16) bool {
	if app == "" {
		return false
	}
	shared := c.findPort(int(port))
	return app == loopbackApp ||
		c.isAdopting.Load() ||
		(shared != nil && (len(shared.guests) > 0 || shared.closed[app] != nil))
}

// RouteCaller returns the listener for a connection that has arrived at the given one. The app is empty if it must be refused.
func (c *callerRouter) RouteCaller(app, key string, caller, local netip.AddrPort) (toApp, toKey string) {
	c.adoption.Wait()
	owner, shared := listenKey{app, key}, c.findPort(int(local.Port()))
	if shared == nil {
		shared = &sharedPort{}
	}
	if app == loopbackApp {
		owner = findListener(shared.owners, func(l listener) bool { return l.isLocal })
	}
	closed := shared.closed[owner.app]
	if len(shared.guests) == 0 && closed == nil {
		return owner.app, owner.key
	}
	path := sockdiag.Path{Worker: caller, Ours: local}
	socket, isKnown := sockdiag.FindOwner(path)
	if !isKnown {
		return owner.app, owner.key
	}
	to := owner
	if len(shared.guests) > 0 {
		to = c.findOwnSite(shared, owner, socket, path)
	}
	if to == owner && closed != nil && !c.admits(closed, socket, path) {
		return "", ""
	}
	return to.app, to.key
}

func (c *callerRouter) findOwnSite(shared *sharedPort, owner listenKey, socket sockdiag.Owner, path sockdiag.Path) listenKey {
	// A site's calls wait for a response. A caller that has gone may have left a message for an app that is no site.
	ifGone := owner
	if c.config().Apps.Get(owner.app).Web.IsSite() {
		ifGone = listenKey{}
	}
	if socket.Inode == 0 {
		return ifGone
	}
	hasUser := func(l listener) bool {
		return slices.Contains(l.users, socket.UID) || (len(l.users) == 0 && c.runsAs(l.app, socket.UID))
	}
	guest := findListener(shared.guests, hasUser)
	if guest.app == "" {
		return owner
	}
	apps, all := c.config().Apps, slices.Concat(shared.owners, shared.guests)
	site := apps.Get(guest.app)
	isIsolated := socket.UID != os.Getuid() && site.Process.User == "" && !site.Bundle.IsZero()
	isRival := func(l listener) bool {
		return l.app != guest.app && apps.Get(l.app).ProjectName() == site.ProjectName()
	}
	if isIsolated && !slices.ContainsFunc(all, isRival) {
		return guest
	}
	name := procfs.FindInheritedVariable(c.holders.Find(socket.UID, socket.Inode), "MESHNODE_APP")
	if name == "" {
		socket, _ = sockdiag.FindOwner(path)
		if socket.Inode == 0 { // it has gone during the search
			return ifGone
		}
	}
	project := apps.Get(name).ProjectName()
	if isIsolated {
		project = site.ProjectName()
	}
	own := findListener(all, func(l listener) bool { return l.app == name })
	if own.app == "" {
		own = findListener(all, func(l listener) bool { return project != "" && apps.Get(l.app).ProjectName() == project })
	}
	if slices.ContainsFunc(shared.guests, func(l listener) bool { return l.listenKey == own && hasUser(l) }) {
		return own
	}
	return owner
}

func (c *callerRouter) runsAs(app string, uid int) bool {
	user, err := c.findUser(c.config().Apps.Get(app))
	return err == nil && user.ID() == uid
}

func findListener(all []listener, matches func(listener) bool) listenKey {
	i := slices.IndexFunc(all, matches)
	if i < 0 {
		return listenKey{}
	}
	return all[i].listenKey
}
