package relay

import (
	"errors"
	"io"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// ErrWithdrawn is returned by Carry if the peer has withdrawn the connection.
var ErrWithdrawn = errors.New("the peer aborted the connection")

// PeerStream is one end of a persistent stream (or "line") between two nodes. It carries one client connection at a time, so connections
// need no dial, handshake or accept. Between connections the nodes exchange a request and a response as control messages, then each passes
// its local socket to Carry. The stream is idle again once the connection has ended in both directions.
//
// EOFs and resets are propagated. Bulk data is spliced unless the stream has a Layer (TLS). All methods are safe for concurrent use.
type PeerStream struct {
	// slot in the loop's table, and generation number (mark) for detecting stale epoll events
	seat
	loop    *Loop
	handler StreamHandler

	mu        sync.Mutex // guards all below
	loopSlot  int        // copy of slot for other goroutines; -1 until registered
	wire      side       // the socket to the peer
	local     side       // the socket of the carried connection; FD is -1 if there is none
	out       flow       // from local to wire; unwritten data is in left (buffer) or piped (splice)
	in        flow       // from wire to local
	parser    frameParser
	unparsed  []byte // bytes read past the last message, end or reset frame
	unsent    []byte // frames queued while wire was not writable
	earlyData []byte // the first bytes of a connection, received with its request
	conn      carriedConn
	state     streamState
}

// StreamHandler receives the events of a PeerStream. Its methods are called sequentially on the event loop and must not block.
type StreamHandler interface {
	// OnMessage receives a control message and must not retain msg. Returning true pauses reading until Carry or Withdraw.
	OnMessage(msg []byte) (pause bool)
	// OnWithdrawn is called when the peer withdraws the requested connection, or ends a connection that this node withdrew.
	OnWithdrawn()
	// OnIdle is called when the carried connection has ended.
	OnIdle()
	// OnClosed is called once, when the stream is closed.
	OnClosed()
}

// Endpoint is the local end of a connection that a PeerStream carries.
type Endpoint struct {
	FD          int           // non-blocking socket; the stream takes ownership
	IsClient    bool          // FD leads to the client, and the peer serves the connection
	KeepAlive   time.Duration // TCP keep-alive interval; 0 = off
	Tag         Tag           // app and direction, for Engine.CutPeer
	OnServerEOF func()        // called at most once, when all data from the server has arrived; may be nil
	OnClose     func(Cause)   // called once, when the connection has ended and FD is closed
}

type carriedConn struct {
	Endpoint
	active       bool
	gen          int32 // generation number, to ignore epoll events of earlier connections
	lastActive   int64 // last transfer in either direction, on the loop's clock
	lastRecv     int64 // last data from the peer
	pendingFrame byte  // kind of the closing frame still to be sent; 0 = none
	sendDone     bool  // nothing more is read from the local socket
	recvDone     bool  // nothing more arrives from the peer
	eofDelivered bool  // recvDone was passed on to the local socket
	cause        Cause // set if the connection failed
	// response is a message frame that is delayed to share a packet with the connection's first bytes.
	response       []byte
	flushScheduled bool // the loop will send response even if no data follows
}

type streamState struct {
	paused     bool // reading waits for the handler's decision on the last message
	withdrawn  bool // the peer withdrew the last requested connection
	closing    bool
	closed     bool
	delayedEnd int32  // gen of a finished connection whose end frame is still unsent; 0 = none
	readErr    error  // reported after the data that was read with it
	preface    []byte // sent before the first frame
}

// NewPeerStream starts a PeerStream on wire and takes ownership of the socket, even on error. preface is sent before the first frame.
func (e *Engine) NewPeerStream(wire Side, peer string, h StreamHandler, preface []byte) (*PeerStream, error) {
	// Start as readable: a Layer may have buffered data, for which epoll reports no event. prompt means TCP_NODELAY is already set.
	s := &PeerStream{seat: seat{slot: -1, peer: peer}, loop: e.pick(), handler: h, loopSlot: -1,
		wire: side{Side: wire, readable: true, writable: true, prompt: true}, local: side{Side: Side{FD: -1}},
		state: streamState{preface: preface}}
	if !s.loop.add(s) {
		s.wire.close(true)
		return nil, ErrClosed
	}
	return s, nil
}

// SendMessage sends a control message to the peer. Use it only while no connection is being carried.
func (s *PeerStream) SendMessage(msg []byte) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.sendFrame(frameMessage, msg, nil)
}

