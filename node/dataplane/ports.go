package dataplane

import (
	"cmp"
	"context"
	"encoding/json"
	"net"
	"net/netip"
	"strconv"
	"syscall"

	"meshnode/balancer/proxy/web"
	"meshnode/node/supervisor/nodeipc"
	"meshnode/store/spec"
)

// listenEphemeral opens a socket for a worker's listen on port 0. No other worker gets it (Alone): its clients want that one process.
func (r *routes) listenEphemeral(q nodeipc.Query) nodeipc.Reply {
	if q.UDP() {
		sock, err := bindUDP(q)
		if err != nil {
			return nodeipc.Reply{Errno: -int(errno(err))}
		}
		return nodeipc.Reply{Share: sock.file, Alone: true}
	}
	host := q.Address
	if host == "" {
		host = r.opts.Settings.AppBind
	}
	network := "tcp"
	if q.IPv6Only {
		network = "tcp6"
	}
	var lc net.ListenConfig
	lc.SetMultipathTCP(false)
	l, err := lc.Listen(context.Background(), network, net.JoinHostPort(host, "0"))
	if err != nil {
		return nodeipc.Reply{Errno: -int(errno(err))}
	}
	defer l.Close() // the duplicate keeps the socket open
	t, ok := l.(*net.TCPListener)
	if !ok {
		return nodeipc.Reply{Errno: -int(syscall.EADDRNOTAVAIL)}
	}
	f, err := t.File()
	if err != nil {
		return nodeipc.Reply{Errno: -int(errno(err))}
	}
	bound := t.Addr().(*net.TCPAddr)
	return nodeipc.Reply{Share: f, Alone: true, Address: bound.IP.String(), Port: bound.Port, IPv6: bound.IP.To4() == nil}
}

// listenInfo records the first listen call that any worker made for a listener.
type listenInfo struct {
	data    json.RawMessage // opaque; returned to the other workers
	address string          // empty means all interfaces
	port    int
	order   int // higher is later
}

// findSiteListener picks which of a worker's listeners (r.held has the worker IDs of each) receives the site's requests. The others, such
// as metrics or admin pages, must not become public. If to.Port is set, only that port matches.
func (r *routes) findSiteListener(to web.Endpoint) (key string, ok bool) {
	port := cmp.Or(to.Port, configuredPort(r.cluster.State().Apps.Get(to.App)))
	r.mu.Lock()
	defer r.mu.Unlock()
	var best listenKey
	for k, ids := range r.held {
		if k.app == to.App && ids[to.Worker] && (to.Port == 0 || r.data[k].port == to.Port) &&
			(!ok || r.data[k].isPreferredTo(r.data[best], port)) {
			best, ok = k, true
		}
	}
	return best.key, ok
}

// isPreferredTo ranks listeners: the app's port wins, then a non-loopback address, then the earlier listener.
func (l listenInfo) isPreferredTo(other listenInfo, port int) bool {
	return cmp.Or(compareBools(l.port == port, other.port == port), compareBools(!l.isLoopback(), !other.isLoopback()),
		other.order-l.order) > 0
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

func (l listenInfo) isLoopback() bool {
	a, err := netip.ParseAddr(l.address)
	return l.address == "localhost" || err == nil && a.IsLoopback()
}

func configuredPort(app spec.App) int {
	if port, err := strconv.Atoi(app.Env["PORT"]); err == nil {
		return port
	}
	for _, addr := range spec.Streams(app.Listen) {
		if _, portText, err := net.SplitHostPort(addr); err == nil {
			port, _ := strconv.Atoi(portText)
			return port
		}
	}
	return 0
}

// servesOnSitePort reports whether port is a site port (see sitePorts) that serves the app's hosts.
func servesOnSitePort(c *spec.Cluster, app string, port int) bool {
	w := c.Apps.Get(app).Web
	if len(w.Hosts)+len(w.Paths) == 0 {
		return false
	}
	matches := func(setting string) bool { return c.Setting(setting) == strconv.Itoa(port) }
	if w.TLS == spec.TLSPassthrough {
		return matches(spec.SettingHTTPSPort)
	}
	return w.IsHTTP() && matches(spec.SettingHTTPPort)
}

// sitePorts resolves conflicts between apps and the site ports: the HTTP and HTTPS ports that all apps with hosts share. If a worker of
// such an app listens on a site port, the call succeeds without opening the address, and the node hands it the app's traffic.
type sitePorts struct{ *routes }

// emulateListen returns the address to report to a worker, without opening the port.
func (r sitePorts) emulateListen(k listenKey, port int) (netip.AddrPort, error) {
	if r.cluster.State().Apps.Get(k.app).Web.TLS == spec.TLSPassthrough { // passthrough needs a listener for balancing
		if _, err := r.open(k, "127.0.0.1", 0, false); err != nil {
			return netip.AddrPort{}, err
		}
	}
	return netip.AddrPortFrom(netip.IPv4Unspecified(), uint16(port)), nil
}

// findExclusiveOwner returns an app that listens on a site port without being served through it. The port must then not be opened for the
// sites, because the kernel would give that app some of their clients.
func (r sitePorts) findExclusiveOwner(port int) (app string, ok bool) {
	for _, l := range r.listenersOnPort(port) {
		if l.App != "" && !servesOnSitePort(r.cluster.State(), l.App, port) {
			return l.App, true
		}
	}
	return "", false
}

// closeAppListeners frees a site port from apps that have gained hosts, without stopping workers. It reports whether it closed any.
func (r sitePorts) closeAppListeners(port int) bool {
	c, closed := r.cluster.State(), false
	for _, l := range r.listenersOnPort(port) {
		if l.App == "" || !servesOnSitePort(c, l.App, port) {
			continue
		}
		closed = true
		ownPorts(r).stopDirectAccepts(listenKey{l.App, l.Key})
		r.Proxy.Listeners.Unlisten(l.App, l.Key)
	}
	return closed
}

// reopenAppListeners opens the addresses whose listen calls were emulated, if their ports have become available.
func (r sitePorts) reopenAppListeners(c *spec.Cluster) {
	open := make(map[listenKey]bool)
	for _, l := range r.Proxy.Listeners.List() {
		open[listenKey{l.App, l.Key}] = true
	}
	missing := make(map[listenKey]listenInfo)
	r.mu.Lock()
	for k, workers := range r.held {
		needsOpen := !open[k] || c.Apps.Get(k.app).Web.OwnPortClosed // an open listener may have to move to the loopback
		if info := r.data[k]; len(workers) > 0 && info.port > 0 && needsOpen && !c.Apps.Get(k.app).Stopped &&
			!servesOnSitePort(c, k.app, info.port) {
			missing[k] = info
		}
	}
	r.mu.Unlock()
	for k, info := range missing {
		if r.routes.shouldSkipPort(c, k.app, info.port) {
			continue
		}
		if _, err := r.open(k, info.address, info.port, false); err == nil {
			r.learner.learnAddr(k.app, net.JoinHostPort(info.address, strconv.Itoa(info.port)), k.key)
		}
	}
}
