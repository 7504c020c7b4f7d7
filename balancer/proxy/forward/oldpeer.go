package forward

import (
	"cmp"
	"io"
	"net"
	"time"

	"meshnode/balancer/proxy/handshake"
	"meshnode/balancer/proxy/relay"
)

const oldWriteTimeout = 5 * time.Second

// oldStream is either end of a stream to a peer that runs meshnode's first release. It carries at most one client connection.
type oldStream struct {
	net.Conn
	pool *Pool
	node string
}

// sendRequest writes the signed request (handshake.Ask) and blocks until the peer accepts or refuses the connection.
func (s *oldStream) sendRequest(req *Request) bool {
	req.setStateUnlessEnded(stateSent, s)
	_, err := s.Write(handshake.Ask(s.Conn, 0, req.client.Preamble()))
	status, buf := byte(handshake.Queued), make([]byte, 1+handshake.MACSize(s.Conn))
	for err == nil && status == handshake.Queued {
		if _, err = io.ReadFull(s.Conn, buf); err != nil {
			break
		}
		if status, err = handshake.Check(s.Conn, 0, buf); err == nil {
			req.recordResponse(status)
		}
	}
	if err != nil || status != handshake.Accepted || !req.deliverResult(s, nil) {
		s.Close()
		req.deliverResult(nil, cmp.Or(err, ErrRefused))
	}
	return true
}

// cancelRequest only interrupts sendRequest, which closes the socket: the pool's owner waits for that goroutine, but not for timers.
func (s *oldStream) cancelRequest(*Request) bool { return s.SetDeadline(time.Now()) == nil }

// Carry implements Stream.
func (s *oldStream) Carry(e relay.Endpoint) error { return s.startRelay(e, true) }

func (s *oldStream) startRelay(e relay.Endpoint, outbound bool) error {
	side, err := relay.SideOf(s.Conn)
	if err != nil {
		s.Close()
		return err
	}
	pair := relay.Pair{A: side, B: relay.Side{FD: e.FD, Alive: e.KeepAlive}, Peer: s.node, Tag: e.Tag, Said: e.OnServerEOF, Over: e.OnClose}
	if outbound { // A is the client's side; Said fires at B's EOF, Over when both are closed
		pair.A, pair.B = pair.B, pair.A
	}
	if s.pool.opts.Relay.Carry(pair) != nil {
		e.OnClose(relay.Cut)
	}
	return nil
}

func (s *oldStream) closeIfIdle() { s.Close() }

func (s *oldStream) sendResponse(seq int, status byte) error {
	_ = s.SetWriteDeadline(time.Now().Add(oldWriteTimeout))
	_, err := s.Write(handshake.Answer(s.Conn, seq, status))
	return cmp.Or(err, s.SetWriteDeadline(time.Time{}))
}

func (s *oldStream) acceptConn(seq int, e relay.Endpoint) error {
	if err := s.sendResponse(seq, handshake.Accepted); err != nil {
		return err
	}
	return s.startRelay(e, false)
}

// refuseConn keeps the stream open, because the peer sends its next request on it.
func (s *oldStream) refuseConn(seq int) {
	err := s.sendResponse(seq, handshake.Refused)
	select {
	case s.pool.handshakes <- struct{}{}:
		if err == nil && s.pool.opts.Start(func() { s.pool.readHandshake(s.Conn, seq+1) }) {
			return
		}
		<-s.pool.handshakes
	default:
	}
	s.Close()
}
