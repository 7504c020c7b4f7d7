package http2

import (
	"bytes"
	"encoding/binary"
	"strconv"
	"time"

	"golang.org/x/net/http2/hpack"
)

// receiver is the receiving direction of a connection.
type receiver struct {
	preface  string        // the part that is still expected
	greeted  bool          // the first SETTINGS frame has arrived
	partial  *bytes.Buffer // the beginning of a frame
	headers  frame         // the HEADERS frame whose CONTINUATION is expected; its stream is 0 otherwise
	since    time.Duration // when the wait for the greeting or for CONTINUATION began
	decoder  *hpack.Decoder
	consumed int // bytes of the connection's window since its last update
	inFlight int // bytes that the peer may still send on streams that we have reset
}

// Receive takes bytes from the socket. It keeps no reference to b and calls no handler; call Dispatch next.
func (c *Conn) Receive(b []byte) {
	c.out.scheduled = true
	n := min(len(b), len(c.in.preface))
	if string(b[:n]) != c.in.preface[:n] {
		c.fail(codeProtocol, "invalid connection preface")
	}
	b, c.in.preface = b[n:], c.in.preface[n:]
	for len(b) > 0 && c.state != connClosed {
		if size := frameSize(b); c.in.partial == nil && size <= min(len(b), frameHeaderSize+maxFrameSize) {
			c.handle(parseFrame(b[:size]))
			b = b[size:]
			continue
		}
		partial := c.loop.buffer(&c.in.partial)
		n := min(len(b), frameSize(partial.Bytes())-partial.Len())
		partial.Write(b[:n])
		b = b[n:]
		switch size := frameSize(partial.Bytes()); {
		case size > frameHeaderSize+maxFrameSize:
			c.fail(codeFrameSize, "frame larger than 16 KiB")
		case size == partial.Len():
			c.handle(parseFrame(partial.Bytes()))
			c.loop.release(&c.in.partial)
		}
	}
}

func (c *Conn) handle(f frame) {
	if code, why := c.check(f); why != "" {
		c.fail(code, why)
		return
	}
	switch f.kind {
	case frameData:
		c.onData(f)
	case frameHeaders:
		c.onHeaders(f)
	case frameContinuation:
		c.onContinuation(f)
	case frameReset:
		c.onReset(f)
	case frameSettings:
		c.onSettings(f)
	case framePing:
		c.onPing(f)
	case frameGoAway:
		c.onGoAway(f)
	case frameWindowUpdate:
		c.onWindowUpdate(f)
	default: // PRIORITY, and extensions
		c.charge(costFrame)
	}
}

// check finds the connection errors that a frame's header shows.
func (c *Conn) check(f frame) (code uint32, why string) {
	ofConnection := f.kind == frameSettings || f.kind == framePing || f.kind == frameGoAway
	ofStream := f.kind <= frameReset || f.kind == frameContinuation
	switch continues := c.in.headers.stream; {
	case !c.in.greeted && (f.kind != frameSettings || f.flags&flagAck != 0):
		return codeProtocol, "the first frame is not SETTINGS"
	case (f.kind == frameContinuation) != (continues != 0), continues != 0 && f.stream != continues:
		return codeProtocol, "a header block is interrupted, or has no beginning"
	case f.kind == framePushPromise:
		return codeProtocol, "push is disabled"
	case ofConnection && f.stream != 0, ofStream && f.stream == 0:
		return codeProtocol, "frame on the wrong stream"
	case !validSize(f):
		return codeFrameSize, "frame of the wrong size"
	case (f.kind == frameData || f.kind == frameReset || f.kind == frameWindowUpdate) && f.stream != 0 && c.isIdle(f.stream):
		return codeProtocol, "frame on an idle stream"
	}
	return codeNoError, ""
}

func (c *Conn) isIdle(id uint32) bool { return id > c.lastID || id%2 == 0 }

func validSize(f frame) bool {
	switch n := len(f.payload); f.kind {
	case framePriority:
		return n == 5
	case frameReset, frameWindowUpdate:
		return n == 4
	case frameSettings:
		return n%6 == 0 && (n == 0 || f.flags&flagAck == 0)
	case framePing:
		return n == 8
	case frameGoAway:
		return n >= 8
	}
	return true
}

func (c *Conn) onData(f frame) {
	data, ok := f.unpadded()
	if !ok {
		c.fail(codeProtocol, "more padding than payload")
		return
	}
	if c.in.consumed += len(f.payload); c.in.consumed >= connWindow/2 {
		c.sendNumber(frameWindowUpdate, 0, uint32(c.in.consumed))
		c.in.consumed = 0
	}
	s, last := c.streams[f.stream], f.flags&flagEndStream != 0
	if len(data) == 0 && (!last || s == nil) {
		c.charge(costFrame)
	}
	switch {
	case s == nil && c.in.inFlight >= len(f.payload):
		c.in.inFlight -= len(f.payload)
	case s == nil:
		c.sendNumber(frameReset, f.stream, codeStreamClosed)
		c.charge(costReset)
	case s.in.phase == phaseEnded:
		s.reject(codeStreamClosed)
	case len(f.payload) > s.in.window:
		s.reject(codeFlowControl)
	case s.in.phase == phaseHead:
		s.reject(codeProtocol)
	default:
		s.in.window -= len(f.payload)
		s.receive(data, last)
		s.conn.worker.noteStall(s)
	}
}

