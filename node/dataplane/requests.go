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

	"meshnode/node/api/findings"

	"golang.org/x/sys/unix"

	"meshnode/balancer/proxy"
	"meshnode/balancer/proxy/handshake"
	"meshnode/balancer/proxy/nonblock"
	"meshnode/balancer/proxy/relay"
	"meshnode/balancer/proxy/web"
	"meshnode/mesh/mux"
	"meshnode/node/api"
	"meshnode/node/dataplane/files"
	"meshnode/node/host/procfs"
	"meshnode/node/supervisor"
	"meshnode/node/supervisor/nodeipc"
	"meshnode/store/spec"
)

// Names of the listeners that all apps with hosts have in common. They are no app's own.
const (
	keyWeb    = "http"
	keyWebTLS = "https"
)

// requestsSince is the least of what a node understands of crossing connections (mesh.Member.Forwards) that takes streams of requests.
const requestsSince = 2

// requests is how requests of HTTP reach workers and peers.
type requests struct {
	base
	plane  *Plane
	routes *routes
	engine *web.Engine
	files  *files.Server
	own    atomic.Pointer[map[string]bool] // apps on whose own ports each request is placed for itself
	greets greets
	sites  sites
	// vacated is closed when this process has given up the peer port. Until then a stream to this server would come back to it.
	vacated chan struct{}
	// peerStreams counts the open streams from other servers. The proxy counts only clients, and the engine no WebSockets.
	peerStreams atomic.Int64

	mu    sync.Mutex // guards all below, and is held while own and the engine's table are made anew
	ports map[string]port
}

// port is an address that is open for all apps with hosts.
type port struct {
	addr    string // empty = it is not open
	number  string
	setting string // that names it
	fault   error  // why it is not open
}

// begin has requests served over the data path's relay. Nothing is served before.
func (q *requests) begin(p *Plane, carrier *relay.Engine) {
	q.base, q.routes, q.plane, q.ports = p.base, p.routes, p, make(map[string]port)
	q.vacated = make(chan struct{})
	q.greets.begin()
	q.sites.through.Store(&map[string]string{}) // an upgrade may come before the first configuration
	q.files = files.New()
	p.routes.retire = func(w supervisor.Worker) { q.engine.Retire(w.App, w.ID) }
	p.routes.learns = func(app string) {
		if _, known := q.known(app); !known {
			q.follow()
		}
	}
	q.engine = web.New(web.Options{Unrouted: &p.Counters.Unrouted,
		Node: p.cluster.Node, Relay: carrier, Ways: ways{q}, Secrets: p.secrets, Secure: q.secure, Challenge: p.o.TLS.Challenge,
		Logger:     p.log,
		MaxStreams: proxy.RelayLimit()})
}

// secrets are the keys of cookies. Without a cluster key it is the cluster's name, which no client is told.
func (p *Plane) secrets() [][]byte {
	if keys := p.o.Cookies(); keys != nil {
		return keys
	}
	return [][]byte{[]byte(p.cluster.State().ID)}
}

// open opens a port that apps with hosts have in common, or closes it.
func (q *requests) open(c *spec.Cluster, key, setting string, wanted bool) {
	addr, now := net.JoinHostPort(q.o.Settings.AppBind, c.Setting(setting)), q.ports[key]
	if now.addr != "" && (!wanted || now.addr != addr || q.cluster.Draining.Load()) {
		q.Proxy.Listeners.Unlisten("", key)
		now = port{}
	}
	if wanted && now.addr == "" && !q.cluster.Draining.Load() {
		number, _ := strconv.Atoi(c.Setting(setting))
		if now.fault = q.listen(key, addr, number); now.fault == nil {
			now.addr = addr
		}
		now.setting, now.number = setting, c.Setting(setting)
	}
	if number, _ := strconv.Atoi(now.number); now.addr != "" {
		sitePorts{q.routes}.yield(number) // now that clients are served here
	}
	q.ports[key] = now
}

// portOfAppError says that an app keeps a port of all sites for itself.
type portOfAppError struct{ app string }

func (e portOfAppError) Error() string { return "the app " + e.app + " has that port for itself" }

func (q *requests) listen(key, addr string, port int) error {
	q.routes.clear("", port)
	if app, held := (sitePorts{q.routes}).holder(port); held {
		return portOfAppError{app}
	}
	_, err := q.Proxy.Listeners.Listen("", key, "tcp", addr)
	if errors.Is(err, unix.EADDRINUSE) && (sitePorts{q.routes}).yield(port) {
		_, err = q.Proxy.Listeners.Listen("", key, "tcp", addr)
	}
	return err
}

// retry tries again what could not be opened.
func (q *requests) retry() {
	if len(q.warnings()) > 0 {
		q.follow()
	}
}

// Wants implements proxy.Requests.
func (q *requests) Wants(app, _ string) bool {
	wants, _ := q.known(app)
	return wants || app == ""
}

// known tells whether requests on an app's own ports are placed one by one.
func (q *requests) known(app string) (one, known bool) {
	if own := q.own.Load(); own != nil {
		one, known = (*own)[app]
	}
	return one, known
}

// Serve implements proxy.Requests.
func (q *requests) Serve(v proxy.HTTPClient) {
	if v.App == "" && v.Key == keyWebTLS {
		q.greet(v)
		return
	}
	q.engine.Serve(web.Arrival{Side: relay.Side{FD: v.FD}, Client: v.Client, Local: v.Local, App: v.App, Over: v.Over, Here: v.Here})
}

// Peer implements proxy.Requests.
func (q *requests) Peer(stream net.Conn) {
	side, err := relay.SideOf(stream)
	if err != nil {
		stream.Close()
		return
	}
	q.peerStreams.Add(1)
	q.engine.Serve(web.Arrival{Side: side, Peer: cmp.Or(mux.NameOf(stream), "a peer"), Over: func() { q.peerStreams.Add(-1) }})
}

