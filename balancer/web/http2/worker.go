package http2

import (
	"bytes"
	"cmp"
	"strconv"
)

// PeerLimits are the settings that limit what we send.
type PeerLimits struct {
	streams    int
	headerList int // in bytes, as in SETTINGS_MAX_HEADER_LIST_SIZE; 0 = not announced
}

// workerState determines whether more gRPC calls may share a connection to a worker.
type workerState struct {
	knownLimits     *PeerLimits // shared by all connections to the worker
	stalled         int         // streams whose response has used up its window
	hasRiskyHeaders bool        // the open stream's metadata may make the worker close the connection
	cancelled       bool        // we have reset a stream
}

// safeHeaderList is the smallest default header list limit among gRPC servers, in bytes.
const safeHeaderList = 8 << 10

// fieldOverhead is the number of bytes that each header adds to the size of a header list (RFC 9113, 6.5.2).
const fieldOverhead = 32

// CanTakeRequest reports whether a connection to a worker can take a request with these headers without endangering any call. Node.js
// refuses new streams while a connection has many unread responses.
func (c *Conn) CanTakeRequest(headers []byte) bool {
	switch {
	case c.state != connOpen || len(c.streams) >= c.out.limits.streams || c.lastID >= maxInt31:
		return false
	case len(c.streams) == 0:
		return true
	}
	const extraPseudoHeaders = 3 // the request line counts as one, but becomes four
	size := len(headers) + fieldOverhead*(bytes.Count(headers, []byte{'\n'})+extraPseudoHeaders)
	return !c.worker.hasRiskyHeaders &&
		!c.out.limits.mayExceedLimit(size) &&
		c.worker.stalled == 0 &&
		c.budget.pendingBytes == 0
}

// mayExceedLimit reports whether a header list may exceed an unannounced limit, so that the worker closes the whole connection.
func (l PeerLimits) mayExceedLimit(size int) bool { return l.headerList == 0 && size > safeHeaderList }

// Idle reports whether the connection is usable and has no streams.
func (c *Conn) Idle() bool { return c.state == connOpen && len(c.streams) == 0 }

// HasCancelled reports whether we have reset a stream of a worker. Servers count resets, and end the connection after many.
func (c *Conn) HasCancelled() bool { return c.worker.cancelled }

func (w *workerState) updateStalled(s *Stream) {
	stalled := !s.conn.isServer() && s.in.window < maxFrameSize && s.conn.streams[s.id] != nil
	switch {
	case stalled && !s.in.stalled:
		w.stalled++
	case !stalled && s.in.stalled:
		w.stalled--
	}
	s.in.stalled = stalled
}

func (l PeerLimits) isExceededBy(headerSize int) bool {
	return headerSize > cmp.Or(l.headerList, maxInt31)
}

// refuseLargeHeaders generates the error response for a request that exceeds the worker's announced header limit.
func (s *Stream) refuseLargeHeaders() {
	reason := "the metadata has " + strconv.Itoa(s.out.headerSize) + " bytes, and the worker takes " +
		strconv.Itoa(s.conn.out.limits.headerList)
	if s.kind == kindGRPC {
		s.injectStatus(grpcResourceExhausted, reason)
		return
	}
	s.conn.loop.ensureBuffer(&s.in.text).WriteString("HTTP/1.1 431 \r\ncontent-length: 0\r\n\r\n")
	s.in.phase = phaseEnded
}

// injectStatus supplies a gRPC status for a call that the worker ended without one. Trailers carry it, even through another node.
func (s *Stream) injectStatus(code, message string) {
	if s.conn.isServer() ||
		s.kind != kindGRPC ||
		s.in.phase == phaseEnded ||
		s.state != streamAttached {
		return
	}
	if s.isExpired() { // a worker resets a call at its deadline
		code, message = grpcDeadlineExceeded, deadlinePassed
	}
	s.in.trailers = appendLine(appendLine(nil, "grpc-status", code), "grpc-message", percentEncode(message))
	if s.in.phase == phaseHeaders {
		text := s.conn.loop.ensureBuffer(&s.in.text)
		text.WriteString("HTTP/1.1 200 \r\ncontent-type: application/grpc\r\n")
		text.Write(appendFraming(s.in.trailers, false, 0))
	}
	s.in.phase = phaseEnded
}

// resetStatus maps an RST_STREAM error code to a gRPC status, as in the "gRPC over HTTP2" specification.
func resetStatus(code uint32) string {
	switch code {
	case codeCancel:
		return grpcCancelled
	case codeEnhanceYourCalm:
		return grpcResourceExhausted
	case codeInadequateSecurity:
		return grpcPermissionDenied
	}
	return grpcInternal
}
