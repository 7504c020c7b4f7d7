package random

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"meshnode/e2e/lab"
)

type clientKind string

const (
	plainHTTP   clientKind = "request"   // HTTP on new connections, with fast and slow responses
	keepAlive   clientKind = "repeated"  // the same with keep-alive, for apps whose clients are asked to disconnect before a worker exits
	multiplexed clientKind = "http2"     // the same over HTTP/2
	staticFile  clientKind = "file"      // HTTP for a fixed file
	sticky      clientKind = "faithful"  // HTTP with a sticky-session cookie
	streams     clientKind = "stream"    // long-lived upgraded connections
	guarded     clientKind = "guarded"   // HTTP for paths with redirects, header rules or access rules
	mutualTLS   clientKind = "carded"    // HTTPS with a client certificate
	proxyProto  clientKind = "header"    // HTTP after a PROXY protocol header
	datagrams   clientKind = "datagram"  // UDP with retries
	writer      clientKind = "writer"    // PUTs of a register, noted in the ledger
	reader      clientKind = "reader"    // GETs of a register, noted in the ledger
	talking     clientKind = "talking"   // WebSockets that may end, but must lose no message
	silent      clientKind = "silent"    // sends a request, and never reads or answers
	impatient   clientKind = "impatient" // HTTP that silent clients must not hold up
)

// clientTimeout exceeds the minute that, by the manual, a connection may wait while an app's only worker is replaced.
const clientTimeout = 65 * time.Second

// connLifetime is how long a client keeps a connection. It outlasts most operations, so after an upgrade the previous binary has
// connections to finish.
const connLifetime = 8 * time.Second

// loss is a failed request or a broken connection.
type loss struct {
	app, server  string
	kind         clientKind
	begun, ended time.Time
	reason       string
}

// isBoundToWorker reports whether the client depended on one worker, and so cannot outlast that worker or its server.
func (l loss) isBoundToWorker() bool { return l.kind == streams || l.kind == sticky }

func (l loss) String() string {
	return fmt.Sprintf("%s: %s to %s at %s, after %s: %s", l.app, l.kind, l.server, l.begun.UTC().Format("15:04:05.000"),
		l.ended.Sub(l.begun).Round(time.Millisecond), l.reason)
}

// clients runs the clients of all apps and counts their results.
type clients struct {
	lab    *lab.Lab
	addrs  map[string]string // by server
	store  string            // the folder in which workers keep what clients send
	ledger *ledger
	ctx    context.Context // canceled to stop all clients
	stop   context.CancelFunc
	loops  sync.WaitGroup

	isStopping atomic.Bool // a server stops in order; until the next setTargets

	mu       sync.Mutex
	open     []string            // servers that get new connections
	versions map[string][]string // acceptable versions by app; unlisted apps get no requests
	unsent   int                 // requests begun but not yet sent
	sent     map[clientKind]int
	moved    int // how often a sticky client reached a different worker
	lost     []loss
}

// startClients starts clients for every endpoint of every feature. They are idle until setTargets is called.
func startClients(l *lab.Lab, addrs map[string]string, store string, tlsConfig *tls.Config) *clients {
	c := &clients{lab: l, addrs: addrs, store: store, ledger: newLedger(), sent: make(map[clientKind]int)}
	c.ctx, c.stop = context.WithCancel(context.Background())
	for _, f := range features() {
		for _, e := range f.endpoints {
			switch e.kind {
			case plainHTTP, keepAlive, staticFile, sticky:
				c.loop(f, e, c.newClient(e.kind != keepAlive), 0)
				c.loop(f, e, c.newClient(e.kind != keepAlive), slowResponse)
			case writer, reader, impatient:
				c.loop(f, e, c.newClient(true), 0)
			case multiplexed:
				client := lab.OverHTTP2(c.newClient(false))
				c.loop(f, e, client, 0)
				c.loop(f, e, client, slowResponse)
			case guarded:
				client := c.newClient(true)
				client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
				c.loop(f, e, client, 0)
			case mutualTLS:
				client := c.newClient(true)
				client.Transport.(*http.Transport).TLSClientConfig = tlsConfig
				c.loop(f, e, client, 0)
			default:
				c.loop(f, e, nil, 0)
			}
		}
	}
	return c
}

// visit is one request or connection of a client to an endpoint.
type visit struct {
	clients  *clients
	app      string
	to       endpoint
	client   *http.Client  // nil for clients that use raw connections
	delay    time.Duration // how long the worker takes to respond
	server   string
	session  *session
	versions []string // acceptable when the visit began
	markSent func()   // called once the request is sent or has failed
}

