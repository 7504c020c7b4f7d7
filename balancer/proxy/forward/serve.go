package forward

import (
	"bytes"
	"errors"
	"net"
	"sync"
	"time"

	"meshnode/balancer/proxy/handshake"
	"meshnode/balancer/proxy/relay"
)

// maxGreetings limits the inbound streams whose first bytes are awaited. Further streams wait unaccepted.
const maxGreetings = 2048

// Incoming is a connection that a peer asks this server to take.
type Incoming struct {
	handshake.Preamble
	from responder
	turn int         // the number of earlier requests on the stream
	line *relay.Line // nil for a peer of the first release
}

// responder is the answering end of a stream.
type responder interface {
	answer(turn int, answer byte) error
	accept(turn int, l relay.Load) error
	refuse(turn int)
	closeIfIdle()
}

// Queue tells the peer that the connection waits for a busy worker; false means that the peer is gone.
func (in *Incoming) Queue() bool { return in.from.answer(in.turn, handshake.Queued) == nil }

// FirstBytes returns the client's bytes that came with the request. They are a whole HTTP request that may be repeated, or a part of it.
func (in *Incoming) FirstBytes() []byte {
	if in.line == nil {
		return nil
	}
	return in.line.Tips()
}

// SkipFirstBytes keeps Accept from writing so many of them.
func (in *Incoming) SkipFirstBytes(n int) {
	if n > 0 {
		in.line.SkipTips(n)
	}
}

// Refuse tells the peer that this server does not take the connection.
func (in *Incoming) Refuse() { in.from.refuse(in.turn) }

// Accept carries the connection to the worker's socket in l. After an error the caller owns the socket and must call Refuse.
func (in *Incoming) Accept(l relay.Load) error { return in.from.accept(in.turn, l) }

// Serve accepts the streams of peers until the listener or the pool is closed.
func (p *Pool) Serve(ln net.Listener) error {
	for {
		c, err := ln.Accept()
		if err != nil {
			return err
		}
		select {
		case p.greetings <- struct{}{}:
		case <-p.o.Closing:
		}
		if !p.o.Start(func() { p.greet(c, 0) }) {
			c.Close()
			return net.ErrClosed
		}
	}
}

// greet reads the next bytes of a stream, which tell its kind, and returns the caller's token to greetings.
func (p *Pool) greet(c net.Conn, turn int) {
	old := &oldStream{c, p, p.o.PeerOf(c)}
	p.register(old, turn == 0)
	_ = c.SetDeadline(time.Now().Add(2 * idleTimeout)) // the peer may keep the stream idle
	first, err := handshake.Read(c, c, turn)
	_ = c.SetDeadline(time.Time{})
	p.unregister(old)
	<-p.greetings
	switch {
	case errors.Is(err, handshake.ErrLine):
		s := &inboundStream{signer: c, pool: p}
		p.register(s, false) // before it can be gone
		s.mu.Lock()          // the loop may call s at once
		s.line, err = p.line(c, old.node, s, nil)
		s.mu.Unlock()
		if err != nil {
			p.unregister(s)
		}
		s.closeIfDraining()
	case errors.Is(err, handshake.ErrRequests):
		p.o.Requests(c)
	case err != nil:
		p.o.Logger.Debug("forward without a valid preamble", "addr", c.RemoteAddr(), "err", err)
		c.Close()
	default:
		p.o.Place(&Incoming{Preamble: first, from: old, turn: turn})
	}
}

// register makes a stream known to LetGo. A draining pool still serves the first request of a new stream.
func (p *Pool) register(r responder, isNew bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.inbound[r] = true; p.closed || p.draining && !isNew {
		r.closeIfIdle()
	}
}

func (p *Pool) unregister(r responder) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.inbound, r)
}

// inboundStream is the answering end of a reused stream.
type inboundStream struct {
	signer net.Conn // the line owns its socket
	pool   *Pool
	line   *relay.Line

	mu    sync.Mutex // guards all below
	turn  int        // the number of requests so far
	state inboundState
}

type inboundState uint8

const (
	idle inboundState = iota
	placing
	carrying
)

func (s *inboundStream) enter(state inboundState) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.state = state
}

func (s *inboundStream) closeIfIdle() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.state == idle && s.line != nil {
		s.line.Close()
	}
}

func (s *inboundStream) closeIfDraining() {
	s.pool.mu.Lock()
	defer s.pool.mu.Unlock()
	if s.pool.draining {
		s.closeIfIdle()
	}
}

// Heard implements relay.Owner: the peer sends a request.
func (s *inboundStream) Heard(words []byte) bool {
	s.mu.Lock()
	turn, was := s.turn, s.state
	s.turn, s.state = turn+1, max(was, placing)
	s.mu.Unlock()
	switch first, err := handshake.Read(bytes.NewReader(words), s.signer, turn); {
	case err != nil || was == placing:
		s.pool.o.Logger.Debug("a stream without a valid request", "addr", s.signer.RemoteAddr(), "err", err)
		s.line.Close()
	case was == carrying: // a slow worker is still reading the previous connection
		_ = s.answer(turn, handshake.Refused) // an error ends the stream
	default:
		s.pool.o.Place(&Incoming{Preamble: first, from: s, turn: turn, line: s.line})
	}
	return false
}

// Left implements relay.Owner. The line reports a withdrawn connection to accept.
func (s *inboundStream) Left() {}

// Free implements relay.Owner.
func (s *inboundStream) Free() {
	s.enter(idle)
	s.closeIfDraining()
}

// Gone implements relay.Owner.
func (s *inboundStream) Gone() { s.pool.unregister(s) }

func (s *inboundStream) answer(turn int, answer byte) error {
	return s.line.Say(handshake.Answer(s.signer, turn, answer))
}

func (s *inboundStream) refuse(turn int) {
	s.enter(idle) // first, because the next request may follow the answer at once
	if s.answer(turn, handshake.Refused) != nil {
		s.line.Close()
	}
	s.closeIfDraining()
}

func (s *inboundStream) accept(turn int, l relay.Load) error {
	s.enter(carrying)
	return s.line.Carry(l, handshake.Answer(s.signer, turn, handshake.Accepted))
}
