package relay

import (
	"errors"
	"io"

	"golang.org/x/sys/unix"
)

// This file relays data between a PeerStream's local socket and its framed connection to the peer (wire). All methods run on the event loop
// with s.mu held. A read takes up to firstRead bytes, or layeredSize with a Layer (TLS). Bulk data is spliced through a pipe while at least
// `thin` bytes move at once. A direction's unwritten data is in its buffer (left) or pipe (piped); Loop.give releases both. A deaf socket
// rejects writes but may still have data to read.

// transferOnce relays in both directions without blocking, and returns the first event for the handler.
func (s *PeerStream) transferOnce(l *Loop) (res transferResult, err error) {
	if s.state.closing {
		return res, ErrClosed
	}
	sent, err := s.sendToPeer(l)
	if err != nil {
		return res, err
	}
	if res, err = s.receiveFromPeer(l); err != nil {
		return res, err
	}
	res.progress = res.progress || sent
	if sent || res.progress {
		s.conn.lastActive = l.now
	}
	if res.msg == nil && !res.withdrawn && s.isConnDone() {
		res.onClose, res.cause = s.conn.OnClose, s.conn.cause
		if res.cause == 0 {
			res.cause = Ended
		}
		if s.local.FD >= 0 {
			s.local.close(false)
			s.local.FD = -1
		}
		l.give(&s.in)
		l.give(&s.out)
		s.conn = carriedConn{gen: s.conn.gen}
	}
	return res, nil
}

func (s *PeerStream) isConnDone() bool {
	c := &s.conn
	hasSentAll := c.sendDone && c.pendingFrame == 0
	hasDeliveredAll := c.recvDone && (c.eofDelivered || s.local.FD < 0)
	isFlushed := len(s.out.left) == 0 && s.out.piped == 0 && len(s.unsent) == 0
	isDone := hasSentAll && hasDeliveredAll && isFlushed
	return c.active && isDone
}

func (s *PeerStream) sendToPeer(l *Loop) (moved bool, err error) {
	c := &s.conn
	flushed, err := s.flushWire(l)
	if err != nil {
		return false, err
	}
	hasFailed := c.active && s.local.failed && s.local.FD >= 0
	if hasFailed && (c.sendDone || !flushed) { // a reset after EOF, or while wire is full
		s.abortConn(l, Broken)
	}
	switch {
	case !flushed:
		return false, nil
	case c.pendingFrame != 0:
		kind := c.pendingFrame
		c.pendingFrame = 0
		return true, s.writeFrames(l, l.mem.plain[responseHeadroom:responseHeadroom], kind)
	case !c.active || c.sendDone || !s.local.readable:
		return false, nil
	case s.out.bulk:
		return s.spliceToPeer(l)
	}
	limit := firstRead
	if s.wire.Layer != nil {
		limit = layeredSize - responseHeadroom - 2*headerSize
	}
	buf := l.mem.plain[responseHeadroom+headerSize:][:limit]
	size, kind := 0, byte(0)
	for { // keep reading if EOF is pending (ending), to send it together with the data
		b, err := s.local.read(buf[size:], nil)
		size += len(b)
		switch {
		case errors.Is(err, io.EOF) && !s.local.deaf:
			c.sendDone, kind = true, frameEnd
			s.notifyServerEOF(false)
		case errors.Is(err, unix.EAGAIN):
			s.local.readable = false
		case err != nil:
			s.abortConn(l, Broken)
			c.pendingFrame, kind = 0, frameReset
		case s.local.ending && size < limit:
			continue
		}
		break
	}
	if size == 0 && kind == 0 {
		return false, nil
	}
	// A busy loop queues the final end frame in l.tardy, so that it can share a packet with the next request.
	isFinalEnd := size == 0 && kind == frameEnd && c.recvDone
	if isFinalEnd && l.tardy.enabled {
		l.tardy.delayEnd(s, l.now)
		return true, nil
	}
	s.out.bulk = size == limit && s.wire.Layer == nil
	return true, s.writeFrames(l, l.frameRead(size), kind)
}

// frameRead puts a header before the size bytes that sendToPeer has read. Without any, there is no frame.
func (l *Loop) frameRead(size int) []byte {
	b := l.mem.plain[responseHeadroom:]
	if size == 0 {
		return b[:0]
	}
	putHeader(b, frameData, size)
	return b[:headerSize+size]
}

