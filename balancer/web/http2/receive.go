package http2

import (
	"bytes"
	"encoding/binary"
	"strconv"
	"time"

	"golang.org/x/net/http2/hpack"
)

type receiver struct {
	preface     string // the part that is still expected
	gotSettings bool
	partial     *bytes.Buffer // an incomplete frame
	headers     frame         // the HEADERS frame whose CONTINUATION is expected; its stream is 0 otherwise
	since       time.Duration // when the wait for the preface or for CONTINUATION began
	decoder     *hpack.Decoder
	consumed    int // bytes received since the last connection-level WINDOW_UPDATE
	inFlight    int // bytes that the peer may still send on streams that we have reset
}

// Receive processes bytes read from the socket. It does not retain b or call any handler; call Dispatch next.
func (c *Conn) Receive(b []byte) {
	c.out.scheduled = true
	n := min(len(b), len(c.in.preface))
	if string(b[:n]) != c.in.preface[:n] {
		c.failWithGoAway(codeProtocol, "invalid connection preface")
	}
	b, c.in.preface = b[n:], c.in.preface[n:]
	for len(b) > 0 && c.state != connClosed {
		if size := frameSize(b); c.in.partial == nil && size <= min(len(b), frameHeaderSize+maxFrameSize) {
			c.handleFrame(parseFrame(b[:size]))
			b = b[size:]
			continue
		}
		partial := c.loop.ensureBuffer(&c.in.partial)
		n := min(len(b), frameSize(partial.Bytes())-partial.Len())
		partial.Write(b[:n])
		b = b[n:]
		switch size := frameSize(partial.Bytes()); {
		case size > frameHeaderSize+maxFrameSize:
			c.failWithGoAway(codeFrameSize, "frame larger than 16 KiB")
		case size == partial.Len():
			c.handleFrame(parseFrame(partial.Bytes()))
			c.loop.releaseBuffer(&c.in.partial)
		}
	}
}

func (c *Conn) handleFrame(f frame) {
	if code, reason := c.validateFrame(f); reason != "" {
		c.failWithGoAway(code, reason)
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
		c.addFloodPoints(costFrame)
	}
}

// validateFrame checks a frame's header for connection errors. reason is empty if the frame is valid.
func (c *Conn) validateFrame(f frame) (code uint32, reason string) {
	connLevel := f.kind == frameSettings || f.kind == framePing || f.kind == frameGoAway
	streamLevel := f.kind <= frameReset || f.kind == frameContinuation
	switch continuedID := c.in.headers.stream; {
	case !c.in.gotSettings && (f.kind != frameSettings || f.flags&flagAck != 0):
		return codeProtocol, "the first frame is not SETTINGS"
	case (f.kind == frameContinuation) != (continuedID != 0), continuedID != 0 && f.stream != continuedID:
		return codeProtocol, "a header block is interrupted, or has no beginning"
	case f.kind == framePushPromise:
		return codeProtocol, "push is disabled"
	case connLevel && f.stream != 0, streamLevel && f.stream == 0:
		return codeProtocol, "frame on the wrong stream"
	case !hasValidSize(f):
		return codeFrameSize, "frame of the wrong size"
	case (f.kind == frameData || f.kind == frameReset || f.kind == frameWindowUpdate) &&
		f.stream != 0 &&
		c.isUnopenedStream(f.stream):
		return codeProtocol, "frame on an idle stream"
	}
	return codeNoError, ""
}

func (c *Conn) isUnopenedStream(id uint32) bool { return id > c.lastID || id%2 == 0 }

// hasValidSize checks the payload sizes of RFC 9113, 6: priority data has 5 bytes, and each setting has 6.
func hasValidSize(f frame) bool {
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
	data, ok := f.stripPadding()
	if !ok {
		c.failWithGoAway(codeProtocol, "more padding than payload")
		return
	}
	if c.in.consumed += len(f.payload); c.in.consumed >= connWindow/2 {
		c.sendUint32Frame(frameWindowUpdate, 0, uint32(c.in.consumed))
		c.in.consumed = 0
	}
	s, endStream := c.streams[f.stream], f.flags&flagEndStream != 0
	if len(data) == 0 && (!endStream || s == nil) {
		c.addFloodPoints(costFrame)
	}
	switch {
	case s == nil && c.in.inFlight >= len(f.payload):
		c.in.inFlight -= len(f.payload)
	case s == nil:
		c.sendUint32Frame(frameReset, f.stream, codeStreamClosed)
		c.addFloodPoints(costReset)
	case s.in.phase == phaseEnded:
		s.resetWithPenalty(codeStreamClosed)
	case len(f.payload) > s.in.window:
		s.resetWithPenalty(codeFlowControl)
	case s.in.phase == phaseHeaders:
		s.resetWithPenalty(codeProtocol)
	default:
		s.in.window -= len(f.payload)
		s.receiveBody(data, endStream)
		s.conn.worker.updateStalled(s)
	}
}

