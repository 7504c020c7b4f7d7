package http2

import (
	"bytes"
	"errors"
	"io"
	"net"
	"strconv"
	"syscall"
	"time"

	"meshnode/balancer/relay"
	"meshnode/balancer/web/http1"
)

var errReset = errors.New("the stream was reset")

type handlerState uint8

const (
	streamNew       handlerState = iota // no handler yet
	streamMeasuring                     // buffering the body to determine its length
	streamAttached                      // the handler is reading and writing
	streamFailed                        // reset, but the handler has not been notified yet
	streamDetached                      // the handler is done; the rest of the response may still wait for a window
)

// phase is the progress of one direction of a stream.
type phase uint8

const (
	phaseHeaders phase = iota
	phaseBody
	phaseEnding // END_STREAM follows once the pending data is sent
	phaseEnded
)

type streamKind uint8

const (
	kindPlain streamKind = iota
	kindHead
	kindGRPC
	kindWSHandshake // a WebSocket that awaits the worker's response
	kindTunnel      // a WebSocket that the worker has accepted
)

// Stream is one request and its response. It behaves like a relay.Socket that speaks HTTP/1.1.
type Stream struct {
	conn    *Conn
	handler relay.Handler
	id      uint32
	state   handlerState
	kind    streamKind
	refused bool // see Refused

	inReady, inBlocked bool // listed in conn.ready, conn.blocked

	openedAt   time.Duration
	deadline   time.Duration // of a gRPC call; 0 = none
	wantAccept string        // the expected Sec-WebSocket-Accept value

	in  inbound
	out outbound
}

type inbound struct {
	phase       phase
	chunked     bool          // Read frames the body in chunks, and has not returned the last chunk yet
	needsLength bool          // the method expects a body, so an empty one has a Content-Length too (RFC 9110, 8.6)
	fixedWindow bool          // the window does not grow
	stalled     bool          // a worker's response has used up its window
	text        *bytes.Buffer // HTTP/1.1 text that Read returns before body
	body        *bytes.Buffer
	trailers    []byte
	remaining   int64 // body bytes left according to Content-Length; -1 = unknown
	window      int   // bytes that the peer may still send
	windowSize  int   // the full size of the window
	lastUpdate  time.Duration
	lastDiscard time.Duration // when data last arrived after the handler had detached
}

func (c *Conn) newStream(id uint32) *Stream {
	s, now := &Stream{conn: c, id: id}, c.loop.Now()
	s.openedAt = now
	s.in = inbound{remaining: -1, window: defaultWindow, windowSize: defaultWindow, lastUpdate: now}
	s.out = outbound{remaining: -1, window: c.out.initialWindow, lastProgress: now}
	c.streams[id] = s
	return s
}

// receiveBody buffers body data. It enforces Content-Length, because a mismatch could smuggle a request (RFC 9113, 8.1.1).
func (s *Stream) receiveBody(data []byte, last bool) {
	if s.in.remaining >= 0 {
		if s.in.remaining -= int64(len(data)); s.in.remaining < 0 || (last && s.in.remaining > 0) {
			s.resetWithPenalty(codeProtocol)
			return
		}
	}
	switch {
	case len(data) == 0:
	case s.state == streamDetached:
		s.in.lastDiscard = s.conn.loop.Now()
		s.in.discardBody(s)
	case s.in.windowSize >= firstGrownWindow:
		s.conn.loop.ensureLargeBuffer(&s.in.body).Write(data)
	default:
		s.conn.loop.ensureBuffer(&s.in.body).Write(data)
	}
	if last {
		s.in.phase = phaseEnded
		s.removeIfEnded()
	}
	if s.state == streamMeasuring {
		s.measureBody()
	} else {
		s.markReady()
	}
}

func (s *Stream) markReady() {
	if !s.inReady && s.state != streamDetached {
		s.inReady = true
		s.conn.ready = append(s.conn.ready, s)
		s.conn.scheduleDispatch()
	}
}

// shouldDefer reports whether a new request has to wait. A client that is not reading must not trigger more responses.
func (b *budget) shouldDefer(s *Stream) bool {
	return s.state == streamNew &&
		(s.conn.wire.Full() || (s.out.window < smallWindow && b.starved >= maxStarved))
}

func (s *Stream) callHandler() {
	s.inReady = false
	if s.conn.budget.shouldDefer(s) {
		s.markReady()
		return
	}
	if s.state == streamNew && s.conn.state != connClosed {
		s.conn.budget.setStarved(s, s.out.window < smallWindow)
		if s.state, s.handler = streamAttached, s.conn.accept(s); s.handler == nil {
			s.refuseRequest()
		}
	}
	if s.state == streamFailed {
		s.detachHandler(relay.Broken)
	} else if s.state == streamAttached && s.handler.Ready() {
		s.markReady()
	}
}

const maxChunkFramingSize = 16

