package forward

import (
	"context"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"meshnode/balancer/relay"
)

const (
	maxIdle     = 256 // idle streams to one peer
	idleTimeout = 30 * time.Second
)

// Options configures a Pool.
type Options struct {
	Relay         *relay.Engine
	Dial          func(ctx context.Context, node string) (net.Conn, error)
	TravelTime    func(node string) time.Duration // is added to the time limits; may be nil
	PeerOf        func(stream net.Conn) string    // the node that opened a stream; "" if unknown
	Place         func(*Incoming)                 // receives each connection that a peer offers
	ServeRequests func(stream net.Conn)           // receives each stream on which a peer forwards HTTP requests
	Start         func(f func()) bool             // runs f in a goroutine; false if the owner is closed
	Closing       <-chan struct{}                 // closed to end all waits
	Logger        hclog.Logger
}

// Pool holds the streams (reusable connections) to and from peers. Reuse saves each forwarded client a dial and a TLS handshake.
type Pool struct {
	opts       Options
	handshakes chan struct{} // semaphore for inbound streams that have not sent their first bytes

	mu       sync.Mutex // guards all below, and every peer
	peers    map[string]*peer
	inbound  map[idleCloser]bool
	draining bool // new requests are left to the next node process
	closed   bool

	newStreams int // accepted, and not yet passed on
	lastAccept time.Time
}

// peer holds the outbound streams to one server.
type peer struct {
	name    string
	idle    []*stream // the most recently used stream comes last
	waiters waiters
	expiry  *time.Timer // nil until the first stream becomes free
	dialLimit
}

// New returns a Pool without streams. Close it before its Relay.
func New(o Options) *Pool {
	return &Pool{opts: o, handshakes: make(chan struct{}, maxHandshakes), peers: make(map[string]*peer), inbound: make(map[idleCloser]bool)}
}

// ensurePeer returns a peer's entry, creating it if necessary. The caller holds p.mu.
func (p *Pool) ensurePeer(name string) *peer {
	if p.peers[name] == nil {
		p.peers[name] = &peer{name: name, dialLimit: dialLimit{limit: initialDials}}
	}
	return p.peers[name]
}

// prunePeer deletes an entry that has no streams, dials or waiters. The caller holds p.mu.
func (p *Pool) prunePeer(dest *peer) {
	if dest.expiry == nil && dest.waiters.isEmpty() && dest.dialing == 0 {
		delete(p.peers, dest.name)
	}
}

// takeStream returns an idle stream, or nil. While requests are queued, the idle streams are reserved for Pool.wait.
func (p *Pool) takeStream(node string) *stream {
	p.mu.Lock()
	defer p.mu.Unlock()
	if dest := p.peers[node]; dest != nil && len(dest.idle) > 0 && dest.waiters.isEmpty() {
		return dest.takeIdle()
	}
	return nil
}

func (dest *peer) takeIdle() (s *stream) {
	s, dest.idle = dest.idle[len(dest.idle)-1], dest.idle[:len(dest.idle)-1]
	return s
}

func (p *Pool) putStream(s *stream) {
	p.mu.Lock()
	defer p.mu.Unlock()
	dest := p.ensurePeer(s.node)
	if dest.expiry == nil {
		dest.expiry = time.AfterFunc(idleTimeout, func() { p.expireIdle(dest) })
	}
	if p.draining || len(dest.idle) >= maxIdle {
		s.wire.Close()
		return
	}
	dest.streamFreed()
	s.idleSince = dest.lastFreed
	dest.idle = append(dest.idle, s)
	p.serveWaiters(dest)
}

func (p *Pool) expireIdle(dest *peer) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if dest.closeIdle(idleTimeout); len(dest.idle) > 0 {
		dest.expiry.Reset(idleTimeout)
		return
	}
	dest.expiry = nil
	p.prunePeer(dest)
}

func (dest *peer) closeIdle(minAge time.Duration) {
	for len(dest.idle) > 0 && time.Since(dest.idle[0].idleSince) >= minAge {
		dest.idle[0].wire.Close()
		dest.idle = slices.Delete(dest.idle, 0, 1)
	}
}

func (p *Pool) removeStream(s *stream) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if dest := p.peers[s.node]; dest != nil {
		dest.idle = slices.DeleteFunc(dest.idle, func(idle *stream) bool { return idle == s })
	}
}

// Drop closes the idle streams to a node.
func (p *Pool) Drop(node string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if dest := p.peers[node]; dest != nil {
		dest.closeIdle(0)
	}
}

// Drain leaves new requests to the next node process. Idle streams close immediately, busy streams when their connections end.
func (p *Pool) Drain() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.draining = true
	for r := range p.inbound {
		r.closeIfIdle()
	}
	for _, dest := range p.peers {
		dest.closeIdle(0)
	}
}

// Close drains the pool and also refuses new streams. Busy streams end when the relay closes.
func (p *Pool) Close() {
	p.mu.Lock()
	p.closed = true
	p.mu.Unlock()
	p.Drain()
}