// ways implements web.Ways.
type ways struct{ *requests }

var errNobody = errors.New("the worker listens on nothing")

// Worker implements web.Ways.
func (q ways) Worker(to web.At, first netip.AddrPort, alone bool) (web.Way, error) {
	w, ok := q.routes.taking(to.Worker)
	if !ok {
		return web.Way{}, errNobody
	}
	crashed, silent := func() bool { return w.PID > 0 && procfs.Ending(w.PID) }, func() { q.silent(to) }
	if w.Channel == nil {
		at, version := targetOf(w).at, targetOf(w).Header()
		if to.Port != 0 {
			at, version = netip.AddrPortFrom(at.Addr(), uint16(to.Port)), 0
		}
		header, err := version.For(first, to.Local)
		if err != nil {
			return web.Way{}, fmt.Errorf("write a PROXY protocol header: %w", err)
		}
		fd, ours, ok := nonblock.Dial(at)
		if !ok {
			return web.Way{}, errNobody
		}
		if m := w.Monitor(); m != nil {
			m.Track(fd)
		}
		var moved atomic.Bool
		if to.Port == 0 {
			proxy.WorkerConn{App: to.App, Worker: to.Worker, Client: first, Ours: ours, Moved: func() { moved.Store(true) }}.Watch(q.plane.Proxy)
		}
		return web.Way{Side: relay.Side{FD: fd}, Moved: moved.Load, Crashed: crashed, Silent: silent, Header: header}, nil
	}
	key, ok := q.routes.keyFor(to)
	if !ok {
		return web.Way{}, errNobody
	}
	fds, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
	if err != nil {
		return web.Way{}, fmt.Errorf("connect to a worker: %w", err)
	}
	defer unix.Close(fds[1]) // a message that was sent holds the socket
	var taken atomic.Bool
	way := web.Way{Side: relay.Side{FD: fds[0]}, Taken: taken.Load, Crashed: crashed, Silent: silent}
	outcome := func(o nodeipc.Outcome) { taken.Store(o == nodeipc.Accepted) }
	way.Told = w.Channel.TakesRequests(key) && !alone
	// The preload script gives such a connection the first client's address for good, also if the app declines the upgrade.
	way.OneRequest = !way.Told && w.Channel.Preloaded()
	if err = w.Channel.OfferWith(key, fds[1], nodeipc.Note{Remote: first, Requests: way.Told}, outcome); err != nil {
		unix.Close(fds[0])
	}
	return way, err
}

// Peer implements web.Ways.
func (q ways) Peer(ctx context.Context, node string) (relay.Side, error) {
	if q.cluster.Members()[node].Forwards < requestsSince {
		return relay.Side{}, fmt.Errorf("%s is of an older version, and takes no requests", node)
	}
	if node == q.cluster.Node {
		select {
		case <-q.vacated:
		case <-ctx.Done():
			return relay.Side{}, ctx.Err()
		}
	}
	stream, err := q.plane.dialForward(ctx, node)
	if err != nil {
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

// Coming implements web.Ways.
func (q ways) Coming(app string) bool {
	return q.plane.Supervisor.Coming(app) || q.plane.Balancer.Coming(app, time.Now())
}

// warnings say why the ports of all sites are not open.
func (q *requests) warnings() []api.Warning {
	q.mu.Lock()
	defer q.mu.Unlock()
	var out []api.Warning
	for _, key := range slices.Sorted(maps.Keys(q.ports)) {
		if p := q.ports[key]; p.fault != nil {
			out = append(out, portWarning(q.cluster.Node, p))
		}
	}
	return out
}

// portWarning says why a port of all sites is not open.
func portWarning(node string, p port) api.Warning {
	about := findings.About{Subject: node, Sites: true}
	switch held, byApp := errors.AsType[portOfAppError](p.fault); {
	case byApp:
		return findings.SitePortOfApp.New(about, p.number, p.fault, held.app, p.setting)
	case errors.Is(p.fault, unix.EACCES):
		return findings.SitePortForbidden.New(about, p.number, p.fault, program())
	case errors.Is(p.fault, unix.EADDRINUSE):
		return findings.SitePortTaken.New(about, p.number, p.fault, p.setting)
	}
	return findings.SitePortClosed.New(about, p.number, p.fault, p.setting)
}

// program is the file that this process runs.
func program() string {
	path, err := os.Executable()
	if err != nil {
		return "meshnode"
	}
	return path
}

// Close ends the data path of connections and requests.
func (p *Plane) Close() error {
	p.requests.greets.end()
	p.requests.engine.Close()
	defer p.requests.files.Close()
	defer p.requests.closeJournals()
	return p.Proxy.Close()
}

// StopAccepting closes all client addresses, and has clients leave that ask one thing after the other; see proxy.Server.StopAccepting.
func (p *Plane) StopAccepting(match func(app string) bool) {
	p.Proxy.Listeners.StopAcceptingFor(match)
	p.requests.engine.Drain()
}

// LetGo leaves the client addresses to a successor of this process; see proxy.Server.LetGo.
func (p *Plane) LetGo() {
	if len(*p.requests.sites.through.Load()) > 0 { // clients of port 443 are passed to the listeners of such apps
		p.Proxy.Listeners.LetGoOf(func(app string) bool { return app == "" })
		p.requests.greets.awaitSorted()
	}
	p.Proxy.LetGo()
	p.requests.engine.Yield()
}

// Vacated says that this process has closed the peer port after LetGo, so that requests can be passed to its successor.
func (p *Plane) Vacated() { close(p.requests.vacated) }