func (c *Conn) onHeaders(f frame) {
	block, ok := f.unpadded()
	switch {
	case !ok:
		c.fail(codeProtocol, "more padding than payload")
		return
	case f.flags&flagPriority == 0:
	case len(block) < 5:
		c.fail(codeFrameSize, "frame of the wrong size")
		return
	default:
		block = block[5:]
	}
	if f.payload = block; f.flags&flagEndHeaders != 0 {
		c.onHeaderBlock(f)
		return
	}
	f.payload = bytes.Clone(block)
	c.in.headers, c.in.since = f, c.loop.Now()
}

func (c *Conn) onContinuation(f frame) {
	c.in.headers.payload = append(c.in.headers.payload, f.payload...)
	switch whole := c.in.headers; {
	case len(whole.payload) > 2*c.maxHead(): // a somewhat too large head still gets its 431
		c.fail(codeEnhanceYourCalm, "header block of twice the largest size")
	case f.flags&flagEndHeaders != 0:
		c.in.headers = frame{}
		c.onHeaderBlock(whole)
	default:
		c.charge(costFrame)
	}
}

func (c *Conn) onReset(f frame) {
	s := c.streams[f.stream]
	c.charge(c.budget.resetCost(s != nil && c.loop.Now()-s.opened >= rapidReset))
	if s == nil {
		return
	}
	code := binary.BigEndian.Uint32(f.payload)
	if s.refused = code == codeRefused; !s.refused && !c.isServer() && !s.conn.out.limits.exceededBy(s.out.headSize) {
		s.endCall(resetStatus(code), "the worker has reset the call with the HTTP/2 error "+strconv.Itoa(int(code)))
	}
	s.terminate()
}

func (c *Conn) onSettings(f frame) {
	c.charge(costFrame * (1 + len(f.payload)/6))
	if f.flags&flagAck != 0 {
		return
	}
	if !c.in.greeted {
		c.in.greeted, c.out.limits = true, PeerLimits{streams: MaxStreams}
	}
	for b := f.payload; len(b) > 0 && c.state != connClosed; b = b[6:] {
		switch id, v := binary.BigEndian.Uint16(b), binary.BigEndian.Uint32(b[2:]); {
		case (id == settingEnablePush || id == settingConnectProtocol) && v > 1, id == settingMaxFrameSize && (v < maxFrameSize || v >= 1<<24):
			c.fail(codeProtocol, "invalid setting")
		case id == settingEnablePush && v == 1 && !c.isServer():
			c.fail(codeProtocol, "a server cannot enable push")
		case id == settingMaxHeaderList:
			c.out.limits.headerList = int(min(v, maxInt31))
		case id == settingTableSize: // the table never grows again, so a block needs one size update at most
			c.out.encoder.limitTable(v)
		case id == settingMaxStreams:
			c.out.limits.streams = int(min(v, MaxStreams))
		case id == settingInitialWindow:
			c.setInitialWindow(int64(v))
		}
	}
	if c.worker.known != nil {
		*c.worker.known = PeerLimits{max(c.out.limits.streams, 1), c.out.limits.headerList}
	}
	c.send(frame{kind: frameSettings, flags: flagAck})
}

func (c *Conn) setInitialWindow(size int64) {
	largest := size
	for _, s := range c.streams {
		s.out.window += size - c.out.initialWindow
		largest = max(largest, s.out.window)
	}
	if c.out.initialWindow = size; largest > maxInt31 {
		c.fail(codeFlowControl, "window too large")
	}
}

func (c *Conn) onPing(f frame) {
	c.charge(costFrame)
	if f.flags&flagAck == 0 {
		c.send(frame{kind: framePing, flags: flagAck, payload: f.payload})
	} else if c.state == connWarned && string(f.payload) == shutdownPing {
		c.finishShutdown()
	}
}

func (c *Conn) onGoAway(f frame) {
	if c.charge(costFrame); c.isServer() { // the client closes the connection when it has its answers
		return
	}
	c.Shutdown()
	for id, s := range c.streams {
		if id > uint31(f.payload) {
			s.refused = true
			s.terminate()
		}
	}
}

func (c *Conn) onWindowUpdate(f frame) {
	n, s := int64(uint31(f.payload)), c.streams[f.stream]
	c.charge(c.budget.updateCost(n))
	switch {
	case f.stream == 0 && n == 0:
		c.fail(codeProtocol, "empty window update")
	case f.stream == 0:
		if c.out.window += n; c.out.window > maxInt31 {
			c.fail(codeFlowControl, "window too large")
		}
	case s == nil:
	case n == 0:
		s.reject(codeProtocol)
	default:
		if s.out.window += n; s.out.window > maxInt31 {
			s.reject(codeFlowControl)
		}
	}
}
