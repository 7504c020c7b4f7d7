package http2

import (
	"bytes"
	"errors"
	"io"
	"net"
	"strconv"
	"syscall"
	"time"

	"meshnode/balancer/proxy/relay"
	"meshnode/balancer/proxy/web/http1"
)

var errReset = errors.New("the stream was reset")

// streamState is a stream's relation to its handler.
type streamState uint8

const (
	streamNew       streamState = iota // it has no handler yet
	streamMeasuring                    // its head waits for the length of its body
	streamAttached                     // its handler reads and writes
	streamFailed                       // it was reset, and the handler does not know it yet
	streamDetached                     // the handler is done; the end of the answer may still wait for a window
)

// phase is how far one direction of a stream has come.
type phase uint8

const (
	phaseHead phase = iota
	phaseBody
	phaseEnding // the end follows the bytes that wait for a window
	phaseEnded
)

// streamKind marks the requests that need special treatment.
type streamKind uint8

const (
	kindPlain streamKind = iota
	kindHead
	kindGRPC
	kindHandshake // of a WebSocket
	kindTunnel    // a WebSocket that the worker has accepted
)

// Stream is one request and its answer. It behaves like a relay.Socket that speaks HTTP/1.1.
type Stream struct {
	conn    *Conn
	handler relay.Handler
	id      uint32
	state   streamState
	kind    streamKind
	refused bool

	inReady, inBlocked bool // the stream is in that list of its connection

	opened   time.Duration
	deadline time.Duration // of a gRPC call; 0 = none
	accept   string        // the answer that a WebSocket's key demands

	in  inbound
	out outbound
}

// inbound is what a stream has received.
type inbound struct {
	phase       phase
	chunked     bool          // Read frames the body in chunks, and has not returned the last chunk yet
	needsLength bool          // the method expects a body, so an empty one has a Content-Length too (RFC 9110, 8.6)
	fixed       bool          // the window does not grow
	stalled     bool          // it counts in workerState.stalled
	text        *bytes.Buffer // comes before body
	body        *bytes.Buffer
	trailers    []byte
	left        int64 // bytes that Content-Length still promises; -1 = unknown
	window      int   // bytes that the peer may still send
	size        int   // of the whole window
	updated     time.Duration
	discarded   time.Duration // when bytes last came that the handler no longer wants
}

func (c *Conn) newStream(id uint32) *Stream {
	s, now := &Stream{conn: c, id: id}, c.loop.Now()
	s.opened = now
	s.in = inbound{left: -1, window: defaultWindow, size: defaultWindow, updated: now}
	s.out = outbound{left: -1, window: c.out.initialWindow, moved: now}
	c.streams[id] = s
	return s
}

// receive takes a part of the body. A body that contradicts its length could smuggle a request (RFC 9113, 8.1.1).
func (s *Stream) receive(data []byte, last bool) {
	if s.in.left >= 0 {
		if s.in.left -= int64(len(data)); s.in.left < 0 || last && s.in.left > 0 {
			s.reject(codeProtocol)
			return
		}
	}
	switch {
	case len(data) == 0:
	case s.state == streamDetached:
		s.in.discarded = s.conn.loop.Now()
		s.in.discardBody(s)
	case s.in.size >= firstGrowth:
		s.conn.loop.largeBuffer(&s.in.body).Write(data)
	default:
		s.conn.loop.buffer(&s.in.body).Write(data)
	}
	if last {
		s.in.phase = phaseEnded
		s.removeIfEnded()
	}
	if s.state == streamMeasuring {
		s.measureBody()
	} else {
		s.notify()
	}
}

func (s *Stream) notify() {
	if !s.inReady && s.state != streamDetached {
		s.inReady = true
		s.conn.ready = append(s.conn.ready, s)
		s.conn.schedule()
	}
}

// defers reports whether a new request has to wait. A client that does not read must not cause more answers.
func (b *budget) defers(s *Stream) bool {
	return s.state == streamNew && (s.conn.wire.Full() || s.out.window < smallWindow && b.starved >= maxStarved)
}

func (s *Stream) dispatch() {
	s.inReady = false
	if s.conn.budget.defers(s) {
		s.notify()
		return
	}
	if s.state == streamNew && s.conn.state != connClosed {
		s.conn.budget.setStarved(s, s.out.window < smallWindow)
		if s.state, s.handler = streamAttached, s.conn.accept(s); s.handler == nil {
			s.refuse()
		}
	}
	if s.state == streamFailed {
		s.detach(relay.Broken)
	} else if s.state == streamAttached && s.handler.Ready() {
		s.notify()
	}
}

// chunkOverhead is more than the size line and the line end of a chunk.
const chunkOverhead = 16

