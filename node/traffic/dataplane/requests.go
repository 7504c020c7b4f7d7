package dataplane

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"golang.org/x/sys/unix"

	"meshnode/balancer"
	"meshnode/balancer/relay"
	"meshnode/balancer/relay/nonblock"
	"meshnode/balancer/tcp"
	"meshnode/balancer/tcp/handshake"
	"meshnode/balancer/web"
	"meshnode/balancer/web/cache"
	"meshnode/mesh/peerport"
	"meshnode/node/cluster"
	"meshnode/node/host/processes/procfs"
	"meshnode/node/portable/api"
	"meshnode/node/portable/api/findings"
	"meshnode/node/traffic/dataplane/files"
	"meshnode/node/workers/supervisor"
	"meshnode/node/workers/supervisor/nodeipc"
	"meshnode/store/spec"
)

// Listener keys of the site ports, which all apps with hosts share. These listeners have "" as their app.
const (
	keyHTTP  = "http"
	keyHTTPS = "https"
)

// httpProxy connects the HTTP engine to listeners, workers and peers.
type httpProxy struct {
	Balancer *balancer.Balancer
	Proxy    *tcp.Server
	cluster  *cluster.View
	pages    *pageStores
	log      hclog.Logger
	deployed Deployed
	tls      TLS
	appBind  string

	plane        *Plane
	routes       *routes
	engine       *web.Engine
	loops        redirectLoops
	files        *files.Server
	store        *cache.Store
	perRequest   atomic.Pointer[map[string]bool] // by app: whether its own ports are balanced per request
	handshakes   handshakeGroup
	sites        siteState
	predecessors predecessorSocket
	// peerStreams counts the open request streams from peers, which neither the TCP proxy's nor the engine's statistics fully cover.
	peerStreams atomic.Int64

	mu    sync.Mutex // guards ports; held while perRequest and the route table are rebuilt
	ports map[string]sitePort
}

type sitePort struct {
	addr    string // empty if closed
	number  string
	setting string // name of the cluster setting for number
	err     error
}

// startEngine must be called before any request is served.
func (h *httpProxy) startEngine(p *Plane, opts Options, pages *pageStores, relayEngine *relay.Engine) {
	h.Balancer = p.Balancer
	h.Proxy = p.Proxy
	h.cluster = p.cluster
	h.pages = pages
	h.log = p.log
	h.deployed = opts.Deployed
	h.tls = opts.TLS
	h.appBind = opts.Settings.AppBind
	h.plane = p
	h.routes = p.routes
	h.ports = make(map[string]sitePort)
	h.handshakes.init()
	h.sites.passthrough.Store(&map[string]string{}) // an upgrade may come before the first configuration
	h.files, h.store = files.New(), pages.store
	p.routes.retire = func(w supervisor.Worker) { h.engine.Retire(w.App, w.ID) }
	// Before an app's listener opens, the routes must show whether the app is balanced per request.
	p.routes.isRouted = func(app string) bool {
		_, known := h.isPerRequest(app)
		return known || app == loopbackApp
	}
	p.routes.learns = func(app string) {
		if !p.routes.isRouted(app) {
			h.rebuildRoutes()
		}
	}
	h.engine = web.New(web.Options{Unrouted: &p.Counters.Unrouted,
		OnRedirectLoop: func(app string, proxy netip.Addr) { h.loops.record(app, proxy, time.Now()) },
		Node:           p.cluster.Node, Relay: relayEngine, Dialer: upstreamDialer{h}, Secrets: p.cookieKeys, TLSPort: h.httpsPort,
		WrapsSessions: p.wrapsSessions,
		IsHashed:      func(path string) bool { return h.deployed.Assets.IsHashed(path) },
		Challenge:     h.tls.Challenge,
		VerifyCert:    h.tls.VerifyClientCert,
		Logger:        p.log,
		MaxStreams:    tcp.RelayLimit()})
}

// wrapsSessions is false if the app's clients reach their worker anyway.
func (p *Plane) wrapsSessions(name string) bool {
	app := p.cluster.State().Apps.Get(name)
	return !app.Placement.IsSingle() && app.Web.Sticky != spec.StickyAddress
}

// cookieKeys returns the sticky-session keys. Without a cluster key it uses the cluster ID, which clients never see.
func (p *Plane) cookieKeys() [][]byte {
	if keys := p.clusterCookieKeys(); keys != nil {
		return keys
	}
	return [][]byte{[]byte(p.cluster.State().ID)}
}

