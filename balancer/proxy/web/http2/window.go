package http2

import "time"

// updateWindow returns the bytes that the handler has read to the peer. The window grows while the handler keeps up.
func (in *inbound) updateWindow(c *Conn, id uint32) {
	now, unread := c.loop.Now(), in.unread()
	if in.phase != phaseBody || in.size-in.window-unread < in.size/4 || in.left >= 0 && 2*in.left < int64(in.window) {
		return
	}
	if unread < smallWindow && now-in.updated < time.Second && !in.fixed {
		in.grow(c)
	}
	c.sendNumber(frameWindowUpdate, id, uint32(in.size-in.window-unread))
	in.window, in.updated = in.size-unread, now
}

// discardBody lets a client finish an upload whose answer is complete. Java and httpx read the answer only then. The window is
// large because the bytes are not kept.
func (in *inbound) discardBody(s *Stream) {
	if in.window >= defaultWindow/2 || in.phase != phaseBody || !s.conn.isServer() || s.conn.streams[s.id] == nil || !s.finishesUpload() {
		return
	}
	s.conn.sendNumber(frameWindowUpdate, s.id, uint32(maxWindow-in.window))
	in.window = maxWindow
}

// finishesUpload reports whether a client may send on after the end of its answer. A gRPC call ends with its status.
func (s *Stream) finishesUpload() bool { return s.kind == kindPlain && s.conn.state == connOpen }

// uploadIsOver reports whether a client has had its time to finish an upload since the answer has ended, as in HTTP/1.1.
func (in *inbound) uploadIsOver(s *Stream, now time.Duration) bool {
	switch waited := now - s.out.moved; {
	case !s.finishesUpload():
		return waited >= resetDelay
	case in.discarded == 0:
		return waited >= uploadGrace
	default:
		return waited >= uploadTimeout || now-max(in.discarded, s.out.moved) >= uploadPause
	}
}

func (in *inbound) unread() int {
	if in.body == nil {
		return 0
	}
	return in.body.Len()
}

func (in *inbound) grow(c *Conn) {
	size, loopLimit := min(max(8*in.size, firstGrowth), maxWindow), maxLoopGrowth
	if !c.isServer() {
		size = workerWindow
	} else if size > firstGrowth {
		loopLimit /= 2
	}
	switch more := size - in.size; {
	case more == 0, in.left >= 0 && in.left <= int64(in.size):
	case c.budget.grown+more > maxConnGrowth || c.loop.grown+more > loopLimit:
		c.loop.Stats.Throttled.Add(1)
	default:
		in.resize(c, size)
	}
}

func (in *inbound) resize(c *Conn, size int) {
	c.budget.grown += size - in.size
	c.loop.grown += size - in.size
	in.size = size
}