// SendRequest offers the peer a connection. earlyData, its first bytes, is delivered if the peer accepts and discarded otherwise.
func (s *PeerStream) SendRequest(msg, earlyData []byte) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.sendFrame(frameMessage, msg, earlyData)
}

// EarlyData returns the connection bytes received so far with the last request. The caller must not modify them.
func (s *PeerStream) EarlyData() []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.unparsed) > headerSize && s.unparsed[0] == frameData &&
		len(s.unparsed) == headerSize+payloadLength([headerSize]byte(s.unparsed)) {
		s.earlyData, s.unparsed = append(s.earlyData, s.unparsed[headerSize:]...), s.unparsed[:0]
	}
	return s.earlyData
}

// SkipEarlyData discards count bytes of early data that the caller has already written to the local socket.
func (s *PeerStream) SkipEarlyData(count int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if count <= len(s.earlyData) { // else the connection was withdrawn
		s.earlyData = s.earlyData[count:]
	}
}

// Withdraw cancels the requested connection. The stream is idle again once the peer has refused it, or accepted and ended it.
func (s *PeerStream) Withdraw() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.sendFrame(frameReset, nil, nil); err != nil {
		return err
	}
	wasPaused := s.state.paused
	if s.state.paused = false; wasPaused && s.loopSlot >= 0 {
		// look re-arms epoll, so that the loop resumes reading.
		return s.loop.look(s.wire.FD, s.loopSlot, s.mark)
	}
	return nil
}

// Carry starts relaying a connection and then sends msg, unless it is empty. On error the caller still owns the socket. After any error but
// ErrWithdrawn the stream is unusable.
func (s *PeerStream) Carry(c Endpoint, msg []byte) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.state.closed:
		return ErrClosed
	case s.state.withdrawn:
		return ErrWithdrawn
	}
	mark := s.conn.gen + 1
	if s.loopSlot >= 0 {
		if err := s.loop.watch(c.FD, s.loopSlot, 0, mark); err != nil {
			return err
		}
	}
	s.local = side{Side: Side{FD: c.FD, Alive: c.KeepAlive}, writable: true} // epoll reports pending data immediately
	s.conn = carriedConn{Endpoint: c, active: true, gen: mark, lastActive: int64(time.Since(s.loop.start))}
	s.state.paused = false
	s.loop.open.Add(1)
	// Have TCP keep-alive enabled later if the connection lasts.
	s.loop.lasting.recordNewConn()
	hasEarlyData := s.earlyData != nil || len(s.unparsed) > 0
	if len(s.earlyData) > 0 {
		s.in.left = s.earlyData
	}
	s.earlyData = nil
	switch {
	case len(msg) == 0:
	case hasEarlyData &&
		s.loopSlot >= 0 &&
		s.state.delayedEnd == 0 &&
		len(msg) <= maxDelayedResponse:
		s.conn.response = appendFrame(nil, frameMessage, msg) // the writable event wakes the loop, which schedules the flush
	default:
		if err := s.sendFrame(frameMessage, msg, nil); err != nil {
			s.closeLocked() // also ends the connection
		}
	}
	return nil
}

// Close closes the stream and resets the connection on it, if any. It does not block.
func (s *PeerStream) Close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closeLocked()
}

func (s *PeerStream) closeLocked() {
	if !s.state.closing && !s.state.closed {
		s.flushDelayed() // or the peer would treat the last connection as broken
		s.state.closing = true
		_ = unix.Shutdown(s.wire.FD, unix.SHUT_RDWR) // wakes the loop
	}
}

// sendFrame sends a frame, preceded by any unsent preface or delayed end frame. The caller holds s.mu.
func (s *PeerStream) sendFrame(kind byte, msg, earlyData []byte) error {
	if s.state.closed || s.state.closing {
		return ErrClosed
	}
	b := append(make([]byte, 0, len(s.state.preface)+3*headerSize+len(msg)+len(earlyData)), s.state.preface...)
	s.state.preface = nil
	if s.state.delayedEnd != 0 {
		s.state.delayedEnd = 0
		b = appendFrame(b, frameEnd, nil)
	}
	if b = appendFrame(b, kind, msg); len(earlyData) > 0 {
		b = appendFrame(b, frameData, earlyData)
	}
	return s.writeOrQueue(b)
}

