package relay

import "slices"

// delayedCloses tracks streams whose connection has finished but whose final end frame is unsent. On a busy loop the next request soon
// carries the frame along, which saves a packet and a wake-up of the peer. Delayed responses use the same queue.
type delayedCloses struct {
	enabled bool // the loop is busy
	queue   []delayedFrame
}

type delayedFrame struct {
	stream  *PeerStream
	connGen int32 // identifies the connection on the stream
	since   int64 // on the loop's clock
}

// maxFrameDelay is the time, in nanoseconds, after which a delayed frame is sent on its own.
const maxFrameDelay = int64(5e6)

// delayEnd holds back the current connection's end frame until the next request. The caller holds s.mu.
func (d *delayedCloses) delayEnd(s *PeerStream, now int64) {
	s.state.delayedEnd = s.conn.gen
	d.scheduleFlush(s, now)
}

// scheduleFlush ensures that the stream's delayed frames are eventually sent. The caller holds s.mu.
func (d *delayedCloses) scheduleFlush(s *PeerStream, now int64) {
	d.queue = append(d.queue, delayedFrame{stream: s, connGen: s.conn.gen, since: now})
}

// flushDue sends the frames that have waited for maxFrameDelay, or all frames if the loop is not busy.
func (d *delayedCloses) flushDue(now int64, busy bool) {
	d.enabled = busy
	due := 0
	for due < len(d.queue) && (!busy || now-d.queue[due].since >= maxFrameDelay) {
		d.queue[due].flushIfCurrent()
		due++
	}
	d.queue = slices.Delete(d.queue, 0, due)
}

func (f delayedFrame) flushIfCurrent() {
	f.stream.mu.Lock()
	defer f.stream.mu.Unlock()
	if f.stream.state.delayedEnd == f.connGen || f.stream.conn.gen == f.connGen {
		f.stream.flushDelayed()
	}
}

// flushDelayed sends the previous connection's end frame and the current one's response, if delayed. The caller holds s.mu.
func (s *PeerStream) flushDelayed() {
	if s.state.closing || s.state.closed {
		return
	}
	var b []byte
	if s.state.delayedEnd != 0 {
		s.state.delayedEnd = 0
		b = appendFrame(b, frameEnd, nil)
	}
	b = append(b, s.conn.response...)
	s.conn.response = nil
	if len(b) > 0 && s.writeOrQueue(b) != nil {
		s.closeLocked()
	}
}