// syncSitePort opens, moves or closes a site port. The caller holds h.mu.
func (h *httpProxy) syncSitePort(c *spec.Cluster, key, setting string, wanted bool) {
	addr, state := net.JoinHostPort(h.appBind, c.Setting(setting)), h.ports[key]
	if state.addr != "" &&
		(!wanted || state.addr != addr || h.cluster.Draining.Load()) {
		h.Proxy.Listeners.Unlisten("", key)
		state = sitePort{}
	}
	if wanted && state.addr == "" && !h.cluster.Draining.Load() {
		number, _ := strconv.Atoi(c.Setting(setting))
		if state.err = h.openSitePort(key, addr, number); state.err == nil {
			state.addr = addr
		}
		state.setting, state.number = setting, c.Setting(setting)
	}
	h.ports[key] = state
}

type portOwnedError struct{ app string }

func (e portOwnedError) Error() string { return "the app " + e.app + " has that port for itself" }

func (h *httpProxy) openSitePort(key, addr string, port int) error {
	h.routes.syncPort(port, true)
	for _, l := range h.Proxy.Listeners.List() {
		// The kernel would give such an app some of the sites' clients.
		if int(l.Addr.Port()) == port && l.App != "" && !servesOnSitePort(h.cluster.State(), l.App, port) {
			return portOwnedError{l.App}
		}
	}
	_, err := h.Proxy.Listeners.Listen("", key, "tcp", addr)
	h.routes.syncPort(port, true) // apps that have gained hosts close their sockets now
	return err
}

func (h *httpProxy) retryFailedPorts() {
	if len(h.portWarnings()) > 0 {
		h.rebuildRoutes()
	}
}

// Handles reports whether the HTTP engine serves an app's connections. With Serve and Peer, it implements tcp.RequestHandler.
func (h *httpProxy) Handles(app, _ string) bool {
	wants, _ := h.isPerRequest(app)
	return wants || app == ""
}

func (h *httpProxy) isPerRequest(app string) (perRequest, known bool) {
	if byApp := h.perRequest.Load(); byApp != nil {
		perRequest, known = (*byApp)[app]
	}
	return perRequest, known
}

func (h *httpProxy) Serve(c tcp.HTTPClient) {
	if c.App == "" && c.Key == keyHTTPS {
		h.serveTLS(c)
		return
	}
	h.engine.Serve(web.Incoming{Side: relay.Side{FD: c.FD}, Client: c.Client, Local: c.Local, App: c.App, OnClose: c.OnClose,
		OnFirstLoop: c.OnFirstLoop})
}

// ServePeer serves a stream of requests forwarded by another node.
func (h *httpProxy) ServePeer(stream net.Conn) {
	h.serveStream(stream, cmp.Or(peerport.NameOf(stream), "a peer"))
}

func (h *httpProxy) serveStream(stream net.Conn, peer string) {
	side, err := relay.SideOf(stream)
	if err != nil {
		stream.Close()
		return
	}
	h.peerStreams.Add(1)
	h.engine.Serve(web.Incoming{Side: side, Peer: peer, OnClose: func() { h.peerStreams.Add(-1) }})
}

// upstreamDialer implements web.Dialer: it opens the HTTP engine's connections to workers and peers.
type upstreamDialer struct{ *httpProxy }

var errNotListening = errors.New("the worker has no listening address")

