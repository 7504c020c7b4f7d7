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

	"meshnode/balancer/proxy/web/http1"
)

var errPartialHead = errors.New("a head must be written in one piece")

// outbound is what a stream sends.
type outbound struct {
	phase    phase
	endless  bool          // a WebSocket or a gRPC answer, whose client may stop reading for any time
	starved  bool          // the stream counts against maxStarved
	left     int64         // bytes of a body with a length; -1 = it has none
	chunks   *http1.Chunks // nil unless Write gets the body in chunks
	held     *bytes.Buffer // waits for a window
	trailers []hpack.HeaderField
	headSize int // of a request, as a header list
	window   int64
	moved    time.Duration
}

// Write sends the next bytes of an HTTP/1.1 message that package http1 has written. The stream ends with the message.
// Bytes beyond the peer's window are held: see Full.
func (s *Stream) Write(b []byte) error {
	c := s.conn
	if s.Failed() {
		return errReset
	}
	c.charge(-creditWrite)
	s.out.moved = c.loop.Now()
	for s.out.phase == phaseHead && len(b) > 0 {
		head, body, ok := bytes.Cut(b, []byte("\r\n\r\n"))
		if !ok {
			return errPartialHead
		}
		if b = body; c.isServer() {
			s.sendAnswerHead(head, body)
		} else {
			s.sendRequestHead(head)
		}
	}
	switch {
	case s.out.phase != phaseBody:
	case s.out.chunks != nil:
		data, _, last, why := s.out.chunks.Read(c.loop.scratch[:0], b)
		if why != nil {
			return why
		}
		if c.loop.scratch = data; last {
			if s.out.trailers = c.loop.parsed.appendFields(nil, s.out.chunks.Trailers(nil)); s.kind == kindGRPC {
				s.out.trailers = c.out.limits.fitMetadata(s.out.trailers, 0)
			}
		}
		s.sendBody(data, last)
	case s.out.left > 0:
		s.out.left -= int64(len(b))
		s.sendBody(b, s.out.left <= 0)
	default:
		s.sendBody(b, false)
	}
	if c.out.buf != nil && c.out.buf.Len() >= flushSize {
		c.flush()
	}
	return nil
}

// parseHead returns the first line of a head, and the fields that HTTP/2 allows. It notes the framing of the body.
func (out *outbound) parseHead(l *Shared, head []byte) (first []byte, fields []hpack.HeaderField) {
	first, lines, _ := bytes.Cut(head, []byte("\n"))
	l.fields = l.parsed.appendFields(l.fields[:0], lines)
	out.left, out.chunks = 0, nil
	return first, slices.DeleteFunc(l.fields, func(f hpack.HeaderField) bool {
		switch f.Name {
		case "content-length":
			out.left, _ = strconv.ParseInt(f.Value, 10, 64) // package http1 has checked it
		case "transfer-encoding":
			out.left, out.chunks = -1, &http1.Chunks{Internal: true}
		}
		return connectionSpecific(f.Name)
	})
}

func valueOf(fields []hpack.HeaderField, name string) string {
	for _, f := range fields {
		if f.Name == name {
			return f.Value
		}
	}
	return ""
}

func withoutField(fields []hpack.HeaderField, name string) []hpack.HeaderField {
	return slices.DeleteFunc(fields, func(f hpack.HeaderField) bool { return f.Name == name })
}

func (s *Stream) sendRequestHead(head []byte) {
	first, fields := s.out.parseHead(s.conn.loop, head)
	method, rest, _ := strings.Cut(string(first), " ")
	path, _, _ := strings.Cut(rest, " ")
	if method == "HEAD" {
		s.kind = kindHead
	} else if IsGRPC(valueOf(fields, "content-type")) {
		s.kind, s.deadline = kindGRPC, deadline(s.conn.loop.Now(), valueOf(fields, "grpc-timeout"))
	}
	pseudo := [...]string{":method", method, ":scheme", "http", ":path", path, ":authority", cmp.Or(valueOf(fields, "host"), "localhost")}
	fields = withoutField(fields, "host")
	s.out.headSize = listSize(fields)
	for _, text := range pseudo {
		s.out.headSize += len(text) + fieldOverhead/2
	}
	if s.conn.out.limits.exceededBy(s.out.headSize) {
		s.terminate() // the worker has not heard of the stream
		return
	}
	s.out.phase, s.out.endless = phaseBody, true
	s.conn.worker.alone = s.conn.out.limits.isRisky(s.out.headSize)
	s.conn.out.encode(pseudo[:]...)
	s.sendHeaders(fields, s.out.left == 0)
}