// Read returns the next bytes of the message, no more than buf holds, or syscall.EAGAIN. They are valid until the next
// Read of any stream of the loop.
func (s *Stream) Read(buf []byte) ([]byte, error) {
	if s.Failed() {
		return nil, errReset
	}
	loop, in, b := s.conn.loop, &s.in, buf[:0:len(buf)]
	b = loop.take(b, &in.text, len(buf))
	if room := len(buf) - len(b) - chunkOverhead; in.body != nil && room > 0 && s.kind != kindHandshake {
		switch {
		case in.chunked:
			b = append(strconv.AppendInt(b, int64(min(room, in.body.Len())), 16), "\r\n"...)
			b = append(loop.take(b, &in.body, room), "\r\n"...)
		case len(b) == 0 && in.body.Len() <= room:
			b = loop.lend(&in.body)
		default:
			b = loop.take(b, &in.body, room)
		}
	}
	if in.chunked && in.body == nil && in.phase == phaseEnded {
		in.chunked = false
		text := s.conn.loop.buffer(&in.text)
		text.Write(append(append(append(text.AvailableBuffer(), http1.LastChunk...), in.trailers...), http1.LastLine...))
		b = loop.take(b, &in.text, len(buf)-len(b))
	}
	in.updateWindow(s.conn, s.id)
	s.conn.worker.noteStall(s)
	switch {
	case len(b) > 0:
		return b, nil
	case in.phase == phaseEnded && (s.kind == kindTunnel || !s.conn.isServer()):
		return nil, io.EOF
	}
	return nil, syscall.EAGAIN // also after a whole request: its client is still there
}

// Readable reports whether Read may return bytes.
func (s *Stream) Readable() bool { return s.in.text != nil || s.in.body != nil }

// Unread is how many bytes of the body wait for Read.
func (s *Stream) Unread() int { return s.in.unread() }

// Failed reports whether the stream is reset or closed.
func (s *Stream) Failed() bool { return s.state >= streamFailed }

// Refused reports whether the server guarantees that it has not processed the request (RFC 9113, 8.7).
func (s *Stream) Refused() bool { return s.refused }

// WrongProtocol reports whether the peer has begun the connection with something other than HTTP/2.
func (s *Stream) WrongProtocol() bool {
	return !s.conn.in.greeted && s.conn.err != nil && !errors.Is(s.conn.err, net.ErrClosed)
}

// Close ends the handler's use of the stream and calls its Gone. A complete answer is still delivered.
func (s *Stream) Close(reset bool) {
	switch {
	case s.state == streamDetached:
		return
	case s.conn.streams[s.id] == nil: // it has ended
	case !s.conn.isServer() && s.out.phase == phaseHead: // the server has not heard of the stream
		s.remove()
	case !s.conn.isServer():
		s.reset(codeCancel)
	case s.out.phase >= phaseEnding:
	case s.kind == kindTunnel && !reset:
		s.sendBody(nil, true)
	case s.kind == kindGRPC:
		s.failCall(grpcUnavailable, "the connection to the worker has ended")
	default:
		s.reset(codeInternal)
	}
	s.detach(relay.Ended)
}

func (s *Stream) detach(why relay.Cause) {
	h := s.handler
	s.state, s.handler = streamDetached, nil
	s.conn.loop.release(&s.in.text)
	s.conn.loop.release(&s.in.body)
	s.in.resize(s.conn, defaultWindow)
	s.in.discardBody(s)
	if h != nil {
		h.Gone(why)
	}
}

// abandon tells the handler that the rest of its answer is not needed.
func (s *Stream) abandon() {
	s.state = max(s.state, streamFailed)
	s.notify()
}

func (s *Stream) refuse() {
	s.conn.loop.Stats.Refused.Add(1)
	s.reject(codeRefused)
}

// reject resets a stream for the peer's fault. That costs as much as the peer's own reset (CVE-2025-8671).
func (s *Stream) reject(code uint32) {
	s.endCall(grpcInternal, "the worker's answer breaks the rules of HTTP/2")
	s.reset(code)
	s.conn.charge(costReset)
}

func (s *Stream) reset(code uint32) {
	s.conn.sendNumber(frameReset, s.id, code)
	s.conn.worker.cancelled = true
	if s.in.phase != phaseEnded {
		s.conn.in.inFlight = min(s.conn.in.inFlight+s.in.window, 2*maxConnGrowth)
	}
	s.terminate()
}

// terminate ends a stream that was reset. A worker's complete answer stays readable (RFC 9113, 8.1).
func (s *Stream) terminate() {
	if s.in.phase == phaseHead && s.conn.out.limits.exceededBy(s.out.headSize) {
		s.refuseHead()
	}
	if s.conn.isServer() || s.in.phase != phaseEnded {
		s.state = max(s.state, streamFailed)
	}
	s.remove()
	s.notify()
}

func (s *Stream) removeIfEnded() {
	if s.in.phase == phaseEnded && s.out.phase == phaseEnded {
		s.remove()
	}
}

func (s *Stream) remove() {
	c := s.conn
	delete(c.streams, s.id)
	c.budget.setStarved(s, false)
	s.conn.worker.noteStall(s)
	if s.out.held != nil {
		c.hold(-s.out.held.Len())
		c.loop.release(&s.out.held)
	}
	s.out.phase, c.budget.used = phaseEnded, c.loop.Now()
}
