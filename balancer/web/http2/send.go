package http2

import (
	"bytes"
	"cmp"
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/net/http2/hpack"

	"meshnode/balancer/web/http1"
)

var errPartialHeaders = errors.New("the headers must be written in one piece")

type outbound struct {
	phase        phase
	longLived    bool                // a WebSocket or gRPC response, whose client may stop reading indefinitely
	starved      bool                // started with almost no send window; counts against maxStarved
	remaining    int64               // body bytes left according to Content-Length; -1 = unknown
	chunks       *http1.ChunkDecoder // nil unless Write gets the body in chunks
	pending      *bytes.Buffer       // data waiting for a flow-control window
	trailers     []hpack.HeaderField
	headerSize   int // header list size of a request
	window       int64
	lastProgress time.Duration
}

// Write sends the next bytes of an HTTP/1.1 message encoded by package http1. The stream ends with the message. Bytes beyond the peer's
// window are buffered; see Full.
func (s *Stream) Write(b []byte) error {
	c := s.conn
	if s.Failed() {
		return errReset
	}
	c.addFloodPoints(-creditWrite)
	s.out.lastProgress = c.loop.Now()
	for s.out.phase == phaseHeaders && len(b) > 0 {
		headers, body, ok := bytes.Cut(b, []byte("\r\n\r\n"))
		if !ok {
			return errPartialHeaders
		}
		if b = body; c.isServer() {
			s.sendResponseHeaders(headers, body)
		} else {
			s.sendRequestHeaders(headers)
		}
	}
	switch {
	case s.out.phase != phaseBody:
	case s.out.chunks != nil:
		data, _, last, err := s.out.chunks.Decode(c.loop.scratch[:0], b)
		if err != nil {
			return err
		}
		if c.loop.scratch = data; last {
			if s.out.trailers = c.loop.cache.appendFields(nil, s.out.chunks.Trailers(nil)); s.kind == kindGRPC {
				s.out.trailers = c.out.limits.fitMetadata(s.out.trailers, 0)
			}
		}
		s.sendBody(data, last)
	case s.out.remaining > 0:
		s.out.remaining -= int64(len(b))
		s.sendBody(b, s.out.remaining <= 0)
	default:
		s.sendBody(b, false)
	}
	if c.out.buf != nil && c.out.buf.Len() >= flushSize {
		c.flushFrames()
	}
	return nil
}

// parseHeaders returns the start line and the headers that HTTP/2 allows, and records the body framing.
func (out *outbound) parseHeaders(l *LoopState, headers []byte) (startLine []byte, fields []hpack.HeaderField) {
	startLine, lines, _ := bytes.Cut(headers, []byte("\n"))
	l.fields = l.cache.appendFields(l.fields[:0], lines)
	out.remaining, out.chunks = 0, nil
	return startLine, slices.DeleteFunc(l.fields, func(f hpack.HeaderField) bool {
		switch f.Name {
		case "content-length":
			out.remaining, _ = strconv.ParseInt(f.Value, 10, 64) // package http1 has checked it
		case "transfer-encoding":
			out.remaining, out.chunks = -1, &http1.ChunkDecoder{LargeTrailers: true}
		}
		return isConnectionSpecific(f.Name)
	})
}

func getHeader(fields []hpack.HeaderField, name string) string {
	for _, f := range fields {
		if f.Name == name {
			return f.Value
		}
	}
	return ""
}

func deleteHeader(fields []hpack.HeaderField, name string) []hpack.HeaderField {
	return slices.DeleteFunc(fields, func(f hpack.HeaderField) bool { return f.Name == name })
}

func (s *Stream) sendRequestHeaders(headers []byte) {
	startLine, fields := s.out.parseHeaders(s.conn.loop, headers)
	method, rest, _ := strings.Cut(string(startLine), " ")
	path, _, _ := strings.Cut(rest, " ")
	if method == "HEAD" {
		s.kind = kindHead
	} else if IsGRPC(getHeader(fields, "content-type")) {
		s.kind, s.deadline = kindGRPC, parseDeadline(s.conn.loop.Now(), getHeader(fields, "grpc-timeout"))
	}
	pseudo := [...]string{":method", method, ":scheme", "http", ":path", path, ":authority", cmp.Or(getHeader(fields, "host"), "localhost")}
	fields = deleteHeader(fields, "host")
	s.out.headerSize = headerListSize(fields)
	for _, text := range pseudo {
		s.out.headerSize += len(text) + fieldOverhead/2
	}
	if s.conn.out.limits.isExceededBy(s.out.headerSize) {
		s.abortLocally() // nothing was sent, so no RST_STREAM is needed
		return
	}
	s.out.phase, s.out.longLived = phaseBody, true
	s.conn.worker.hasRiskyHeaders = s.conn.out.limits.mayExceedLimit(s.out.headerSize)
	s.conn.out.encodeHeaderPairs(pseudo[:]...)
	s.sendHeaders(fields, s.out.remaining == 0)
}

