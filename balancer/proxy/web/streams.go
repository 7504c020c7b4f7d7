package web

import (
	"bytes"
	"time"

	"meshnode/balancer"
	"meshnode/balancer/proxy/web/http1"
)

const eventStreamType = "text/event-stream"

// openStream is the state of an exchange whose response stays open: an event stream, or a WebSocket on an HTTP/2 stream.
type openStream struct {
	record   *balancer.Stream
	socket   *webSocket // nil for an event stream
	wantsEnd bool
	closedAt time.Duration // when the WebSocket's client got the close frame; 0 before
}

// opensStream reports whether a request will probably get a stream. Engine.IO's handshake decides on which worker its WebSocket will be.
func (x *exchange) opensStream(r *http1.Request) bool {
	return isWebSocket(r.Upgrade) || x.info.session.isHandshake || bytes.HasPrefix(getHeader(&r.Message, "accept"), []byte(eventStreamType))
}

func isWebSocket(upgrade []byte) bool { return http1.Is(upgrade, "websocket") }

// isPinned reports whether the client would come back to the same worker, or lose its session. A client of Engine.IO starts a new one.
func (x *exchange) isPinned() bool {
	session := &x.info.session
	return x.site.Cookie || session.byAddress || session.mcpID != "" || session.owner != "" && !session.isEngineIO
}

// watchWebSocket returns nil for another protocol. first is what the worker has sent with its response.
func (x *exchange) watchWebSocket(resp *http1.Response, first []byte) *webSocket {
	if !isWebSocket(resp.Upgrade) {
		return nil
	}
	socket := &webSocket{}
	socket.frames.scan(first, false)
	end := socket.end
	if x.client.isStream() {
		x.stream = &openStream{socket: socket}
		end = x.newEndFunc()
	}
	socket.stream = x.claim.BecomeStream(balancer.StreamInfo{Now: time.Now(), End: end, IsPinned: x.isPinned()})
	return socket
}

// watchEvents follows the response if it is an event stream. It must be called once x.resp is set up, and before any of the body.
func (x *exchange) watchEvents(resp *http1.Response) {
	if resp.Status != 200 || x.resp.in == http1.FixedLength || x.resp.done || !x.claimed ||
		!bytes.HasPrefix(getHeader(&resp.Message, "content-type"), []byte(eventStreamType)) {
		return
	}
	// The next such request would look like any other, so this one must go on counting against it.
	if !x.info.readOnly && !x.info.isStream {
		return
	}
	info := balancer.StreamInfo{Now: time.Now(), IsEvents: true, IsAnnounced: x.info.isStream, IsPinned: x.isPinned()}
	if x.info.readOnly && getHeader(&resp.Message, "content-encoding") == nil {
		info.End = x.newEndFunc()
	}
	x.stream, x.resp.events = &openStream{record: x.claim.BecomeStream(info)}, &eventScanner{}
}

// newEndFunc returns a function that ends the exchange's stream, and that any goroutine may call.
func (x *exchange) newEndFunc() func() {
	c, gen := x.client, x.gen
	return func() {
		c.shard.loop.Run(func() {
			if x.gen != gen || x.stream == nil {
				return
			}
			x.stream.wantsEnd = true
			if x.stream.socket != nil {
				x.stream.socket.wantsEnd.Store(true)
			}
			x.tryEndStream()
		})
	}
}

// isWaitingForTurn is webSocket.MayReadA for a WebSocket on an HTTP/2 stream.
func (x *exchange) isWaitingForTurn() bool {
	if x.stream == nil || x.stream.socket == nil || !x.stream.socket.stream.IsPaced() || !x.client.sock.Readable() {
		return false
	}
	c, gen := x.client, x.gen
	return !x.stream.socket.takeTurn(func() {
		c.shard.loop.Run(func() {
			if x.gen == gen {
				c.wake()
			}
		})
	})
}

// passTunnelEnd tells the worker that the client has ended, unless the worker has yet to reach the client's close frame.
func (x *exchange) passTunnelEnd() {
	if x.stream == nil || !x.stream.socket.IsClosing() {
		_ = x.up.tcpSocket().CloseWrite() // any error recurs on the next read
	}
}

// forwardStream is forwardBody for a stream.
func (x *exchange) forwardStream(b []byte) bool {
	if x.stream.socket != nil {
		b = b[:x.stream.socket.PassFromB(b)]
	} else {
		x.stream.record.NoteSent(time.Now())
	}
	data, rest, refusal := x.resp.reframeAndCompress(b, x.client.shard.frameBuf)
	if refusal != nil {
		x.abortResponse()
		return false
	}
	x.pinNewSession()
	return x.sendToClient(data, rest) && x.tryEndStream()
}

// pinNewSession keeps an event stream in place whose first event has begun a session of MCP.
func (x *exchange) pinNewSession() {
	if x.stream != nil && x.stream.record != nil && x.resp.wrapper != nil && x.resp.wrapper.hasFoundID {
		x.stream.record.Pin()
	}
}

// tryEndStream ends a stream that should end, if it is between two messages. It reports whether the exchange goes on.
func (x *exchange) tryEndStream() bool {
	s := x.stream
	switch {
	case !s.wantsEnd:
		return true
	case s.socket != nil:
		frame := s.socket.TakeInsert()
		if frame == nil {
			return true
		}
		s.closedAt = x.client.shard.now()
		return x.sendToClient(frame, nil)
	case !x.resp.events.isBetweenEvents():
		return true
	}
	var tail []byte
	if x.resp.out == http1.Chunked {
		tail = []byte(http1.LastChunk + http1.LastLine)
	}
	x.resp.done, x.up.noReuse = true, true
	x.info.closeAfter = x.info.closeAfter || x.client.shard.engine.draining.Load()
	return x.sendToClient(tail, nil)
}

func (s *openStream) isOverdue(now time.Duration) bool {
	return s != nil && s.closedAt > 0 && now-s.closedAt >= closeTimeout
}

// eventScanner tells whether an event stream is between two events. An empty line ends one, and a line ends with CR, LF or both.
type eventScanner struct {
	isAfterCR bool
	inEvent   bool // a field has begun since the last empty line
	inLine    bool
}

// scan does nothing for a nil scanner.
func (s *eventScanner) scan(b []byte) {
	if s == nil {
		return
	}
	for len(b) > 0 {
		c := b[0]
		isEnd, wasAfterCR := c == '\r' || c == '\n', s.isAfterCR
		s.isAfterCR = c == '\r'
		switch {
		case !isEnd:
			s.inEvent, s.inLine = s.inEvent || !s.inLine && c != ':', true // a comment, as for a heartbeat, begins no event
			next := bytes.IndexAny(b, "\r\n")
			if next < 0 {
				return
			}
			b = b[next:]
			continue
		case c == '\n' && wasAfterCR:
		default:
			s.inEvent, s.inLine = s.inEvent && s.inLine, false
		}
		b = b[1:]
	}
}

func (s *eventScanner) isBetweenEvents() bool { return !s.inEvent && !s.inLine }
