package dataplane

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	"meshnode/node/workers/supervisor"
	"meshnode/store/spec"
)

// vacantTimeout is how long an unused listener stays open: an app may open its ports one by one, or close one briefly.
const vacantTimeout = 10 * time.Second

// portState is all that decides what happens to one port of this server.
type portState struct {
	config    *spec.Cluster
	port      int
	listeners []listener
	bind      string // the host for listeners that name none
	now       time.Time
	// The HTTP or HTTPS port of all sites is about to open here, or is open.
	sitesWant, sitesHave bool
}

// decision is the wanted state of one listener.
type decision struct {
	listener
	wantsSocket bool
	wantsLocal  bool // the socket is on the loopback, because the site's own port is closed
	isGuest     bool
	isObsolete  bool // the record goes
	borrows     bool // the configuration should list the app as a guest
	unlearns    bool // the address leaves the configuration
}

// claim sums up the listeners of one app on a port.
type claim struct {
	app                                      spec.App
	isListed, hasSocket, isInherited, isUsed bool
	isOptional                               bool // a site, which can do without the port
	isGuest                                  bool
}

func (c *claim) yieldsTo(other *claim) bool {
	switch {
	case c == other ||
		c.isInherited ||
		(other.isOptional && other.app.IsStaged()):
		return false
	case other.app.Stopped:
		return other.isListed &&
			other.app.ReplacedBy == "" &&
			!c.isListed &&
			!c.hasSocket
	case !other.isOptional:
		return !c.hasSocket &&
			(other.hasSocket || other.isListed || other.isUsed)
	case other.isInherited:
		return true
	case c.isListed != other.isListed:
		return other.isListed
	case !c.isListed && c.hasSocket != other.hasSocket:
		return other.hasSocket
	}
	isOlder := cmp.Or(cmp.Compare(other.app.Created, c.app.Created), cmp.Compare(other.app.Name, c.app.Name)) < 0
	return isOlder && (other.isListed || other.isUsed)
}

func collectClaims(s portState) map[string]*claim {
	byApp := make(map[string]*claim)
	var all []*claim
	for _, l := range s.listeners {
		app, exists := s.config.Apps.Lookup(l.app)
		if !exists {
			continue
		}
		c := byApp[l.app]
		if c == nil {
			c = &claim{app: s.config.ApplyOwnPorts(app), isOptional: (app.Web.UsesSitePorts() || app.IsPreview()) && s.port > 0}
			byApp[l.app], all = c, append(all, c)
		}
		c.isListed, c.isOptional = c.isListed || l.source != unlisted, c.isOptional && l.source != configured
		c.hasSocket, c.isInherited, c.isUsed = c.hasSocket ||
			l.hasSocket(), c.isInherited || l.isInherited, c.isUsed || l.isUsed()
	}
	for _, c := range all {
		c.isGuest = c.isOptional && !servesOnSitePort(s.config, c.app.Name, s.port) &&
			(c.app.IsStaged() || slices.ContainsFunc(all, c.yieldsTo))
	}
	return byApp
}

// planPort decides for each listener of a port. It is pure.
func planPort(s portState) (plan []decision) {
	claims, hasRunningSite := collectClaims(s), false
	for _, c := range claims {
		hasRunningSite = hasRunningSite || (c.app.Web.UsesSitePorts() && !c.app.Stopped)
	}
	for _, l := range s.listeners {
		c := claims[l.app]
		switch {
		case l.app == loopbackApp:
		case c == nil || c.app.Stopped: // a worker may listen before its configuration is restored, or while it is being stopped
			wantsSocket := l.isAsking && (c == nil || !c.isOptional)
			// Its draining workers and its project's jobs must not reach the site that has the port now.
			isGuest := hasRunningSite &&
				!wantsSocket &&
				!s.sitesHave &&
				(l.isUsed() || (l.isBorrowed && l.source == unlisted))
			plan = append(plan, decision{listener: l, wantsSocket: wantsSocket, isGuest: isGuest, borrows: l.isBorrowed,
				isObsolete: !l.isUsed() && !isGuest})
		default:
			plan = append(plan, planListener(s, l, claims))
		}
	}
	return append(plan, planLoopbacks(s, plan)...)
}

