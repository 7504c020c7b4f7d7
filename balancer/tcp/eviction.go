package tcp

import (
	"net/netip"
	"sync/atomic"
	"time"

	"meshnode/balancer/relay/nonblock"
	"meshnode/balancer/shares"
)

// staleHeaderAge is the age from which an incomplete PROXY protocol header yields to any newcomer. A proxy sends its header at once.
const staleHeaderAge = 250 * time.Millisecond

// Evictions counts the connections that were reset to make room for another.
type Evictions struct {
	Connections uint64 // at the limit on relays or descriptors
	Headers     uint64 // at the limit on incomplete PROXY protocol headers
}

// Evictions returns the totals since the start.
func (s *Server) Evictions() Evictions {
	return Evictions{Connections: s.relayShares.Stats().Evicted, Headers: s.headerShares.Stats().Evicted}
}

// SetProxies names the trusted proxies of all apps. Their connections are never evicted, nor are those of local programs to a database.
func (s *Server) SetProxies(networks []netip.Prefix) { s.relayShares.SetProxies(networks) }

// relayShare is a connection's entry in Server.relayShares. Whoever evicts the entry gets the connection's relay token.
type relayShare struct {
	entry   shares.Entry
	isAdded bool
	fd      atomic.Int64 // the descriptor that the client's socket has now
}

func (r *relayShare) noteDescriptor(fd int) { r.fd.Store(int64(fd)) }

// evictForRelay takes the relay token of a client that holds far more. A connection from a peer neither evicts nor is evicted: its
// socket is on the server that accepted it, which applies the shares.
func (c *conn) evictForRelay() bool {
	if c.in != nil || !c.s.relayShares.EvictFor(c.client.Addr()) {
		return false
	}
	now := time.Now()
	c.s.relayEvictedAt.Store(&now)
	return true
}

// areRelaysContested reports a recent eviction. A connection that cannot evict then must not wait for a relay, because its listener
// would accept no other client meanwhile.
func (s *Server) areRelaysContested() bool {
	at := s.relayEvictedAt.Load()
	return at != nil && time.Since(*at) < shortageMemory
}

func (c *conn) canEvictForRelay() bool {
	return c.in == nil && c.s.relayShares.CanEvictFor(c.client.Addr())
}

// holdRelay records that c has a relay token. An eviction resets the socket in the kernel, so that whoever owns it by then, a handshake,
// the HTTP engine or the relay, cleans up as after a reset by the client.
func (c *conn) holdRelay() {
	c.relay = true
	if c.in != nil {
		return
	}
	cookie := nonblock.SocketCookie(c.fd)
	if cookie == 0 {
		return
	}
	c.share.isAdded = true
	c.share.noteDescriptor(c.fd)
	c.s.relayShares.Add(&c.share.entry, c.client.Addr(), func() {
		nonblock.WithSocket(int(c.share.fd.Load()), cookie, nonblock.Disconnect)
	})
}

// releaseShare reports whether c still has its relay token.
func (c *conn) releaseShare() bool {
	wasAdded := c.share.isAdded
	c.share.isAdded = false
	return !wasAdded || c.s.relayShares.Remove(&c.share.entry)
}

// evictForDescriptor makes up for one of the last descriptors, which client has got. Connections and HTTP/2 streams together can use up
// the descriptors before either reaches its own limit.
func (s *Server) evictForDescriptor(client netip.Addr) bool {
	if !s.relayShares.EvictFor(client) {
		return false
	}
	<-s.relays
	return true
}

// takeHeaderToken blocks until there is a token in s.awaited for sender, free or from an eviction. It returns false if the server closes.
func (s *Server) takeHeaderToken(sender netip.Addr) bool {
	for {
		select {
		case s.awaited <- struct{}{}:
			return true
		default:
		}
		if s.headerShares.EvictFor(sender) {
			return true
		}
		select {
		case s.awaited <- struct{}{}:
			return true
		case <-time.After(staleHeaderAge / 10):
		case <-s.closing:
			return false
		}
	}
}