func (s *Stream) sendAnswerHead(head, body []byte) {
	first, fields := s.out.parseHead(s.conn.loop, head)
	status := string(first[len("HTTP/1.1 "):len("HTTP/1.1 200")])
	switch {
	case s.kind == kindHandshake && (status == "101" || status[0] == '2'):
		s.answerHandshake(status, fields)
		return
	case s.kind == kindHandshake && status == "421":
		// Chromium does not repeat a WebSocket after a 421. It repeats a refused one, on another connection if this one ends.
		s.conn.Shutdown()
		s.reset(codeRefused)
		return
	case status[0] == '1':
	case s.kind == kindGRPC && !IsGRPC(valueOf(fields, "content-type")):
		s.failCall(grpcCode(status), errorMessage(status, fields, body, s.out.left))
		return
	case s.kind == kindGRPC: // a length would forbid the trailers of failCall, and clients show it as metadata
		s.out.phase, s.out.endless, fields = phaseBody, true, withoutField(fields, "content-length")
		fields = s.conn.out.limits.fitMetadata(fields, len(":status200")+fieldOverhead)
		s.conn.budget.hasCalls = true
	case s.kind == kindHead || status == "204" || status == "304":
		s.out.phase, s.out.left = phaseBody, 0
	default:
		s.out.phase = phaseBody
	}
	s.conn.out.encode(":status", status)
	s.sendHeaders(fields, s.out.phase == phaseBody && s.out.left == 0)
}

// encode begins a header block with pairs of names and values.
func (out *sender) encode(pairs ...string) {
	for ; len(pairs) > 0; pairs = pairs[2:] {
		out.encoder.write(hpack.HeaderField{Name: pairs[0], Value: pairs[1]})
	}
}

// sendStatus sends an answer without a body.
func (s *Stream) sendStatus(status string) {
	if s.conn.out.encode(":status", status); status[0] == '4' { // RFC 9110, 6.6.1
		s.conn.out.encode("date", time.Now().UTC().Format(http1.DateLayout))
	}
	s.sendHeaders(nil, true)
}

// sendHeaders completes the header block and sends it.
func (s *Stream) sendHeaders(fields []hpack.HeaderField, last bool) {
	c, block := s.conn, &s.conn.loop.block
	for _, f := range fields {
		c.out.encoder.write(f)
	}
	f := frame{kind: frameHeaders, stream: s.id}
	if last {
		f.flags = flagEndStream
	}
	for ; block.Len() > 0; f.kind, f.flags = frameContinuation, 0 {
		if f.payload = block.Next(maxFrameSize); block.Len() == 0 {
			f.flags |= flagEndHeaders
		}
		c.send(f)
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
	if s.out.held == nil {
		b = b[s.sendData(b):]
	}
	if len(b) > 0 {
		s.conn.loop.buffer(&s.out.held).Write(b)
		s.conn.hold(len(b))
		s.block()
	}
}

// sendData sends as much of b as the windows allow. In phaseEnding, b is all that is left, and the end follows it.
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
		s.out.moved = c.loop.Now()
		c.budget.sent(n, s.out.moved)
		if c.send(f); f.flags == flagEndStream {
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

// SendWindow is how many bytes of the body the peer takes now.
func (s *Stream) SendWindow() int { return int(min(s.out.window, s.conn.out.window)) }

// Full reports whether the handler should stop writing. If so, its Ready is called when it can go on.
func (s *Stream) Full() bool {
	full := s.out.phase != phaseEnded && (s.out.held != nil || s.conn.wire.Full() || s.conn.holdsTooMuch())
	if full {
		s.block()
	}
	return full
}

func (s *Stream) block() {
	if !s.inBlocked {
		s.inBlocked = true
		s.conn.blocked = append(s.conn.blocked, s)
	}
}

// resume gives a blocked stream its turn.
func (s *Stream) resume() {
	s.inBlocked = false
	if held := s.out.held; held != nil {
		s.out.held = nil // the stream may end in sendData, which must not release the buffer
		s.conn.hold(-len(held.Next(s.sendData(held.Bytes()))))
		if s.out.held = held; held.Len() == 0 {
			s.conn.loop.release(&s.out.held)
		}
	}
	if !s.Full() && s.state == streamAttached && s.handler.Ready() {
		s.notify()
	}
}
