package forward

import (
	"bytes"
	"errors"
	"net"
	"sync"
	"time"

	"meshnode/balancer/relay"
	"meshnode/balancer/tcp/handshake"
)

// maxHandshakes limits the inbound streams that have not sent their first bytes. Further streams wait in the backlog.
const maxHandshakes = 2048

// Incoming is a connection that a peer asks this server to take.
type Incoming struct {
	handshake.Preamble
	from *inboundStream
}

// idleCloser is an inbound stream, or one that is still in its handshake.
type idleCloser interface{ closeIfIdle() }

type newStream struct{ net.Conn }

func (s *newStream) closeIfIdle() { s.Close() }

// Queue notifies the peer that the connection is waiting for a busy worker. It returns false if the peer is gone.
func (in *Incoming) Queue() bool { return in.from.sendResponse(handshake.Queued) == nil }

// FirstBytes returns the client data that came with the peer's request: all or part of an HTTP request that is safe to repeat.
func (in *Incoming) FirstBytes() []byte { return in.from.wire.EarlyData() }

// SkipFirstBytes keeps Accept from writing the first n bytes of FirstBytes.
func (in *Incoming) SkipFirstBytes(n int) {
	if n > 0 {
		in.from.wire.SkipEarlyData(n)
	}
}

// Refuse tells the peer that this server does not take the connection.
func (in *Incoming) Refuse() { in.from.refuseConn() }

// Accept relays the connection to the worker's socket. After an error the caller still owns the socket and must call Refuse.
func (in *Incoming) Accept(worker relay.Endpoint) error { return in.from.acceptConn(worker) }

// Serve accepts the streams of peers until the listener or the pool is closed.
func (p *Pool) Serve(ln net.Listener) error {
	for {
		c, err := ln.Accept()
		if err != nil {
			return err
		}
		select {
		case p.handshakes <- struct{}{}:
		case <-p.opts.Closing:
		}
		release := p.trackNewStream()
		serve := func() {
			defer release()
			p.readHandshake(c)
		}
		if !p.opts.Start(serve) {
			release()
			c.Close()
			return net.ErrClosed
		}
	}
}

func (p *Pool) trackNewStream() (release func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.newStreams++
	p.lastAccept = time.Now()
	return func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.newStreams--
	}
}

// newStreamGrace covers a retransmitted preamble. A stream that is silent for longer is a spare one.
const newStreamGrace = time.Second

// HasNewStreams reports whether a stream was just accepted and is not served yet. Its peer may already have sent a request on it.
func (p *Pool) HasNewStreams() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.newStreams > 0 && time.Since(p.lastAccept) < newStreamGrace
}

// readHandshake dispatches on a stream's preamble: ErrLine announces forwarded connections, and ErrRequests forwarded HTTP requests. It
// releases the caller's p.handshakes token.
func (p *Pool) readHandshake(c net.Conn) {
	pending := &newStream{c}
	p.addInbound(pending)
	_ = c.SetDeadline(time.Now().Add(2 * idleTimeout)) // the peer may keep the stream idle
	_, err := handshake.Read(c)
	_ = c.SetDeadline(time.Time{})
	p.removeInbound(pending)
	<-p.handshakes
	switch {
	case errors.Is(err, handshake.ErrLine):
		s := &inboundStream{addr: c.RemoteAddr(), pool: p}
		p.addInbound(s) // first, because OnClosed unregisters it
		s.mu.Lock()     // the loop may call s at once
		s.wire, err = p.moveToLoop(c, p.opts.PeerOf(c), s, nil)
		s.mu.Unlock()
		if err != nil {
			p.removeInbound(s)
		}
		s.closeIfDraining()
	case errors.Is(err, handshake.ErrRequests):
		p.opts.ServeRequests(c)
	default:
		p.opts.Logger.Debug("forward without a valid preamble", "addr", c.RemoteAddr(), "err", err)
		c.Close()
	}
}

// addInbound registers a stream so that Drain can close it.
func (p *Pool) addInbound(r idleCloser) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.inbound[r] = true; p.closed {
		r.closeIfIdle()
	}
}

func (p *Pool) removeInbound(r idleCloser) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.inbound, r)
}

// inboundStream is the responding end of a reusable stream.
type inboundStream struct {
	addr net.Addr
	pool *Pool
	wire *relay.PeerStream

	mu    sync.Mutex // guards all below
	state inboundState
}

type inboundState uint8

const (
	inboundIdle inboundState = iota
	inboundFindingWorker
	inboundRelaying
)

func (s *inboundStream) setState(state inboundState) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.state = state
}

func (s *inboundStream) closeIfIdle() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.state == inboundIdle && s.wire != nil {
		s.wire.Close()
	}
}

func (s *inboundStream) closeIfDraining() {
	s.pool.mu.Lock()
	defer s.pool.mu.Unlock()
	if s.pool.draining {
		s.closeIfIdle()
	}
}

// OnMessage implements relay.StreamHandler. Each message is a request from the peer.
func (s *inboundStream) OnMessage(msg []byte) bool {
	s.mu.Lock()
	prev := s.state
	s.state = max(prev, inboundFindingWorker)
	s.mu.Unlock()
	preamble, err := handshake.Read(bytes.NewReader(msg))
	switch {
	case err != nil || prev == inboundFindingWorker:
		s.pool.opts.Logger.Debug("a stream without a valid request", "addr", s.addr, "err", err)
		s.wire.Close()
	case prev == inboundRelaying: // a slow worker is still reading the previous connection
		_ = s.sendResponse(handshake.Refused) // an error ends the stream
	default:
		s.pool.opts.Place(&Incoming{Preamble: preamble, from: s})
	}
	return false
}

// OnWithdrawn implements relay.StreamHandler. It does nothing, because acceptConn fails for a withdrawn connection.
func (s *inboundStream) OnWithdrawn() {}

// OnIdle implements relay.StreamHandler.
func (s *inboundStream) OnIdle() {
	s.setState(inboundIdle)
	s.closeIfDraining()
}

// OnClosed implements relay.StreamHandler.
func (s *inboundStream) OnClosed() { s.pool.removeInbound(s) }

func (s *inboundStream) sendResponse(status byte) error {
	return s.wire.SendMessage([]byte{status})
}

func (s *inboundStream) refuseConn() {
	s.setState(inboundIdle) // first, because the next request may follow the response immediately
	if s.sendResponse(handshake.Refused) != nil {
		s.wire.Close()
	}
	s.closeIfDraining()
}

func (s *inboundStream) acceptConn(worker relay.Endpoint) error {
	s.setState(inboundRelaying)
	return s.wire.Carry(worker, []byte{handshake.Accepted})
}