func (s *Stream) sendResponseHeaders(headers, body []byte) {
	startLine, fields := s.out.parseHeaders(s.conn.loop, headers)
	status := string(startLine[len("HTTP/1.1 "):len("HTTP/1.1 200")])
	switch {
	case s.kind == kindWSHandshake && (status == "101" || status[0] == '2'):
		s.finishHandshake(status, fields)
		return
	case s.kind == kindWSHandshake && status == "421":
		// Chromium does not retry a WebSocket after a 421. It does retry a refused stream, on a new connection if this one ends.
		s.conn.Shutdown()
		s.sendReset(codeRefused)
		return
	case status[0] == '1':
	case s.kind == kindGRPC && !IsGRPC(getHeader(fields, "content-type")):
		s.failCall(grpcCode(status), errorMessage(status, fields, body, s.out.remaining))
		return
	case s.kind == kindGRPC: // a length would forbid the trailers of failCall, and clients show it as metadata
		s.out.phase, s.out.longLived, fields = phaseBody, true, deleteHeader(fields, "content-length")
		fields = s.conn.out.limits.fitMetadata(fields, len(":status200")+fieldOverhead)
		s.conn.budget.hasGRPCCalls = true
	case s.kind == kindHead || status == "204" || status == "304":
		s.out.phase, s.out.remaining = phaseBody, 0
	default:
		s.out.phase = phaseBody
	}
	s.conn.out.encodeHeaderPairs(":status", status)
	s.sendHeaders(fields, s.out.phase == phaseBody && s.out.remaining == 0)
}

func (out *sender) encodeHeaderPairs(namesAndValues ...string) {
	for ; len(namesAndValues) > 0; namesAndValues = namesAndValues[2:] {
		out.encoder.writeField(hpack.HeaderField{Name: namesAndValues[0], Value: namesAndValues[1]})
	}
}

func (s *Stream) sendStatus(status string) {
	if s.conn.out.encodeHeaderPairs(":status", status); status[0] == '4' { // RFC 9110, 6.6.1
		s.conn.out.encodeHeaderPairs("date", time.Now().UTC().Format(http1.DateLayout))
	}
	s.sendHeaders(nil, true)
}

func (s *Stream) sendHeaders(fields []hpack.HeaderField, last bool) {
	c, block := s.conn, &s.conn.loop.block
	for _, f := range fields {
		c.out.encoder.writeField(f)
	}
	f := frame{kind: frameHeaders, stream: s.id}
	if last {
		f.flags = flagEndStream
	}
	for ; block.Len() > 0; f.kind, f.flags = frameContinuation, 0 {
		if f.payload = block.Next(maxFrameSize); block.Len() == 0 {
			f.flags |= flagEndHeaders
		}
		c.sendFrame(f)
	}
	if last {
		s.out.phase = phaseEnded
		s.removeIfEnded()
	}
}

func (s *Stream) sendBody(b []byte, last bool) {
	if last {
		s.out.phase = phaseEnding
	}
	if s.out.pending == nil {
		b = b[s.sendData(b):]
	}
	if len(b) > 0 {
		s.conn.loop.ensureBuffer(&s.out.pending).Write(b)
		s.conn.addPending(len(b))
		s.markBlocked()
	}
}

// sendData sends as much of b as the windows allow. In phaseEnding, b is the rest of the body, and the stream ends after it.
func (s *Stream) sendData(b []byte) (sent int) {
	c, ending := s.conn, s.out.phase == phaseEnding
	for {
		n := int(max(0, min(int64(len(b)-sent), maxFrameSize, s.out.window, c.out.window)))
		f := frame{kind: frameData, stream: s.id, payload: b[sent : sent+n]}
		if sent += n; ending && sent == len(b) && s.out.trailers == nil {
			f.flags = flagEndStream
		} else if n == 0 {
			break
		}
		s.out.window -= int64(n)
		c.out.window -= int64(n)
		s.out.lastProgress = c.loop.Now()
		c.budget.recordSent(n, s.out.lastProgress)
		if c.sendFrame(f); f.flags == flagEndStream {
			s.out.phase = phaseEnded
			s.removeIfEnded()
			return sent
		}
	}
	if ending && sent == len(b) {
		s.sendHeaders(s.out.trailers, true)
	}
	return sent
}

// SendWindow returns the number of body bytes that flow control currently allows.
func (s *Stream) SendWindow() int { return int(min(s.out.window, s.conn.out.window)) }

// Full reports whether the handler should stop writing. If so, its Ready method is called when it can continue.
func (s *Stream) Full() bool {
	full := s.out.phase != phaseEnded &&
		(s.out.pending != nil || s.conn.wire.Full() || s.conn.isOverMemoryLimit())
	if full {
		s.markBlocked()
	}
	return full
}

func (s *Stream) markBlocked() {
	if !s.inBlocked {
		s.inBlocked = true
		s.conn.blocked = append(s.conn.blocked, s)
	}
}

func (s *Stream) resumeSending() {
	s.inBlocked = false
	if pending := s.out.pending; pending != nil {
		s.out.pending = nil // the stream may end in sendData, which must not release the buffer
		s.conn.addPending(-len(pending.Next(s.sendData(pending.Bytes()))))
		if s.out.pending = pending; pending.Len() == 0 {
			s.conn.loop.releaseBuffer(&s.out.pending)
		}
	}
	if !s.Full() && s.state == streamAttached && s.handler.Ready() {
		s.markReady()
	}
}