// loop starts a client that visits the endpoint on random servers until the clients are closed.
func (c *clients) loop(f feature, e endpoint, client *http.Client, delay time.Duration) {
	use := map[clientKind]func(visit) error{plainHTTP: visitHTTP, keepAlive: visitHTTP, multiplexed: visitHTTP, staticFile: visitFile,
		sticky: visitSticky, mutualTLS: visitHTTP, guarded: visitGuarded, proxyProto: visitProxyProto, streams: visitStream,
		datagrams: visitUDP, writer: visitWriter, reader: visitReader, talking: visitTalking, silent: visitSilently,
		impatient: visitImpatiently}[e.kind]
	renewed, sess := time.Now(), &session{}
	c.loops.Go(func() {
		if client != nil {
			defer client.CloseIdleConnections()
		}
		for c.ctx.Err() == nil {
			time.Sleep(time.Duration(100+rand.IntN(200)) * time.Millisecond)
			if client != nil && time.Since(renewed) > connLifetime {
				client.CloseIdleConnections()
				renewed = time.Now()
			}
			v := visit{clients: c, app: f.name, to: e, client: client, delay: delay, session: sess}
			if !c.begin(&v) {
				continue
			}
			begun := time.Now()
			err := use(v)
			v.markSent()
			c.end(v, begun, err)
		}
	})
}

// begin picks a server for v. It returns false if the app should get no requests at present.
func (c *clients) begin(v *visit) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.versions[v.app]) == 0 || len(c.open) == 0 {
		return false
	}
	c.unsent++
	v.server = c.open[rand.IntN(len(c.open))]
	v.versions = c.versions[v.app]
	v.markSent = sync.OnceFunc(func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.unsent--
	})
	return true
}

func (c *clients) end(v visit, begun time.Time, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.sent[v.to.kind]++
	if errors.Is(err, errMoved) { // not a loss: nodes skip a worker that is silent for 0.3 s, which is common on a busy machine
		c.moved++
		return
	}
	if err != nil {
		c.lost = append(c.lost, loss{app: v.app, server: v.server, kind: v.to.kind, begun: begun, ended: time.Now(), reason: err.Error()})
	}
}

// setTargets restricts clients to the servers that are up and the apps that serve in all the given states, and accepts the app versions of
// any of them. It returns once all requests already begun have been sent.
func (c *clients) setTargets(states ...*state) {
	c.isStopping.Store(false)
	c.mu.Lock()
	c.open, c.versions = nil, make(map[string][]string)
	for _, name := range states[0].up() {
		if !slices.ContainsFunc(states, func(s *state) bool { return s.servers[name] != up }) {
			c.open = append(c.open, name)
		}
	}
	for _, name := range states[0].serving() {
		for _, s := range states {
			if !slices.Contains(s.serving(), name) {
				delete(c.versions, name)
				break
			}
			c.versions[name] = append(c.versions[name], s.apps[name].version)
		}
	}
	c.mu.Unlock()
	c.awaitSent()
}

// awaitSent waits until all requests already begun have been sent.
func (c *clients) awaitSent() {
	for deadline := time.Now().Add(clientTimeout); time.Now().Before(deadline); time.Sleep(10 * time.Millisecond) {
		c.mu.Lock()
		unsent := c.unsent
		c.mu.Unlock()
		if unsent == 0 {
			return
		}
	}
}

// excludeServer stops new connections to a server.
func (c *clients) excludeServer(server string) {
	c.mu.Lock()
	c.open = slices.DeleteFunc(slices.Clone(c.open), func(s string) bool { return s == server })
	c.mu.Unlock()
	c.awaitSent()
}

// takeLosses returns the losses since the previous call.
func (c *clients) takeLosses() []loss {
	c.mu.Lock()
	defer c.mu.Unlock()
	out := c.lost
	c.lost = nil
	return out
}

// close stops all clients and waits for their pending responses.
func (c *clients) close() {
	c.mu.Lock()
	c.versions = nil
	c.mu.Unlock()
	c.stop()
	c.loops.Wait()
}

func (c *clients) newClient(newConns bool) *http.Client {
	client := c.lab.Client(newConns)
	client.Timeout = clientTimeout
	return client
}

// acceptsVersion reports whether a version was acceptable when the visit began, or is acceptable at present.
func (v visit) acceptsVersion(version string) bool {
	v.clients.mu.Lock()
	defer v.clients.mu.Unlock()
	return slices.Contains(v.versions, version) || slices.Contains(v.clients.versions[v.app], version)
}
