package http2

import (
	"bytes"
	"cmp"
	"strconv"
)

// PeerLimits are the settings that limit what we send.
type PeerLimits struct {
	streams    int
	headerList int // in bytes, as SETTINGS_MAX_HEADER_LIST_SIZE counts them; 0 = the peer has named none
}

// workerState is what a connection to a worker knows about the calls that may share it.
type workerState struct {
	known     *PeerLimits
	stalled   int  // streams whose answer has used up its window
	alone     bool // the open stream has metadata that the worker may punish
	cancelled bool // we have reset a stream
}

// safeHeaderList is the smallest default limit of gRPC servers.
const safeHeaderList = 8 << 10

// fieldOverhead is what each field adds to the size of a header list (RFC 9113, 6.5.2).
const fieldOverhead = 32

// Fits reports whether a worker's connection can take the request with this head, without harm to it or to its other calls.
// Node.js refuses new streams while a connection holds many unread answers.
func (c *Conn) Fits(head []byte) bool {
	switch {
	case c.state != connOpen || len(c.streams) >= c.out.limits.streams || c.lastID >= maxInt31:
		return false
	case len(c.streams) == 0:
		return true
	}
	const pseudoFields = 3 // beyond the one that the first line is counted as
	size := len(head) + fieldOverhead*(bytes.Count(head, []byte{'\n'})+pseudoFields)
	return !c.worker.alone && !c.out.limits.isRisky(size) && c.worker.stalled == 0 && c.budget.held == 0
}

// isRisky reports whether the worker may end the whole connection for a header list of this size.
func (l PeerLimits) isRisky(size int) bool { return l.headerList == 0 && size > safeHeaderList }

// Idle reports whether a connection has no streams, and can open some.
func (c *Conn) Idle() bool { return c.state == connOpen && len(c.streams) == 0 }

// HasCancelled reports whether we have reset a stream of a worker. Servers count resets, and end the connection after many.
func (c *Conn) HasCancelled() bool { return c.worker.cancelled }

// noteStall counts the answers of a worker that wait for a slow reader.
func (w *workerState) noteStall(s *Stream) {
	stalled := !s.conn.isServer() && s.in.window < maxFrameSize && s.conn.streams[s.id] != nil
	switch {
	case stalled && !s.in.stalled:
		w.stalled++
	case !stalled && s.in.stalled:
		w.stalled--
	}
	s.in.stalled = stalled
}

func (l PeerLimits) exceededBy(headSize int) bool {
	return headSize > cmp.Or(l.headerList, maxInt31)
}

// refuseHead answers in the place of a worker that has said that it does not take so large a head.
func (s *Stream) refuseHead() {
	why := "the metadata has " + strconv.Itoa(s.out.headSize) + " bytes, and the worker takes " + strconv.Itoa(s.conn.out.limits.headerList)
	if s.kind == kindGRPC {
		s.endCall(grpcResourceExhausted, why)
		return
	}
	s.conn.loop.buffer(&s.in.text).WriteString("HTTP/1.1 431 \r\ncontent-length: 0\r\n\r\n")
	s.in.phase = phaseEnded
}

// endCall gives a status to a call that its worker has left without one. As trailers, it also crosses a peer.
func (s *Stream) endCall(code, message string) {
	if s.conn.isServer() || s.kind != kindGRPC || s.in.phase == phaseEnded || s.state != streamAttached {
		return
	}
	if s.expired() { // a worker resets a call at its deadline
		code, message = grpcDeadlineExceeded, deadlinePassed
	}
	s.in.trailers = appendLine(appendLine(nil, "grpc-status", code), "grpc-message", percentEncode(message))
	if s.in.phase == phaseHead {
		text := s.conn.loop.buffer(&s.in.text)
		text.WriteString("HTTP/1.1 200 \r\ncontent-type: application/grpc\r\n")
		text.Write(appendFraming(s.in.trailers, false, 0))
	}
	s.in.phase = phaseEnded
}

// resetStatus follows the table of errors in "gRPC over HTTP2".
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
