package web

import (
	"encoding/binary"
	"sync/atomic"
	"time"

	"meshnode/balancer"
	"meshnode/balancer/proxy/relay"
)

// closeFrame has the code 1012, Service Restart (IANA's registry of WebSocket close codes). Clients such as graphql-ws reconnect on it.
const closeFrame = "\x88\x02\x03\xf4"

// closeTimeout is how long a WebSocket may stay open after the close frame. An overloaded worker needs seconds to read the client's answer.
const closeTimeout = 30 * time.Second

// frameScanner finds the gaps between the messages that a worker sends on a WebSocket (RFC 6455, 5.2 and 5.4).
type frameScanner struct {
	header       [14]byte
	headerLen    int
	payloadLeft  uint64
	isFragmented bool // a message waits for its last frame
	hasClosed    bool // a close frame has begun, and nothing may follow it
}

func (s *frameScanner) isBetweenMessages() bool {
	return s.headerLen == 0 && s.payloadLeft == 0 && !s.isFragmented
}

// scan reads b, or with stopAtGap only up to the next gap, and returns how much it has read.
func (s *frameScanner) scan(b []byte, stopAtGap bool) (n int) {
	for n < len(b) && !(stopAtGap && s.isBetweenMessages()) {
		if s.payloadLeft > 0 {
			part := min(s.payloadLeft, uint64(len(b)-n))
			n, s.payloadLeft = n+int(part), s.payloadLeft-part
			continue
		}
		s.header[s.headerLen] = b[n]
		n, s.headerLen = n+1, s.headerLen+1
		if s.headerLen >= 2 && s.headerLen == s.findHeaderSize() {
			s.startPayload()
		}
	}
	return n
}

func (s *frameScanner) findHeaderSize() int {
	const masked, maskSize = 0x80, 4
	size := 2
	switch s.header[1] &^ masked {
	case 126:
		size += 2
	case 127:
		size += 8
	}
	if s.header[1]&masked != 0 {
		size += maskSize
	}
	return size
}

func (s *frameScanner) startPayload() {
	const final, opcodeClose = 0x80, 8
	s.headerLen, s.payloadLeft = 0, uint64(s.header[1]&0x7f)
	switch s.payloadLeft {
	case 126:
		s.payloadLeft = uint64(binary.BigEndian.Uint16(s.header[2:]))
	case 127:
		s.payloadLeft = binary.BigEndian.Uint64(s.header[2:])
	}
	opcode := s.header[0] & 0x0f
	if opcode < opcodeClose { // control frames may come between the fragments of a message
		s.isFragmented = s.header[0]&final == 0
	}
	s.hasClosed = s.hasClosed || opcode == opcodeClose
}

// webSocket counts the messages of a WebSocket, and closes it between two of them. The client answers the close frame, and the worker then
// closes the connection. So all that the client has sent arrives. It implements relay.Filter.
type webSocket struct {
	stream  *balancer.Stream
	frames  frameScanner
	isMuted bool        // the client has the close frame
	hold    *time.Timer // ends the wait for a turn; nil before the first

	wantsEnd atomic.Bool
	handle   atomic.Pointer[relay.Handle] // nil on an HTTP/2 stream
}

// Attach implements relay.Filter.
func (w *webSocket) Attach(h relay.Handle) {
	w.handle.Store(&h)
	if w.wantsEnd.Load() {
		w.end()
	}
}

// end may be called on any goroutine.
func (w *webSocket) end() {
	w.wantsEnd.Store(true)
	h := w.handle.Load()
	if h != nil {
		h.Wake()
	}
}

// MayReadA implements relay.Filter.
func (w *webSocket) MayReadA() bool {
	return !w.stream.IsPaced() || w.takeTurn(w.handle.Load().Wake)
}

// takeTurn reports whether the client's next messages may go to its overloaded worker. If not, wake is called when to ask again.
func (w *webSocket) takeTurn(wake func()) bool {
	mayRead, retryAfter := w.stream.TakeTurn(time.Now(), wake)
	switch {
	case mayRead:
	case w.hold == nil:
		w.hold = time.AfterFunc(retryAfter, wake)
	default:
		w.hold.Reset(retryAfter)
	}
	return mayRead
}

// NoteFromA implements relay.Filter.
func (w *webSocket) NoteFromA() { w.stream.NoteReceived() }

// PassFromB implements relay.Filter.
func (w *webSocket) PassFromB(b []byte) int {
	w.stream.NoteSent(time.Now())
	if w.isMuted {
		w.frames.scan(b, false)
		return 0
	}
	n := w.frames.scan(b, w.wantsEnd.Load())
	if w.frames.hasClosed {
		return len(b)
	}
	return n
}

// IsClosing implements relay.Filter. A library may close its socket when the client's ends, although it still has that client's messages
// in a queue, as ws has with compression. Its own close frame shows that it has got through them.
func (w *webSocket) IsClosing() bool { return w.isMuted && !w.frames.hasClosed }

// TakeInsert implements relay.Filter.
func (w *webSocket) TakeInsert() []byte {
	if !w.wantsEnd.Load() || w.isMuted || w.frames.hasClosed || !w.frames.isBetweenMessages() {
		return nil
	}
	w.isMuted = true
	h := w.handle.Load()
	if h != nil {
		time.AfterFunc(closeTimeout, h.Reset)
	}
	return []byte(closeFrame)
}
