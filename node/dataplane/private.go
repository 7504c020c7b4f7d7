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

// private answers a worker that wants any free port: a socket of its own, which nobody else has. Who connects there means this process.
func (r *routes) private(q nodeipc.Query) nodeipc.Reply {
	if q.UDP() {
		e, err := bindUDP(q)
		if err != nil {
			return nodeipc.Reply{Errno: -int(errno(err))}
		}
		return nodeipc.Reply{Share: e.file, Alone: true}
	}
	host := q.Address
	if host == "" {
		host = r.o.Settings.AppBind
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
	defer l.Close() // the socket lives on in its duplicate
	t, ok := l.(*net.TCPListener)
	if !ok {
		return nodeipc.Reply{Errno: -int(syscall.EADDRNOTAVAIL)}
	}
	f, err := t.File()
	if err != nil {
		return nodeipc.Reply{Errno: -int(errno(err))}
	}
	at := t.Addr().(*net.TCPAddr)
	return nodeipc.Reply{Share: f, Alone: true, Address: at.IP.String(), Port: at.Port, IPv6: at.IP.To4() == nil}
}

// first is what the first worker that listened somewhere said of it.
type first struct {
	data    json.RawMessage // opaque, echoed to all others
	address string          // empty = all
	port    int
	order   int // the later, the larger
}

// keyFor is the listener of a worker that the requests of its app's hosts are given to. A program may have others for its own purposes, such as metrics and admin pages: those
// are not to be public because the app is. Where the port is named, it is that one alone.
func (r *routes) keyFor(to web.At) (key string, ok bool) {
	port := cmp.Or(to.Port, intended(r.cluster.State().Apps.Named(to.App)))
	r.mu.Lock()
	defer r.mu.Unlock()
	var best listenKey
	for k, ids := range r.held {
		if k.app == to.App && ids[to.Worker] && (to.Port == 0 || r.data[k].port == to.Port) && (!ok || r.data[k].before(r.data[best], port)) {
			best, ok = k, true
		}
	}
	return best.key, ok
}

// before reports whether clients are rather meant by one listener than by another: by the app's port, then by one that others can reach, then by the first.
func (f first) before(o first, port int) bool {
	return cmp.Or(compare(f.port == port, o.port == port), compare(!f.private(), !o.private()), o.order-f.order) > 0
}

func compare(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return 1
	}
	return -1
}

// private reports whether only programs of the same server reach it.
func (f first) private() bool {
	a, err := netip.ParseAddr(f.address)
	return f.address == "localhost" || err == nil && a.IsLoopback()
}

// intended is the port at which an app is to serve its clients, 0 = not configured.
func intended(app spec.App) int {
	if port, err := strconv.Atoi(app.Env["PORT"]); err == nil {
		return port
	}
	for _, addr := range spec.Streams(app.Listen) {
		if _, text, err := net.SplitHostPort(addr); err == nil {
			port, _ := strconv.Atoi(text)
			return port
		}
	}
	return 0
}

// A program that served its clients itself listens on port 80 or 443. Once its app has hosts, these ports belong to all sites, and what comes there for the app is handed to its workers: they
// are told that they have the port, and the address of their own is not opened.

// public reports whether a port that an app wants is one of all sites, on which its own hosts are served.
func public(c *spec.Cluster, app string, port int) bool {
	w := c.Apps.Named(app).Web
	if len(w.Hosts)+len(w.Paths) == 0 {
		return false
	}
	is := func(setting string) bool { return c.Setting(setting) == strconv.Itoa(port) }
	if w.TLS == spec.TLSPassthrough {
		return is(spec.SettingHTTPSPort)
	}
	return w.HTTP() && is(spec.SettingHTTPPort)
}

// sitePorts are the ports of all sites as apps have them.
type sitePorts struct{ *routes }

// stand has a worker listen on a port of all sites.
func (r sitePorts) stand(k listenKey, port int) (netip.AddrPort, error) {
	if r.cluster.State().Apps.Named(k.app).Web.TLS == spec.TLSPassthrough { // clients that speak TLS with the workers are placed like a listener's clients
		if _, err := r.open(k, "127.0.0.1", 0, false); err != nil {
			return netip.AddrPort{}, err
		}
	}
	return netip.AddrPortFrom(netip.IPv4Unspecified(), uint16(port)), nil
}

// holder names an app that keeps a port of all sites for itself, because it has no hosts. Only an app with hosts may share its
// socket with the sites: otherwise the kernel would give it their clients.
func (r sitePorts) holder(port int) (app string, ok bool) {
	for _, l := range r.at(port) {
		if l.App != "" && !public(r.cluster.State(), l.App, port) {
			return l.App, true
		}
	}
	return "", false
}

// yield closes what apps have open on a port that is that of all sites now: they have got hosts. Their workers go on. It reports whether there was anything.
func (r sitePorts) yield(port int) bool {
	c, yielded := r.cluster.State(), false
	for _, l := range r.at(port) {
		if l.App == "" || !public(c, l.App, port) {
			continue
		}
		yielded = true
		ownPorts(r).stopDirectAccepts(listenKey{l.App, l.Key})
		r.Proxy.Listeners.Unlisten(l.App, l.Key)
	}
	return yielded
}

// regain opens the addresses on which workers were told to listen while their port was that of all sites.
func (r sitePorts) regain(c *spec.Cluster) {
	open := make(map[listenKey]bool)
	for _, l := range r.Proxy.Listeners.List() {
		open[listenKey{l.App, l.Key}] = true
	}
	lacking := make(map[listenKey]first)
	r.mu.Lock()
	for k, workers := range r.held {
		check := !open[k] || c.Apps.Named(k.app).Web.OwnPortClosed // also for an address that is not learned yet
		if now := r.data[k]; len(workers) > 0 && now.port > 0 && check && !c.Apps.Named(k.app).Stopped && !public(c, k.app, now.port) {
			lacking[k] = now
		}
	}
	r.mu.Unlock()
	for k, now := range lacking {
		if r.routes.leavesPort(c, k.app, now.port) {
			continue
		}
		if _, err := r.open(k, now.address, now.port, false); err == nil {
			r.learner.learned(k.app, net.JoinHostPort(now.address, strconv.Itoa(now.port)), k.key)
		}
	}
}
