package http2

import "time"

// HTTP/2 does not require Content-Length, so many clients omit it, but Django and other WSGI apps treat a chunked body as empty. A request
// without a length is therefore buffered until its body ends, unless the body is large or slow.
const (
	maxBufferedBody = defaultWindow - maxFrameSize // beyond this, a client may stall until a whole frame fits the window
	measureTimeout  = 250 * time.Millisecond
)

// measureBody releases the request to its handler once the length is known, or falls back to chunked encoding.
func (s *Stream) measureBody() {
	in, length := &s.in, int64(s.Unread())
	if in.phase != phaseEnded && length <= maxBufferedBody && s.conn.loop.Now()-s.openedAt < measureTimeout {
		return
	}
	in.chunked = in.phase != phaseEnded || len(in.trailers) > 0
	if length == 0 && !in.needsLength {
		length = -1
	}
	in.text.Write(appendFraming(in.text.AvailableBuffer(), in.chunked, length))
	s.state = streamNew
	s.markReady()
}
