package web

import (
	"cmp"
	"context"
	"math/rand/v2"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"meshnode/balancer/relay"
	"meshnode/balancer/shares"
	"meshnode/balancer/stats"
	"meshnode/balancer/web/http1"
	"meshnode/balancer/web/http2"
)

// WorkerConn is a connection to a worker.
type WorkerConn struct {
	Side relay.Side // Side is the socket.
	Port int        // Port is the one that the worker believes it listens on.
	// Accepted reports whether the worker has accepted the connection; until then it has read nothing. nil means accepted.
	Accepted func() bool
	// Moved, if set, reports whether the connection was passed to another worker because this one was not accepting.
	Moved func() bool
	// Crashed, if set, reports whether the worker has exited or is exiting.
	Crashed func() bool
	// OnNoResponse, if set, is called if the worker closes the connection without responding to the first request. It must not block.
	OnNoResponse func()
	// OnSilence, if set, is called once for a request on the reused connection that has no response after a while. It must not block.
	OnSilence func()
	// ReadsClientHeader is set if the worker reads the client's address from a Meshnode-Client header in each request.
	ReadsClientHeader bool
	// OneRequest prevents reuse, because the worker would attribute all requests to the first client.
	OneRequest bool
	// Header, if set, is a PROXY protocol header to send first. The connection then serves only that client.
	Header []byte
}

// Endpoint identifies the worker and port to connect to.
type Endpoint struct {
	App, Worker string
	Port        int            // Port is 0 for the app's main port.
	Local       netip.AddrPort // Local is the address the client connected to; set only for the PROXY protocol.
}

// Dialer connects to the targets that the balancer picks.
type Dialer interface {
	// DialWorker connects to a local worker without blocking. first is the client of the first request. exclusive is set if no further
	// HTTP/1.1 request is expected on the connection: for a protocol upgrade, and for gRPC.
	DialWorker(to Endpoint, first netip.AddrPort, exclusive bool) (WorkerConn, error)
	// DialPeer opens a stream to the engine of another node. It may block.
	DialPeer(ctx context.Context, node string) (relay.Side, error)
	// ExpectsWorker reports whether a worker of the app will be available soon, so that requests should wait.
	ExpectsWorker(app string) bool
}

// Options configures an Engine.
type Options struct {
	Node   string // Node is this node's name.
	Relay  *relay.Engine
	Dialer Dialer
	Logger hclog.Logger
	// Secrets returns the cookie keys. The first signs new cookies; a cookie signed with another is honored and then replaced.
	Secrets func() [][]byte
	// WrapsSessions, if set, reports whether the app's new session IDs get an envelope that names their worker.
	WrapsSessions func(app string) bool
	// TLSPort, if set, returns the port that serves host over TLS, or 0 if there is none yet.
	TLSPort func(host string) int
	// VerifyCert reports whether a client's chain leads to one of the authorities, and returns its certificate in RFC 9440 format.
	VerifyCert func(chain [][]byte, authorities string) (cert string, ok bool)
	// MaxStreams limits the HTTP/2 streams of all clients, each of which may need a descriptor; 0 = no limit.
	MaxStreams int
	// Unrouted, if set, counts requests that are refused before they are matched to a site.
	Unrouted *stats.Counter
	// OnRedirectLoop, if set, is called for a redirect to HTTPS that an untrusted proxy's visitor has used already. It must not block.
	OnRedirectLoop func(app string, proxy netip.Addr)
	// IsHashed reports whether a path stands for the same bytes in every release. Routes with Hashed need it.
	IsHashed func(path string) bool
	// Challenge, if set, returns the response to an ACME HTTP challenge.
	Challenge func(host, path string) (string, bool)
}

type drainState struct {
	draining  atomic.Bool              // close client connections after their next response
	closeIdle atomic.Bool              // also close idle client connections
	successor atomic.Pointer[DialFunc] // set by HandOver
}

