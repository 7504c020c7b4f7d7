package http2

import "time"

// HTTP/2 needs no Content-Length, so many clients send none. Django and other WSGI apps take a chunked body for an empty
// one. A request without a length therefore waits for the end of its body, unless the body is large or slow.
const (
	maxMeasured = defaultWindow - maxFrameSize // a client may wait for room for a whole frame
	measureTime = 250 * time.Millisecond
)

// measureBody gives the request to the engine once its framing is known.
func (s *Stream) measureBody() {
	in, length := &s.in, int64(s.Unread())
	if in.phase != phaseEnded && length <= maxMeasured && s.conn.loop.Now()-s.opened < measureTime {
		return
	}
	in.chunked = in.phase != phaseEnded || len(in.trailers) > 0
	if length == 0 && !in.needsLength {
		length = -1
	}
	in.text.Write(appendFraming(in.text.AvailableBuffer(), in.chunked, length))
	s.state = streamNew
	s.notify()
}