// Read returns up to len(buf) bytes of the message, or syscall.EAGAIN. They are valid until the next Read on any stream of the loop.
func (s *Stream) Read(buf []byte) ([]byte, error) {
	if s.Failed() {
		return nil, errReset
	}
	loop, in, b := s.conn.loop, &s.in, buf[:0:len(buf)]
	b = loop.moveBytes(b, &in.text, len(buf))
	if room := len(buf) - len(b) - maxChunkFramingSize; in.body != nil && room > 0 && s.kind != kindWSHandshake {
		switch {
		case in.chunked:
			b = append(strconv.AppendInt(b, int64(min(room, in.body.Len())), 16), "\r\n"...)
			b = append(loop.moveBytes(b, &in.body, room), "\r\n"...)
		case len(b) == 0 && in.body.Len() <= room:
			b = loop.lendBytes(&in.body)
		default:
			b = loop.moveBytes(b, &in.body, room)
		}
	}
	if in.chunked && in.body == nil && in.phase == phaseEnded {
		in.chunked = false
		text := s.conn.loop.ensureBuffer(&in.text)
		text.Write(append(append(append(text.AvailableBuffer(), http1.LastChunk...), in.trailers...), http1.LastLine...))
		b = loop.moveBytes(b, &in.text, len(buf)-len(b))
	}
	in.updateWindow(s.conn, s.id)
	s.conn.worker.updateStalled(s)
	switch {
	case len(b) > 0:
		return b, nil
	case in.phase == phaseEnded && (s.kind == kindTunnel || !s.conn.isServer()):
		return nil, io.EOF
	}
	return nil, syscall.EAGAIN // even after a complete request, because the client is still connected
}

// Readable reports whether Read may return bytes.
func (s *Stream) Readable() bool { return s.in.text != nil || s.in.body != nil }

// Unread returns the number of buffered body bytes.
func (s *Stream) Unread() int { return s.in.unreadBytes() }

// Failed reports whether the stream is reset or closed.
func (s *Stream) Failed() bool { return s.state >= streamFailed }

// Refused reports whether the server guarantees that it has not processed the request (RFC 9113, 8.7).
func (s *Stream) Refused() bool { return s.refused }

// WrongProtocol reports whether the peer has begun the connection with something other than HTTP/2.
func (s *Stream) WrongProtocol() bool {
	return !s.conn.in.gotSettings && s.conn.err != nil && !errors.Is(s.conn.err, net.ErrClosed)
}

// CloseWrite ends the server's direction of a WebSocket.
func (s *Stream) CloseWrite() {
	if s.conn.streams[s.id] != nil && s.out.phase == phaseBody {
		s.sendBody(nil, true)
	}
}

// Close detaches the handler and calls its Gone method. A complete response is still delivered.
func (s *Stream) Close(reset bool) {
	switch {
	case s.state == streamDetached:
		return
	case s.conn.streams[s.id] == nil: // already ended
	case !s.conn.isServer() && s.out.phase == phaseHeaders: // nothing was sent to the server yet
		s.removeFromConn()
	case !s.conn.isServer():
		s.sendReset(codeCancel)
	case s.out.phase >= phaseEnding:
	case s.kind == kindTunnel && !reset:
		s.sendBody(nil, true)
	case s.kind == kindGRPC:
		s.failCall(grpcUnavailable, "the connection to the worker has ended")
	default:
		s.sendReset(codeInternal)
	}
	s.detachHandler(relay.Ended)
}

func (s *Stream) detachHandler(cause relay.Cause) {
	h := s.handler
	s.state, s.handler = streamDetached, nil
	s.conn.loop.releaseBuffer(&s.in.text)
	s.conn.loop.releaseBuffer(&s.in.body)
	s.in.resizeWindow(s.conn, defaultWindow)
	s.in.discardBody(s)
	if h != nil {
		h.Gone(cause)
	}
}

// cancelHandler notifies the handler that the rest of its response is not needed.
func (s *Stream) cancelHandler() {
	s.state = max(s.state, streamFailed)
	s.markReady()
}

func (s *Stream) refuseRequest() {
	s.conn.loop.Stats.Refused.Add(1)
	s.resetWithPenalty(codeRefused)
}

// resetWithPenalty resets a stream after an error by the peer, and charges it like a reset sent by the peer (CVE-2025-8671).
func (s *Stream) resetWithPenalty(code uint32) {
	s.injectStatus(grpcInternal, "the worker's answer breaks the rules of HTTP/2")
	s.sendReset(code)
	s.conn.addFloodPoints(costReset)
}

func (s *Stream) sendReset(code uint32) {
	s.conn.sendUint32Frame(frameReset, s.id, code)
	s.conn.worker.cancelled = true
	if s.in.phase != phaseEnded {
		s.conn.in.inFlight = min(s.conn.in.inFlight+s.in.window, 2*maxConnGrowth)
	}
	s.abortLocally()
}

// abortLocally ends a stream without sending a frame. A worker's complete response stays readable (RFC 9113, 8.1).
func (s *Stream) abortLocally() {
	if s.in.phase == phaseHeaders && s.conn.out.limits.isExceededBy(s.out.headerSize) {
		s.refuseLargeHeaders()
	}
	if s.conn.isServer() || s.in.phase != phaseEnded {
		s.state = max(s.state, streamFailed)
	}
	s.removeFromConn()
	s.markReady()
}

func (s *Stream) removeIfEnded() {
	if s.in.phase == phaseEnded && s.out.phase == phaseEnded {
		s.removeFromConn()
	}
}

func (s *Stream) removeFromConn() {
	c := s.conn
	delete(c.streams, s.id)
	c.budget.setStarved(s, false)
	s.conn.worker.updateStalled(s)
	if s.out.pending != nil {
		c.addPending(-s.out.pending.Len())
		c.loop.releaseBuffer(&s.out.pending)
	}
	s.out.phase, c.budget.idleSince = phaseEnded, c.loop.Now()
}