func (c *Conn) onHeaders(f frame) {
	block, ok := f.stripPadding()
	switch {
	case !ok:
		c.failWithGoAway(codeProtocol, "more padding than payload")
		return
	case f.flags&flagPriority == 0:
	case len(block) < 5:
		c.failWithGoAway(codeFrameSize, "frame of the wrong size")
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
	case len(whole.payload) > 2*c.maxHeaderSize(): // a moderately oversized block still gets a 431
		c.failWithGoAway(codeEnhanceYourCalm, "header block larger than twice the limit")
	case f.flags&flagEndHeaders != 0:
		c.in.headers = frame{}
		c.onHeaderBlock(whole)
	default:
		c.addFloodPoints(costFrame)
	}
}

func (c *Conn) onReset(f frame) {
	s := c.streams[f.stream]
	c.addFloodPoints(c.budget.resetCost(s != nil && c.loop.Now()-s.openedAt >= rapidReset))
	if s == nil {
		return
	}
	code := binary.BigEndian.Uint32(f.payload)
	if s.refused = code == codeRefused; !s.refused && !c.isServer() && !s.conn.out.limits.isExceededBy(s.out.headerSize) {
		s.injectStatus(resetStatus(code), "the worker has reset the call with the HTTP/2 error "+strconv.Itoa(int(code)))
	}
	s.abortLocally()
}

func (c *Conn) onSettings(f frame) {
	c.addFloodPoints(costFrame * (1 + len(f.payload)/6))
	if f.flags&flagAck != 0 {
		return
	}
	if !c.in.gotSettings {
		c.in.gotSettings, c.out.limits = true, PeerLimits{streams: MaxStreams}
	}
	for b := f.payload; len(b) > 0 && c.state != connClosed; b = b[6:] {
		switch id, v := binary.BigEndian.Uint16(b), binary.BigEndian.Uint32(b[2:]); {
		case (id == settingEnablePush || id == settingConnectProtocol) && v > 1,
			id == settingMaxFrameSize && (v < maxFrameSize || v >= 1<<24):
			c.failWithGoAway(codeProtocol, "invalid setting")
		case id == settingEnablePush && v == 1 && !c.isServer():
			c.failWithGoAway(codeProtocol, "a server cannot enable push")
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
	if c.worker.knownLimits != nil {
		*c.worker.knownLimits = PeerLimits{max(c.out.limits.streams, 1), c.out.limits.headerList}
	}
	c.sendFrame(frame{kind: frameSettings, flags: flagAck})
}

func (c *Conn) setInitialWindow(size int64) {
	largest := size
	for _, s := range c.streams {
		s.out.window += size - c.out.initialWindow
		largest = max(largest, s.out.window)
	}
	if c.out.initialWindow = size; largest > maxInt31 {
		c.failWithGoAway(codeFlowControl, "window too large")
	}
}

func (c *Conn) onPing(f frame) {
	c.addFloodPoints(costFrame)
	if f.flags&flagAck == 0 {
		c.sendFrame(frame{kind: framePing, flags: flagAck, payload: f.payload})
	} else if c.state == connGoingAway && string(f.payload) == shutdownPing {
		c.finishShutdown()
	}
}

func (c *Conn) onGoAway(f frame) {
	if c.addFloodPoints(costFrame); c.isServer() { // the client closes the connection once it has its responses
		return
	}
	c.Shutdown()
	for id, s := range c.streams {
		if id > readUint31(f.payload) {
			s.refused = true
			s.abortLocally()
		}
	}
}

func (c *Conn) onWindowUpdate(f frame) {
	n, s := int64(readUint31(f.payload)), c.streams[f.stream]
	c.addFloodPoints(c.budget.updateCost(n))
	switch {
	case f.stream == 0 && n == 0:
		c.failWithGoAway(codeProtocol, "empty window update")
	case f.stream == 0:
		if c.out.window += n; c.out.window > maxInt31 {
			c.failWithGoAway(codeFlowControl, "window too large")
		}
	case s == nil:
	case n == 0:
		s.resetWithPenalty(codeProtocol)
	default:
		if s.out.window += n; s.out.window > maxInt31 {
			s.resetWithPenalty(codeFlowControl)
		}
	}
}
