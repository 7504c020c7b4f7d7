package forward

import (
	"context"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"meshnode/balancer/proxy/relay"
)

const (
	maxIdle     = 256 // idle streams to one peer
	idleTimeout = 30 * time.Second
)

// Options are what a Pool needs.
type Options struct {
	Relay    *relay.Engine
	Dial     func(ctx context.Context, node string) (net.Conn, error)
	Reuses   func(node string) bool       // Reuses is false for nodes of the first release.
	Eager    func(node string) bool       // Eager nodes take a client's first bytes together with the request.
	PeerOf   func(stream net.Conn) string // PeerOf names the node that opened a stream, "" if it is unknown.
	Place    func(*Incoming)              // Place gets each connection that a peer offers.
	Requests func(stream net.Conn)        // Requests gets each stream on which a peer forwards HTTP requests.
	Start    func(f func()) bool          // Start runs f in a goroutine; false means that the owner is closed.
	Closing  <-chan struct{}              // Closing ends all waits.
	Logger   hclog.Logger
}

// Pool holds the streams between this server and its peers. Reuse saves each connection a dial and a TLS handshake.
type Pool struct {
	o         Options
	greetings chan struct{} // one token for each inbound stream whose first bytes are awaited

	mu       sync.Mutex // guards all below, and every peer
	peers    map[string]*peer
	inbound  map[responder]bool
	draining bool // the next process takes the next requests
	closed   bool
	epoch    int // streams of an earlier epoch have another kind of encryption, and are not reused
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
	return &Pool{o: o, greetings: make(chan struct{}, maxGreetings), peers: make(map[string]*peer), inbound: make(map[responder]bool)}
}

// peer returns the entry of a server, which it creates if necessary. The lock is held.
func (p *Pool) peer(name string) *peer {
	if p.peers[name] == nil {
		p.peers[name] = &peer{name: name, dialLimit: dialLimit{limit: initialDials}}
	}
	return p.peers[name]
}

// prune deletes an entry that has no streams, dials or waiters. The lock is held.
func (p *Pool) prune(to *peer) {
	if to.expiry == nil && to.waiters.isEmpty() && to.dialing == 0 {
		delete(p.peers, to.name)
	}
}

// take returns an idle stream, or nil. While others wait, the idle streams are a reserve that only wait hands out.
func (p *Pool) take(node string) *stream {
	p.mu.Lock()
	defer p.mu.Unlock()
	if to := p.peers[node]; to != nil && len(to.idle) > 0 && to.waiters.isEmpty() {
		return to.takeIdle()
	}
	return nil
}

func (to *peer) takeIdle() (s *stream) {
	s, to.idle = to.idle[len(to.idle)-1], to.idle[:len(to.idle)-1]
	return s
}

// put gives a free stream to the first waiter, or keeps it idle.
func (p *Pool) put(s *stream) {
	p.mu.Lock()
	defer p.mu.Unlock()
	to := p.peer(s.node)
	if to.expiry == nil {
		to.expiry = time.AfterFunc(idleTimeout, func() { p.expire(to) })
	}
	if s.epoch != p.epoch || p.draining || len(to.idle) >= maxIdle {
		s.line.Close()
		return
	}
	to.streamFreed()
	s.idleSince = to.lastFreed
	to.idle = append(to.idle, s)
	p.serveWaiters(to)
}

// expire closes the streams that have been idle for too long.
func (p *Pool) expire(to *peer) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if to.closeIdle(idleTimeout); len(to.idle) > 0 {
		to.expiry.Reset(idleTimeout)
		return
	}
	to.expiry = nil
	p.prune(to)
}

func (to *peer) closeIdle(minAge time.Duration) {
	for len(to.idle) > 0 && time.Since(to.idle[0].idleSince) >= minAge {
		to.idle[0].line.Close()
		to.idle = slices.Delete(to.idle, 0, 1)
	}
}

// remove takes a closed stream out of the pool.
func (p *Pool) remove(s *stream) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if to := p.peers[s.node]; to != nil {
		to.idle = slices.DeleteFunc(to.idle, func(idle *stream) bool { return idle == s })
	}
}

// Drop closes the idle streams to a node. With an empty name it closes the idle streams to all nodes, and the busy
// streams when their connections end.
func (p *Pool) Drop(node string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if node == "" {
		p.epoch++
	}
	for _, to := range p.peers {
		if node == "" || to.name == node {
			to.closeIdle(0)
		}
	}
}

// LetGo leaves the next requests to the next process. Idle streams close now, busy streams when their connections end.
func (p *Pool) LetGo() {
	p.mu.Lock()
	p.draining = true
	for r := range p.inbound {
		r.closeIfIdle()
	}
	p.mu.Unlock()
	p.Drop("")
}

// Close is LetGo, and refuses new streams too. Busy streams end with the relay.
func (p *Pool) Close() {
	p.mu.Lock()
	p.closed = true
	p.mu.Unlock()
	p.LetGo()
}