// writeOrQueue writes encoded frames, or queues them if the socket is full or earlier output is pending.
func (s *PeerStream) writeOrQueue(b []byte) error {
	if s.wire.Layer != nil {
		var err error
		if b, err = s.wire.Layer.Seal(nil, b); err != nil {
			return err
		}
	}
	sent := 0
	if len(s.out.left) == 0 && s.out.piped == 0 && len(s.unsent) == 0 {
		var err error
		if sent, err = s.wire.write(b); err != nil && !errors.Is(err, unix.EAGAIN) {
			return err
		}
		sent = max(sent, 0)
	}
	if sent < len(b) {
		s.wire.writable = false
		s.unsent = append(s.unsent, b[sent:]...)
	}
	return nil
}

// watch registers the sockets with epoll: local as number 0, wire as number 1.
func (s *PeerStream) watch(l *Loop) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.loopSlot = s.slot
	err := l.watch(s.wire.FD, s.slot, 1, s.mark)
	if err == nil && s.conn.active {
		err = l.watch(s.local.FD, s.slot, 0, s.conn.gen)
	}
	return err
}

// event records epoll events for socket number i, ignoring events with a stale mark.
func (s *PeerStream) event(i int, mark int32, events uint32) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case i == 1 && mark == s.mark:
		s.wire.event(events)
	case i == 0 && mark == s.conn.gen && s.local.FD >= 0:
		s.local.event(events)
	}
}

// sweep resets the carried connection if it has been idle since the given time. The stream itself never times out.
func (s *PeerStream) sweep(l *Loop, since int64) Cause {
	s.mu.Lock()
	timedOut := s.conn.active && s.conn.lastActive <= since
	if timedOut {
		s.abortConn(l, TimedOut)
		s.conn.lastActive = l.now
		l.e.timedOut.Add(1)
	}
	s.mu.Unlock()
	if !timedOut {
		return 0
	}
	_, cause := s.serve(l)
	return cause
}

// end closes both sockets, returns their buffers to the loop (give) and notifies the handler.
func (s *PeerStream) end(l *Loop, cause Cause) {
	s.mu.Lock()
	s.state.closed = true
	if s.local.FD >= 0 {
		s.local.close(true)
		s.local.FD = -1
	}
	s.wire.close(cause != Ended)
	l.give(&s.in)
	l.give(&s.out)
	conn := s.conn
	s.conn = carriedConn{}
	s.mu.Unlock()
	if conn.active {
		l.open.Add(-1)
		if cause == Ended { // the stream ended cleanly, but in the middle of a connection
			cause = Broken
		}
		conn.OnClose(cause)
	}
	s.handler.OnClosed()
}

type transferResult struct {
	progress  bool   // there may be more to do
	msg       []byte // a control message from the peer
	withdrawn bool
	onClose   func(Cause) // non-nil if the connection has ended
	cause     Cause
}

// serve relays for up to turnReads rounds and calls the handler without holding the lock. l.tardy is the loop's queue of delayed frames.
func (s *PeerStream) serve(l *Loop) (more bool, cause Cause) {
	for range turnReads {
		s.mu.Lock()
		if s.conn.response != nil && !s.conn.flushScheduled {
			s.conn.flushScheduled = true
			l.tardy.scheduleFlush(s, l.now)
		}
		res, err := s.transferOnce(l)
		s.mu.Unlock()
		switch {
		case errors.Is(err, io.EOF):
			return false, Ended // applies to the stream; a connection on it still counts as broken
		case err != nil:
			return false, Broken
		case res.onClose != nil:
			l.open.Add(-1)
			res.onClose(res.cause)
			s.handler.OnIdle()
		case res.msg != nil:
			s.deliverMessage(res.msg)
		case res.withdrawn:
			s.handler.OnWithdrawn()
		case !res.progress:
			return false, 0
		}
	}
	return true, 0
}

func (s *PeerStream) deliverMessage(msg []byte) {
	if !s.handler.OnMessage(msg) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.state.paused = false
	}
}