// Engine is the HTTP reverse proxy. It spreads client connections over the relay's event loops.
type Engine struct {
	asks      atomic.Int64 // see maxAsks
	opts      Options
	log       hclog.Logger
	shards    []*shard
	nextShard atomic.Uint32
	table     atomic.Pointer[Table]
	drainState
	keepAlive    atomic.Int64 // client idle timeout in nanoseconds
	stats        counters
	wg           sync.WaitGroup
	compressors  compressorPool
	streamShares shares.Table // which clients hold the HTTP/2 streams
	done         chan struct{}
	started      time.Time

	mu     sync.Mutex // guards all below
	closed bool
}

type counters struct {
	open, requests, failed, retried, hidden, limited, evicted atomic.Int64

	sessions, streams, dialWaits   atomic.Int64
	droppedChecks, stored, unasked atomic.Int64
	http2                          http2.Stats
}

// Stats holds the engine's gauges and cumulative counters.
type Stats struct {
	Open      int64 // open client connections
	Requests  int64 // requests dispatched or refused
	Failed    int64 // requests that got a proxy error because no worker responded
	Retried   int64 // retries on another connection
	Hidden    int64 // 5xx responses of failing targets, hidden by a retry elsewhere
	Limited   int64 // requests refused by a rate limit
	Evicted   int64 // clients dropped from a full rate limit table
	Sessions  int64 // open HTTP/2 connections
	Streams   int64 // HTTP/2 requests in progress
	DialWaits int64 // requests that queued to dial a peer
	HTTP2     *http2.Stats

	EvictedStreams uint64 // HTTP/2 streams reset to make room for another client
	DroppedChecks  int64  // requests refused because too many passwords were waiting for their check
	Uncompressed   int64  // responses for which no compressor was free
	Stored         int64  // responses from memory
	Unasked        int64  // requests for another release's file that went to a worker, because too many waited for the app's consent
}

// New returns an engine that runs on the event loops of opts.Relay. Close the engine before the relay.
func New(opts Options) *Engine {
	e := &Engine{opts: opts, log: opts.Logger.Named("web"), done: make(chan struct{}), started: time.Now()}
	e.table.Store(NewTable(nil))
	e.SetKeepAlive(defaultKeepAlive)
	for _, l := range opts.Relay.Loops() {
		s := &shard{engine: e, loop: l, idle: make(map[target]*idlePool), retired: make(map[target]time.Duration),
			readBuf: make([]byte, readBufSize, relay.LargeSize), writeBuf: make([]byte, 0, readBufSize+http1.MaxHeaderBytes),
			frameBuf: make([]byte, http1.ChunkHeadroom, relay.LargeSize+http1.MaxHeaderBytes)}
		s.fixed = newFixedHeaders()
		s.dials = make(map[target]*dialQueue)
		s.http2 = &http2State{shared: http2.LoopState{Now: l.Now, Stats: &e.stats.http2}, workers: make(map[target]*sessionPool)}
		e.shards = append(e.shards, s)
		l.Run(func() { l.OnTick(s.checkTimeouts) })
	}
	return e
}

// SetTable replaces the route table for subsequent requests.
func (e *Engine) SetTable(t *Table) {
	var proxies []netip.Prefix
	for _, site := range t.apps {
		proxies = append(proxies, site.Trusted...)
	}
	e.streamShares.SetProxies(proxies)
	e.table.Store(t)
}

// SetKeepAlive sets the idle timeout of client connections, including open ones.
func (e *Engine) SetKeepAlive(d time.Duration) { e.keepAlive.Store(int64(d)) }

// Stats returns a snapshot of the counters.
func (e *Engine) Stats() Stats {
	c := &e.stats
	return Stats{c.open.Load(), c.requests.Load(), c.failed.Load(), c.retried.Load(), c.hidden.Load(),
		c.limited.Load(), c.evicted.Load(),
		c.sessions.Load(), c.streams.Load(), c.dialWaits.Load(), &c.http2,
		e.streamShares.Stats().Evicted, c.droppedChecks.Load(), e.compressors.denied.Load(), c.stored.Load(), c.unasked.Load()}
}