func planListener(s portState, l listener, claims map[string]*claim) decision {
	c := claims[l.app]
	isInUse := func(other listener) bool {
		return other.isUsed() && claims[other.app] != nil && !claims[other.app].isGuest
	}
	hasMoved, isWanted := !l.isUsed() &&
		c.isUsed, s.sitesWant || (!c.isUsed && slices.ContainsFunc(s.listeners, isInUse))
	// An address that the app has left for another on the same port goes at once, because it may be open to more clients.
	isGivenUp := l.source != configured &&
		l.isVacant &&
		!c.isGuest &&
		((hasMoved && !l.vacantSince.IsZero()) ||
			(!hasMoved && isWanted))
	isExpired := !l.vacantSince.IsZero() && s.now.Sub(l.vacantSince) >= vacantTimeout
	d := decision{listener: l, isGuest: c.isGuest, wantsLocal: c.app.Web.OwnPortClosed && !isLoopbackHost(cmp.Or(l.host, s.bind)),
		unlearns: l.source == learned &&
			s.port > 0 &&
			(isGivenUp || isExpired || c.isGuest)}
	switch {
	case s.port == 0 ||
		l.isProgramsOwn ||
		c.isGuest ||
		(isGivenUp && l.source != stable):
	case servesOnSitePort(s.config, l.app, s.port):
		d.wantsSocket, d.wantsLocal = l.bound.IsValid() && !s.sitesHave, l.isLocal // it stays as it is until the sites take it over
	case l.isUsed() || l.source == configured:
		d.wantsSocket = true
	case l.source != unlisted:
		d.wantsSocket = l.hasSocket() || (!hasMoved && !isWanted)
	default:
		d.wantsSocket = l.hasSocket() && !isExpired && ModeOf(c.app) == supervisor.ModeCluster
	}
	// During a rollout, the other release may still listen on another server.
	d.borrows = l.source == unlisted &&
		((c.isGuest && l.isUsed()) ||
			(l.isBorrowed && (!isExpired || c.app.Rollout.Open())))
	// An error stays while its worker runs or restarts, because the next one may hit it again.
	keepsFault := l.fault != nil &&
		(l.requester != "" || (l.wasRequested && !l.hasReadyWorker))
	d.isObsolete = l.source == unlisted &&
		!l.isUsed() &&
		!d.wantsSocket &&
		!keepsFault &&
		(!c.isGuest || isExpired)
	return d
}

// planLoopbacks adds the sockets on which guests and closed sites can call themselves, where no app's socket serves for that.
func planLoopbacks(s portState, apps []decision) (plan []decision) {
	var hosts []string
	for _, d := range apps {
		if (d.isGuest && !d.isObsolete) ||
			(d.wantsSocket && d.wantsLocal) {
			hosts = append(hosts, "127.0.0.1", "::1")
			if isLoopbackHost(d.host) && d.host != "localhost" {
				hosts = append(hosts, d.host)
			}
		}
	}
	slices.Sort(hosts)
	hosts = slices.DeleteFunc(slices.Compact(hosts), func(host string) bool {
		return s.sitesWant || s.sitesHave || slices.ContainsFunc(apps, func(d decision) bool { return d.covers(host, s.bind) })
	})
	hasFailed := func(l listener) bool { return l.fault != nil && s.now.After(l.retryUntil) }
	isForeign := slices.ContainsFunc(s.listeners, func(l listener) bool {
		return l.app == loopbackApp &&
			hasFailed(l) &&
			slices.Contains(hosts, l.host) &&
			l.host != "::1"
	})
	for _, l := range s.listeners {
		if l.app == loopbackApp {
			isNeeded := slices.Contains(hosts, l.host)
			plan = append(plan, decision{listener: l, wantsSocket: isNeeded && !hasFailed(l) && !isForeign, isObsolete: !isNeeded})
			hosts = slices.DeleteFunc(hosts, func(host string) bool { return host == l.host })
		}
	}
	for _, host := range hosts {
		l := newLoopbackListener(host, s.port)
		if slices.ContainsFunc(s.listeners, listener.hasSocket) {
			l.retryUntil = s.now.Add(inheritedSocketTimeout)
		}
		plan = append(plan, decision{listener: l, wantsSocket: !isForeign})
	}
	return plan
}

// findBindHost returns the host of the wanted socket.
func (d decision) findBindHost(bind string) string {
	switch {
	case d.wantsLocal && d.ipv6Only:
		return "::1"
	case d.wantsLocal:
		return "127.0.0.1"
	}
	return cmp.Or(d.host, bind)
}

// covers reports whether connections to a loopback address may arrive at the listener. Go binds both families for any wildcard.
func (d decision) covers(loopback, bind string) bool {
	addr, err := netip.ParseAddr(d.findBindHost(bind))
	return d.isProgramsOwn || (d.wantsSocket &&
		(err != nil ||
			addr.String() == loopback ||
			(addr.IsUnspecified() && (!d.ipv6Only || loopback == "::1"))))
}
