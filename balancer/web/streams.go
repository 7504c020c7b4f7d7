package web

import (
	"bytes"
	"time"

	"meshnode/balancer"
	"meshnode/balancer/web/http1"
)

const (
	eventStreamType = "text/event-stream"
	commentChunk    = "2\r\n:\n\r\n"
)

// quietTime is how long a response has to begin to flow. The event stream of a POST counts as a request so long.
const quietTime = 5 * time.Second

// eventStream is the state of an exchange whose response is one.
type eventStream struct {
	record  *balancer.Stream // nil while it counts as a request
	startAt time.Time
	endBy   time.Time // zero until it is to end
}

// opensStream reports whether a request will probably get a stream. Engine.IO's handshake decides on which worker its WebSocket will be.
func (x *exchange) opensStream(r *http1.Request) bool {
	if isWebSocket(r.Upgrade) || x.info.session.isHandshake || x.info.subscribes {
		return true
	}
	return string(r.Method) != "GET" && acceptsEvents(r) // such a GET subscribes
}

func acceptsEvents(r *http1.Request) bool {
	return bytes.HasPrefix(getHeader(&r.Message, "accept"), []byte(eventStreamType))
}

// subscribes reports whether a request asks for events in the way of a client that reconnects: EventSource, or MCP since 2026-07-28.
func subscribes(r *http1.Request) bool {
	if string(r.Method) == "GET" {
		return acceptsEvents(r)
	}
	return string(getHeader(&r.Message, "mcp-method")) == "subscriptions/listen"
}

func isWebSocket(upgrade []byte) bool { return http1.Is(upgrade, "websocket") }

// isPinned reports whether the client would come back to the same worker, or lose its session. A client of Engine.IO starts a new one.
func (x *exchange) isPinned() bool {
	session := &x.info.session
	return x.site.Cookie ||
		session.byAddress ||
		session.mcpID != "" ||
		(session.owner != "" && !session.isEngineIO)
}

// watchEvents follows the response if it is an event stream. It must be called once x.resp is set up, and before any of the body.
func (x *exchange) watchEvents(resp *http1.Response) {
	if resp.Status != 200 ||
		x.resp.in == http1.FixedLength ||
		x.resp.done ||
		!(x.claimed || x.isPassed) ||
		!bytes.HasPrefix(getHeader(&resp.Message, "content-type"), []byte(eventStreamType)) {
		return
	}
	x.events = &eventStream{startAt: time.Now()}
	if getHeader(&resp.Message, "content-encoding") == nil {
		x.resp.events = &eventScanner{}
	}
	// Otherwise the next such request would look like any other, so this one must go on counting against it.
	if x.info.readOnly || x.info.isStream {
		x.recordEvents()
	}
}

// recordEvents makes the event stream known to the picker.
func (x *exchange) recordEvents() {
	c, gen, s := x.client, x.gen, x.events
	end := func(deadline time.Time) {
		c.shard.loop.Run(func() {
			if x.gen == gen {
				s.endBy = deadline
				x.tryEndEvents()
			}
		})
	}
	s.record = x.claim.BecomeStream(balancer.StreamInfo{Now: s.startAt, End: end, IsEvents: true, IsAnnounced: x.info.subscribes,
		IsCall: !x.info.isSafe, IsPinned: x.isPinned()})
}

// tendEvents is called at each tick. It reports whether the exchange goes on.
func (x *exchange) tendEvents() bool {
	s := x.events
	if s.record == nil && (x.isQuiet() || time.Since(s.startAt) >= balancer.FinishTime) {
		x.recordEvents()
	}
	if s.record != nil {
		s.record.SetFlowing(x.isFlowing())
	}
	return x.tryEndEvents()
}

// isQuiet reports whether the response has begun a while ago, and carries no more than a trickle.
func (x *exchange) isQuiet() bool {
	return x.state == stateStreaming && x.client.shard.now()-x.rec.respondedAt >= quietTime && !x.isFlowing()
}

// forwardEvents is forwardBody for an event stream.
func (x *exchange) forwardEvents(b []byte) bool {
	data, rest, refusal := x.resp.reframeAndCompress(b, x.client.shard.frameBuf)
	if refusal != nil {
		x.abortResponse()
		return false
	}
	if x.events.record != nil {
		x.events.record.NoteSent(time.Now())
	}
	x.pinNewSession()
	return x.sendToClient(data, rest) && x.tryEndEvents()
}

// pinNewSession keeps an event stream in place whose first event has begun a session of MCP.
func (x *exchange) pinNewSession() {
	if x.events != nil &&
		x.events.record != nil &&
		x.resp.wrapper != nil &&
		x.resp.wrapper.hasFoundID {
		x.events.record.Pin()
	}
}

// tryEndEvents ends an event stream that should end, if it is between two events or overdue. It reports whether the exchange goes on.
func (x *exchange) tryEndEvents() bool {
	endBy := x.events.endBy
	if endBy.IsZero() || (!x.resp.events.isBetweenEvents() && time.Now().Before(endBy)) {
		return true
	}
	// Firefox gives a page the response only with its first byte. Without one, the request would fail, which the client of MCP does not
	// retry.
	if x.resp.sent == 0 &&
		x.resp.events != nil &&
		x.resp.out == http1.Chunked &&
		!x.sendToClient([]byte(commentChunk), nil) {
		return false
	}
	x.cutResponse()
	return false
}

// cutResponse ends an event stream so that its client sees an error. A missing last chunk does that without a reset, which could destroy
// what the client has not read yet.
func (x *exchange) cutResponse() {
	c := x.client
	if c.isStream() || x.resp.out != http1.Chunked {
		c.sock.Close(true)
		return
	}
	x.abort()
	c.close(false)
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
			s.inEvent, s.inLine = s.inEvent || (!s.inLine && c != ':'), true // a comment, as for a heartbeat, begins no event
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

func (s *eventScanner) isBetweenEvents() bool { return s == nil || (!s.inEvent && !s.inLine) }