// DialWorker connects to a live local worker. If the worker later closes without a response, d.silent checks whether it expects TLS.
func (d upstreamDialer) DialWorker(to web.Endpoint, client netip.AddrPort, dedicated bool) (web.WorkerConn, error) {
	w, ok := d.routes.taking(to.Worker)
	if !ok {
		return web.WorkerConn{}, errNotListening
	}
	crashed, onNoResponse := func() bool { return w.PID > 0 && procfs.Ending(w.PID) }, func() { d.silent(to) }
	if w.Channel == nil {
		addr, version := newTarget(w).addr, newTarget(w).Header()
		if to.Port != 0 && d.plane.cluster.State().Apps.Get(to.App).IsPreview() { // the port may be another project's
			return web.WorkerConn{}, errNotListening
		}
		if to.Port != 0 {
			addr, version = netip.AddrPortFrom(addr.Addr(), uint16(to.Port)), 0
		}
		header, err := version.For(client, to.Local)
		if err != nil {
			return web.WorkerConn{}, fmt.Errorf("write a PROXY protocol header: %w", err)
		}
		fd, local, ok := nonblock.Dial(addr)
		if !ok {
			return web.WorkerConn{}, errNotListening
		}
		if m := w.Monitor(); m != nil {
			m.Track(fd)
		}
		conn := web.WorkerConn{Side: relay.Side{FD: fd}, Crashed: crashed, OnNoResponse: onNoResponse, Header: header,
			Port: int(addr.Port())}
		if to.Port == 0 {
			var moved atomic.Bool
			watched := tcp.WorkerConn{App: to.App, Worker: to.Worker, Client: client, Local: local, OnMoved: func() { moved.Store(true) }}
			watched.Watch(d.plane.Proxy)
			conn.Moved, conn.OnSilence = moved.Load, func() { watched.ReportSilence(d.plane.Proxy) }
		}
		return conn, nil
	}
	// A Node.js worker receives one end of a socket pair over its IPC channel.
	key, ok := d.routes.findSiteListener(to)
	if !ok {
		return web.WorkerConn{}, errNotListening
	}
	fds, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
	if err != nil {
		return web.WorkerConn{}, fmt.Errorf("connect to a worker: %w", err)
	}
	defer unix.Close(fds[1]) // the sent message holds its own reference
	var accepted atomic.Bool
	conn := web.WorkerConn{Side: relay.Side{FD: fds[0]}, Accepted: accepted.Load, Crashed: crashed, OnNoResponse: onNoResponse}
	_, _, conn.Port, _ = parseListenAddr(keyToAddr(key))
	onOutcome := func(o nodeipc.Outcome) { accepted.Store(o == nodeipc.Accepted) }
	conn.ReadsClientHeader = w.Channel.TakesRequests(key) && !dedicated
	// Unless each request names its client, the worker attributes all requests on the connection to the first client, so send only one.
	conn.OneRequest = !conn.ReadsClientHeader && w.Channel.Preloaded()
	if err = w.Channel.OfferWith(key, fds[1], nodeipc.Note{Remote: client, Requests: conn.ReadsClientHeader}, onOutcome); err != nil {
		unix.Close(fds[0])
	}
	return conn, err
}

func (d upstreamDialer) DialPeer(ctx context.Context, node string) (relay.Side, error) {
	stream, err := d.plane.dialForward(ctx, node)
	if err != nil {
		d.Proxy.NoteDialError(err)
		return relay.Side{}, err
	}
	if _, err = stream.Write(handshake.Requests()); err == nil {
		var side relay.Side
		if side, err = relay.SideOf(stream); err == nil {
			return side, nil
		}
	}
	stream.Close()
	return relay.Side{}, err
}

// ExpectsWorker reports whether a worker of the app is starting, here or on a peer, or is on a peer that may only have stalled.
func (d upstreamDialer) ExpectsWorker(app string) bool {
	return d.plane.Supervisor.Coming(app) || d.plane.Balancer.Coming(app, time.Now()) || d.plane.Pauses.mayReturn(app)
}

func (h *httpProxy) portWarnings() []api.Warning {
	h.mu.Lock()
	defer h.mu.Unlock()
	var out []api.Warning
	for _, key := range slices.Sorted(maps.Keys(h.ports)) {
		if p := h.ports[key]; p.err != nil {
			out = append(out, newPortWarning(h.cluster.Node, p))
		}
	}
	return out
}

func newPortWarning(node string, p sitePort) api.Warning {
	about := findings.About{Subject: node, Sites: true}
	switch owned, byApp := errors.AsType[portOwnedError](p.err); {
	case byApp:
		return findings.SitePortOfApp.New(about, p.number, p.err, owned.app, p.setting)
	case errors.Is(p.err, unix.EACCES):
		return findings.SitePortForbidden.New(about, p.number, p.err, executablePath())
	case errors.Is(p.err, unix.EADDRINUSE):
		return findings.SitePortTaken.New(about, p.number, p.err, p.setting)
	}
	return findings.SitePortClosed.New(about, p.number, p.err, p.setting)
}

func executablePath() string {
	path, err := os.Executable()
	if err != nil {
		return "meshnode"
	}
	return path
}

// Close shuts down the TCP and HTTP proxies.
func (p *Plane) Close() error {
	p.requests.handshakes.cancelAndWait()
	p.requests.predecessors.close()
	p.requests.engine.Close()
	defer p.requests.files.Close()
	defer p.requests.closeLogsAndPages()
	return p.Proxy.Close()
}

// StopAccepting closes the listeners of the matching apps and drains keep-alive connections.
func (p *Plane) StopAccepting(match func(app string) bool) {
	p.Proxy.Listeners.StopAcceptingFor(match)
	p.requests.engine.Drain()
}

// HandOver stops accepting and leaves the listeners to the process that replaces this one in an upgrade.
func (p *Plane) HandOver() {
	if len(*p.requests.sites.passthrough.Load()) > 0 { // passthrough clients still need their apps' listeners
		p.Proxy.Listeners.HandOver(func(app string) bool { return app == "" })
		p.requests.handshakes.awaitClassified()
	}
	p.Proxy.LetGo()
	p.requests.predecessors.close() // or this process would dial itself
	p.requests.engine.HandOver(p.dialSuccessor)
}