// flushWire writes pending output to the peer and reports whether all of it was written. The helper again filters out EAGAIN.
func (s *PeerStream) flushWire(l *Loop) (bool, error) {
	flushed, err := l.flush(&s.out, &s.wire, &s.conn.lastActive)
	if err != nil || !flushed {
		return false, err
	}
	for len(s.unsent) > 0 {
		if !s.wire.writable {
			return false, nil
		}
		n, err := s.wire.write(s.unsent)
		if err != nil {
			return false, again(&s.wire, err)
		}
		s.unsent = s.unsent[n:]
	}
	return true, nil
}

// writeFrames sends any delayed response, then b, then a frame of kind endKind unless that is 0. b starts at l.mem.plain[responseHeadroom].
func (s *PeerStream) writeFrames(l *Loop, b []byte, endKind byte) error {
	if size := len(s.conn.response); size > 0 {
		b = l.mem.plain[responseHeadroom-size:][:size+len(b)]
		copy(b, s.conn.response)
		s.conn.response = nil
	}
	if endKind != 0 {
		b = b[:len(b)+headerSize]
		putHeader(b[len(b)-headerSize:], endKind, 0)
	}
	buf := &l.mem.plain
	if s.wire.Layer != nil {
		var err error
		if b, err = s.wire.Layer.Seal(l.mem.out[:0], b); err != nil {
			return err
		}
		buf = &l.mem.out
	}
	return l.write(&s.out, &s.wire, b, buf)
}

func (s *PeerStream) spliceToPeer(l *Loop) (moved bool, err error) {
	f := &s.out
	if f.pipe == nil {
		if f.pipe = l.pipes.take(); f.pipe == nil {
			f.bulk = false
			return true, nil
		}
	}
	n, err := f.pipe.in(s.local.FD, pipeBytes)
	if err != nil || n == 0 { // the next read reports the EOF or error
		f.bulk = false
		l.give(f)
		s.local.readable = !errors.Is(err, unix.EAGAIN)
		return s.local.readable, nil
	}
	f.piped, f.bulk = n, n >= thin
	header := make([]byte, headerSize)
	putHeader(header, frameData, n)
	f.left = header
	return true, nil
}

// receiveFromPeer relays the peer's data to the local socket, stopping at the first event for the handler.
func (s *PeerStream) receiveFromPeer(l *Loop) (res transferResult, err error) {
	if !s.flushLocal(l) || s.state.paused {
		return res, nil
	}
	b := l.mem.plain[:copy(l.mem.plain, s.unparsed)]
	s.unparsed = s.unparsed[:0]
	if len(b) == 0 {
		switch {
		case s.state.readErr != nil:
			return res, s.state.readErr
		case !s.wire.readable:
			return res, nil
		case s.in.bulk && s.local.FD >= 0:
			return res, s.spliceFromPeer(l, &res)
		}
		if b, err = s.readWire(l); err != nil {
			return res, err
		}
	}
	res.progress = len(b) > 0
	data, endKind, err := s.parseFrames(&res, b)
	if err != nil {
		return res, err
	}
	s.local.more = endKind == frameEnd && !s.conn.sendDone // MSG_MORE: the shutdown follows immediately
	if len(data) > 0 {
		s.conn.lastRecv = l.now
		if l.write(&s.in, &s.local, data, &l.mem.plain) != nil {
			s.handleWriteError(l)
		}
	}
	s.local.more = false
	s.in.bulk = s.wire.Layer == nil &&
		!s.local.deaf &&
		endKind == 0 &&
		s.parser.headerLen == headerSize &&
		s.parser.remaining >= thin
	s.handleEndFrame(l, endKind, &res)
	return res, nil
}

func (s *PeerStream) readWire(l *Loop) ([]byte, error) {
	buf := l.mem.plain[:firstRead]
	if s.wire.Layer != nil {
		buf = l.mem.wire[:layeredSize]
	}
	b, err := s.wire.read(buf, l.mem.plain)
	switch {
	case errors.Is(err, unix.EAGAIN):
		s.wire.readable = false
		err = nil
	case len(b) > 0:
		s.state.readErr, err = err, nil
	}
	return b, err
}

