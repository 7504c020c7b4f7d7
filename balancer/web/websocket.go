package web

import (
	"encoding/binary"
	"sync/atomic"
	"time"

	"meshnode/balancer"
	"meshnode/balancer/relay"
)

// closeFrame is what the worker gets in the client's place: the code 1012, Service Restart, behind a mask of zeros (RFC 6455, 5.5.1).
const closeFrame = "\x88\x82\x00\x00\x00\x00\x03\xf4"

const (
	// silenceTimeout is how long an ending WebSocket waits for a client that does nothing, as a phone in a pocket.
	silenceTimeout = 5 * time.Second
	// closeTimeout is how long the worker then has to answer closeFrame. An overloaded one needs seconds to get to it.
	closeTimeout = 30 * time.Second
	// idleCloseTimeout is closeTimeout if the worker can have no message of the client left. One that only sends never answers.
	idleCloseTimeout = 200 * time.Millisecond
	// endInterval is how often an ending WebSocket looks at these times, and lullInterval how often for a lull.
	endInterval, lullInterval = 100 * time.Millisecond, 5 * time.Millisecond
)

// frameScanner finds the gaps between the messages of one direction of a WebSocket (RFC 6455, 5.2 and 5.4).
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

// webSocket counts the messages of a WebSocket, and ends it between two of them. The client gets the end of the connection without a close
// frame, as in a crash, and all that it has sent still arrives. The worker then gets closeFrame. It implements relay.Filter.
type webSocket struct {
	stream               *balancer.Stream
	fromClient, toClient frameScanner
	rhythm               rhythm
	wake                 func()      // has the owner call Advance or MayReadA; any goroutine may call it
	timer                *time.Timer // calls wake; nil before it is needed

	deadline       atomic.Pointer[time.Time]    // for the client; nil until the WebSocket is to end
	handle         atomic.Pointer[relay.Handle] // nil on an HTTP/2 stream
	stage          relay.Stage
	activeAt       time.Time // while it ends: the last progress of the client
	lullBy         time.Time // when it stops waiting for a lull
	closeBy        time.Time // for the worker; zero until the client has ended
	hasWorkerEnded bool
}

// Attach implements relay.Filter.
func (w *webSocket) Attach(h relay.Handle) {
	w.wake = h.Wake
	w.handle.Store(&h)
	if w.isEnding() {
		h.Wake()
	}
}

// end may be called on any goroutine.
func (w *webSocket) end(deadline time.Time) {
	w.deadline.Store(&deadline)
	h := w.handle.Load()
	if h != nil {
		h.Wake()
	}
}

func (w *webSocket) isEnding() bool { return w.deadline.Load() != nil }

func (w *webSocket) wakeAfter(d time.Duration) {
	if w.timer == nil {
		w.timer = time.AfterFunc(d, w.wake)
		return
	}
	w.timer.Reset(d)
}

// MayReadA implements relay.Filter. It holds the messages that an overloaded worker cannot take yet.
func (w *webSocket) MayReadA() bool {
	if !w.stream.IsPaced() || w.isEnding() {
		return true
	}
	mayRead, retryAfter := w.stream.TakeTurn(time.Now(), w.wake)
	if !mayRead {
		w.wakeAfter(retryAfter)
	}
	return mayRead
}

// NoteFromA implements relay.Filter.
func (w *webSocket) NoteFromA(b []byte) {
	w.stream.NoteReceived()
	w.fromClient.scan(b, false)
	now := time.Now()
	w.rhythm.noteClient(now)
	if w.isEnding() {
		w.noteProgress(now)
	}
}

// PassFromB implements relay.Filter.
func (w *webSocket) PassFromB(b []byte) int {
	now := time.Now()
	w.stream.NoteSent(now)
	if w.stage != relay.StageOpen {
		w.toClient.scan(b, false)
		return 0
	}
	w.rhythm.noteWorker()
	if !w.isEnding() {
		return w.toClient.scan(b, false)
	}
	w.noteProgress(now)
	// A worker that never rests is stopped at its next gap. Otherwise this may be the reply that the lull has waited for.
	n := w.toClient.scan(b, now.After(w.lullBy) && w.isClientAtRest())
	if w.toClient.hasClosed {
		return len(b)
	}
	if n < len(b) {
		w.stage = relay.StageShut
		w.toClient.scan(b[n:], false)
	}
	return n
}

func (w *webSocket) noteProgress(now time.Time) {
	if w.activeAt.IsZero() {
		w.lullBy = now.Add(min(w.deadline.Load().Sub(now)/2, maxLullWait))
	}
	w.activeAt = now
}

func (w *webSocket) mayShut(now time.Time) bool {
	if !w.isClientAtRest() || !w.toClient.isBetweenMessages() {
		return false
	}
	return w.rhythm.isLull(now) || now.After(w.lullBy)
}

// isClientAtRest is false while the client is in the middle of a message, and once it has begun to close by itself.
func (w *webSocket) isClientAtRest() bool {
	return w.fromClient.isBetweenMessages() && !w.fromClient.hasClosed
}

// NoteEndOfB implements relay.Filter. A peer has ended the WebSocket, or the worker has, and a sleeping client must not keep it.
func (w *webSocket) NoteEndOfB() {
	deadline := time.Now().Add(closeTimeout)
	w.deadline.CompareAndSwap(nil, &deadline)
	w.hasWorkerEnded = true
}

// Advance implements relay.Filter.
func (w *webSocket) Advance() relay.Stage {
	if !w.isEnding() {
		return relay.StageOpen
	}
	now, deadline := time.Now(), *w.deadline.Load()
	if w.activeAt.IsZero() {
		w.noteProgress(now)
	}
	switch {
	case !w.closeBy.IsZero() && now.After(w.closeBy):
		w.stage = relay.StageOverdue
	case w.stage >= relay.StageAbandoned:
		if now.Sub(w.activeAt) >= closeTimeout { // the worker does not even take the client's messages
			w.stage = relay.StageOverdue
		}
	case now.After(deadline), now.Sub(w.activeAt) >= silenceTimeout && !w.hasWorkerEnded:
		w.stage = relay.StageAbandoned
	case w.hasWorkerEnded, w.mayShut(now):
		w.stage = relay.StageShut
	}
	if w.stage == relay.StageOpen && now.Before(w.lullBy) {
		w.wakeAfter(lullInterval)
	} else {
		w.wakeAfter(endInterval)
	}
	return w.stage
}

// TakeInsert implements relay.Filter. After half a frame, the worker would take closeFrame for the rest of it.
func (w *webSocket) TakeInsert() []byte {
	if w.stage == relay.StageOpen || !w.closeBy.IsZero() {
		return nil
	}
	w.closeBy = time.Now().Add(idleCloseTimeout)
	if time.Since(w.rhythm.heardAt) < closeTimeout {
		w.closeBy = time.Now().Add(closeTimeout)
	}
	if w.hasWorkerEnded || !w.isClientAtRest() {
		return nil
	}
	w.fromClient.hasClosed = true
	return []byte(closeFrame)
}

// IsClosing implements relay.Filter. A library may close its socket when the client's ends, although it still has that client's messages
// in a queue, as ws has with compression. Its own close frame shows that it has got through them.
func (w *webSocket) IsClosing() bool {
	return w.stage != relay.StageOpen && w.fromClient.hasClosed && !w.toClient.hasClosed
}