// Serve takes ownership of a connection and serves its requests. It does not block.
func (e *Engine) Serve(in Incoming) {
	if in.OnFirstLoop && len(e.shards) == 1 {
		e.shards[0].addClient(in)
		return
	}
	s := e.shards[int(e.nextShard.Add(1))%len(e.shards)]
	if !s.loop.Run(func() { s.addClient(in) }) {
		in.close()
	}
}

// Retire closes the idle connections to a worker that is about to stop.
func (e *Engine) Retire(app, worker string) {
	for _, s := range e.shards {
		s.loop.Run(func() { s.retireWorker(app, worker) })
	}
}

// peerNoticeDelay is how long peers may take to learn of a shutdown. Until then, any of their streams may have a request in flight.
const peerNoticeDelay = time.Second

// Drain closes idle client connections immediately and busy ones after their response.
func (e *Engine) Drain() {
	e.draining.Store(true)
	e.closeIdle.Store(true)
	for _, s := range e.shards {
		s.loop.Run(func() {
			s.peersNotifiedAt = cmp.Or(s.peersNotifiedAt, s.now()+peerNoticeDelay)
			s.forEachClient(func(c *client) {
				if !c.closeIfIdle() && c.state == clientMultiplexed {
					c.session.conn.Shutdown()
				}
			})
		})
	}
}

// Close stops background goroutines and waits for them. Connections stay open until the relay is closed.
func (e *Engine) Close() {
	e.mu.Lock()
	if !e.closed {
		close(e.done)
	}
	e.closed = true
	e.mu.Unlock()
	e.wg.Wait()
}

// tryGo runs f in a goroutine that Close waits for. It returns false if the engine is closed.
func (e *Engine) tryGo(f func()) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	if !e.closed {
		e.wg.Go(f)
	}
	return !e.closed
}

const readBufSize = 64 << 10

// shard holds the connections and buffers of one event loop. Only that loop may access them.
type shard struct {
	engine            *Engine
	loop              *relay.Loop
	clients           []*client
	idle              map[target]*idlePool
	retired           map[target]time.Duration // stopping workers, with the expiry of each entry
	readBuf, writeBuf []byte
	frameBuf          []byte // for converting body framing
	req               http1.Request
	resp              http1.Response
	dials             map[target]*dialQueue
	freeList          []*exchange
	spareBodies       [][]byte
	macs              macCache // for signing cookies
	scratch           scratch
	fixed             fixedHeaders
	http2             *http2State

	peersNotifiedAt time.Duration // when peers will have learned of the drain; 0 until Drain
}

type scratch struct {
	path       []byte // normalized path, if it differs from the original
	id         [16]byte
	age        [20]byte
	logLine    []byte
	storeKey   []byte
	file       [maxFirstWrite]byte // is free again after the response's first write
	pathForms  pathForms
	date       []byte // cached Date header for dateSecond
	dateSecond int64
	login
}

func (s *shard) now() time.Duration { return s.loop.Now() }

// forEachClient iterates backwards because f may close any client, which moves the last client to the freed index.
func (s *shard) forEachClient(f func(*client)) {
	for i := len(s.clients) - 1; i >= 0; i-- {
		if i < len(s.clients) {
			f(s.clients[i])
		}
	}
}

func (s *shard) checkTimeouts() {
	now := s.now()
	s.forEachClient(func(c *client) { c.checkTimeouts(now) })
	s.http2.forEachSession(func(w *workerSession) { w.conn.Tick(sessionIdleTimeout) })
	for _, pool := range s.idle {
		for len(pool.conns) > 0 && now >= pool.conns[0].idleDeadline {
			pool.conns[0].sock.Close(false)
		}
	}
	for t, until := range s.retired {
		if now >= until {
			delete(s.retired, t)
		}
	}
}

func randUint64() uint64 { return rand.Uint64() }