// parseFrames joins data payloads in place, up to the first message, end or reset frame. It saves the rest of b in s.unparsed.
func (s *PeerStream) parseFrames(res *transferResult, b []byte) (data []byte, endKind byte, err error) {
	for len(b) > 0 {
		kind, payload, rest, err := s.parser.parseNext(b)
		if err != nil {
			return nil, 0, err
		}
		b = rest
		switch kind {
		case 0:
			return data, 0, nil
		case frameMessage:
			res.msg, s.state.paused, s.state.withdrawn, s.earlyData = payload, true, false, nil
		case frameEnd, frameReset:
			endKind = kind
		case frameData:
			if !s.conn.active {
				if s.earlyData = append(s.earlyData, payload...); len(s.earlyData) > maxEarlyData {
					return nil, 0, errFrame
				}
				continue
			}
			if s.local.FD < 0 || s.local.deaf || s.conn.recvDone { // discard data that can no longer be delivered
				continue
			}
			if len(data) == 0 {
				data = payload
			} else {
				data = append(data, payload...)
			}
			continue
		}
		break
	}
	s.unparsed = append(s.unparsed, b...)
	return data, endKind, nil
}

func (s *PeerStream) handleEndFrame(l *Loop, endKind byte, res *transferResult) {
	switch {
	case endKind == 0:
	case !s.conn.active:
		s.state.withdrawn, res.withdrawn, s.earlyData = true, true, nil
	case endKind == frameReset:
		s.conn.recvDone = true
		s.lingerIfNeeded(l)
		s.abortConn(l, Broken)
	case !s.conn.recvDone:
		s.conn.recvDone = true
		s.notifyServerEOF(true)
		s.flushLocal(l)
	}
}

func (s *PeerStream) spliceFromPeer(l *Loop, res *transferResult) error {
	f := &s.in
	if f.pipe == nil {
		if f.pipe = l.pipes.take(); f.pipe == nil {
			f.bulk = false
			res.progress = true
			return nil
		}
	}
	n, err := f.pipe.in(s.wire.FD, min(s.parser.remaining, pipeBytes))
	switch {
	case errors.Is(err, unix.EAGAIN):
		s.wire.readable = false
		l.give(f)
		return nil
	case errors.Is(err, unix.EINVAL): // this kind of socket cannot be spliced
		f.bulk = false
		l.give(f)
		res.progress = true
		return nil
	case err != nil:
		return err
	case n == 0:
		return io.ErrUnexpectedEOF
	}
	s.parser.consumePayload(n)
	s.conn.lastRecv = l.now
	f.piped = n
	f.bulk = s.parser.remaining >= thin
	res.progress = true
	return nil
}

// flushLocal writes pending data, and then any EOF, to the local socket. It reports whether the caller may read more from the peer. Only
// one buffer may be pending, so reading continues if that buffer is empty or no more data can follow.
func (s *PeerStream) flushLocal(l *Loop) bool {
	c := &s.conn
	if s.local.FD < 0 || s.local.deaf || c.eofDelivered {
		return true
	}
	flushed, err := l.flush(&s.in, &s.local, &c.lastActive)
	if err == nil && flushed && c.recvDone {
		c.eofDelivered = true
		if !c.sendDone { // otherwise the socket is about to be closed anyway
			err = s.local.shut()
		}
	}
	if err != nil {
		s.handleWriteError(l)
		return true
	}
	return flushed || c.recvDone
}

// handleWriteError handles a failed write to the local socket. Data already received from it is still relayed before the error.
func (s *PeerStream) handleWriteError(l *Loop) {
	if !s.local.deaf || s.conn.sendDone {
		s.abortConn(l, Broken)
		return
	}
	l.give(&s.in)
	s.in.bulk, s.local.readable = false, true
}

// lingerIfNeeded delays the reset of a client that needs time to read its response; see lingeringClient.
func (s *PeerStream) lingerIfNeeded(l *Loop) {
	c := &s.conn
	if !c.IsClient || s.local.FD < 0 || !l.shouldLinger(&s.local, c.lastRecv, false) {
		return
	}
	s.notifyServerEOF(true)
	onClose := c.OnClose
	c.OnClose = func(Cause) {}
	l.startLinger(&s.local, s.peer, func() { onClose(Broken) })
	s.local.FD = -1
}

func (s *PeerStream) abortConn(l *Loop, cause Cause) {
	c := &s.conn
	if s.local.FD >= 0 {
		s.local.close(true)
		s.local.FD = -1
	}
	l.give(&s.in)
	s.in.bulk, s.out.bulk = false, false
	if c.cause == 0 {
		c.cause = cause
	}
	if !c.sendDone || !c.recvDone {
		c.pendingFrame = frameReset
	}
	c.sendDone = true
}

// notifyServerEOF calls OnServerEOF if the direction that has ended is the one from the server.
func (s *PeerStream) notifyServerEOF(fromPeer bool) {
	if s.conn.OnServerEOF != nil && s.conn.IsClient == fromPeer {
		s.conn.OnServerEOF()
		s.conn.OnServerEOF = nil
	}
}
