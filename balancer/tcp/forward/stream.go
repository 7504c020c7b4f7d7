package forward

import (
	"net"
	"sync"
	"time"

	"meshnode/balancer/relay"
	"meshnode/balancer/relay/nonblock"
	"meshnode/balancer/tcp/handshake"
)

const (
	maxFirstBytes = 2 << 10         // client bytes sent along with a request
	cancelTimeout = 5 * time.Second // for the response to a cancelled request
)

// Stream leads to a peer that has accepted a connection.
type Stream interface {
	// Carry relays the client connection to the peer. After an error the caller still owns the socket.
	Carry(client relay.Endpoint) error
	// Close withdraws the accepted connection from the peer.
	Close() error
}

// stream is the requesting end of a reusable connection to a peer. Each request offers the peer one client connection.
type stream struct {
	pool      *Pool
	node      string
	wire      *relay.PeerStream
	idleSince time.Time // guarded by the pool's lock

	mu        sync.Mutex // guards all below
	isReused  bool       // it has completed a request
	pending   *Request
	withdrawn bool // the last connection was withdrawn, and the peer has not ended it yet
	sent      int  // client bytes sent with the last request
}

// openStream dials a peer. The preface handshake.Line announces forwarded connections.
func (p *Pool) openStream(node string) (*stream, error) {
	c, err := p.dial(node)
	if err != nil {
		return nil, err
	}
	s := &stream{pool: p, node: node}
	s.mu.Lock() // the loop may call s at once
	defer s.mu.Unlock()
	s.wire, err = p.moveToLoop(c, node, s, handshake.Line())
	return s, err
}

// moveToLoop hands a connection to the relay's event loop. It closes the connection on error.
func (p *Pool) moveToLoop(c net.Conn, node string, h relay.StreamHandler, preface []byte) (*relay.PeerStream, error) {
	side, err := relay.SideOf(c)
	if err != nil {
		c.Close()
		return nil, err
	}
	return p.opts.Relay.NewPeerStream(side, node, h, preface)
}

// sendRequest returns false if the stream is broken and the request may be retried on another stream.
func (s *stream) sendRequest(req *Request) bool {
	s.mu.Lock()
	if !req.setStateUnlessEnded(stateSent, s) {
		s.mu.Unlock()
		s.pool.putStream(s)
		return true
	}
	first := req.client.FirstWords(make([]byte, maxFirstBytes))
	s.pending, s.sent = req, len(first)
	msg := req.client.Preamble().Append(nil)
	s.mu.Unlock()
	if s.wire.SendRequest(msg, first) == nil {
		return true
	}
	s.wire.Close()
	taken, _ := s.takePending()
	return taken != req // true if OnClosed has already handled the request
}

func (s *stream) takePending() (req *Request, isReused bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	req, s.pending = s.pending, nil
	return req, s.isReused
}

// cancelRequest returns false if the response has already arrived. It keeps the stream open for a while, because a peer that is short of
// CPU cannot afford another handshake.
func (s *stream) cancelRequest(req *Request) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.pending != req {
		return false
	}
	if s.withdrawn = true; s.wire.Withdraw() != nil {
		s.wire.Close()
	}
	time.AfterFunc(cancelTimeout, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.pending == req {
			s.wire.Close()
		}
	})
	return true
}

// OnMessage implements relay.StreamHandler. Each message is a response from the peer.
func (s *stream) OnMessage(msg []byte) (pause bool) {
	if len(msg) != 1 {
		s.wire.Close()
		return false
	}
	status := msg[0]
	final := status == handshake.Accepted || status == handshake.Refused
	s.mu.Lock()
	req, cancelled := s.pending, s.withdrawn
	if final {
		s.pending = nil
		s.isReused = true
		s.withdrawn = s.withdrawn && status == handshake.Accepted
	}
	s.mu.Unlock()
	isKnown := final || status == handshake.Queued
	if req == nil || !isKnown {
		s.wire.Close()
		return false
	}
	req.recordResponse(status)
	if status == handshake.Refused {
		s.pool.putStream(s)
		req.deliverResult(nil, ErrRefused)
	}
	return status == handshake.Accepted && !cancelled && req.deliverResult(s, nil)
}

// OnWithdrawn implements relay.StreamHandler. The peer has ended a withdrawn connection.
func (s *stream) OnWithdrawn() {
	s.mu.Lock()
	free := s.withdrawn
	s.withdrawn = false
	s.mu.Unlock()
	if free {
		s.pool.putStream(s)
	}
}

// OnIdle implements relay.StreamHandler.
func (s *stream) OnIdle() { s.pool.putStream(s) }

// OnClosed implements relay.StreamHandler. A reused stream may have died while idle, so its request is retried on another stream.
func (s *stream) OnClosed() {
	s.pool.removeStream(s)
	req, isReused := s.takePending()
	if req == nil {
		return
	}
	if !isReused || !s.pool.opts.Start(req.SendOnNew) {
		req.deliverResult(nil, errBroken)
	}
}

// Close implements Stream.
func (s *stream) Close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.withdrawn = true
	return s.wire.Withdraw()
}

// Carry implements Stream.
func (s *stream) Carry(client relay.Endpoint) error {
	if s.sent > 0 { // discard the bytes that were only peeked; no lock needed while the stream is busy
		_ = nonblock.Skip(client.FD, s.sent) // the next read reports any error
	}
	client.IsClient = true
	err := s.wire.Carry(client, nil)
	if err != nil {
		s.wire.Close()
	}
	return err
}
