package http2

import "time"

// updateWindow sends a WINDOW_UPDATE once the handler has read a quarter of the window, unless the rest of the body fits easily. The window
// grows while the handler keeps up.
func (in *inbound) updateWindow(c *Conn, id uint32) {
	now, unread := c.loop.Now(), in.unreadBytes()
	if in.phase != phaseBody ||
		in.windowSize-in.window-unread < in.windowSize/4 ||
		(in.remaining >= 0 && 2*in.remaining < int64(in.window)) {
		return
	}
	if unread < smallWindow && now-in.lastUpdate < time.Second && !in.fixedWindow {
		in.growWindow(c)
	}
	c.sendUint32Frame(frameWindowUpdate, id, uint32(in.windowSize-in.window-unread))
	in.window, in.lastUpdate = in.windowSize-unread, now
}

// discardBody opens the window so that a client can finish uploading after the response is complete; Java and httpx read the response only
// then. The window can be large because the data is discarded.
func (in *inbound) discardBody(s *Stream) {
	if in.window >= defaultWindow/2 ||
		in.phase != phaseBody ||
		!s.conn.isServer() ||
		s.conn.streams[s.id] == nil ||
		!s.canFinishUpload() {
		return
	}
	s.conn.sendUint32Frame(frameWindowUpdate, s.id, uint32(maxWindow-in.window))
	in.window = maxWindow
}

// canFinishUpload reports whether the client may keep sending after the response has ended. A gRPC call ends with its status.
func (s *Stream) canFinishUpload() bool { return s.kind == kindPlain && s.conn.state == connOpen }

// isUploadExpired reports whether an upload that outlasts its response has timed out: before its first byte, in a pause, or in total.
func (in *inbound) isUploadExpired(s *Stream, now time.Duration) bool {
	switch waited := now - s.out.lastProgress; {
	case !s.canFinishUpload():
		return waited >= uploadResetDelay
	case in.lastDiscard == 0:
		return waited >= uploadGrace
	default:
		return waited >= uploadTimeout || now-max(in.lastDiscard, s.out.lastProgress) >= uploadPause
	}
}

func (in *inbound) unreadBytes() int {
	if in.body == nil {
		return 0
	}
	return in.body.Len()
}

// growWindow enlarges the window eightfold within the memory limits. Half of the loop's limit is reserved for streams' first growth.
func (in *inbound) growWindow(c *Conn) {
	size, loopLimit := min(max(8*in.windowSize, firstGrownWindow), maxWindow), maxLoopGrowth
	if !c.isServer() {
		size = workerWindow
	} else if size > firstGrownWindow {
		loopLimit /= 2
	}
	switch growth := size - in.windowSize; {
	case growth == 0, in.remaining >= 0 && in.remaining <= int64(in.windowSize):
	case c.budget.windowGrowth+growth > maxConnGrowth || c.loop.windowGrowth+growth > loopLimit:
		c.loop.Stats.Throttled.Add(1)
	default:
		in.resizeWindow(c, size)
	}
}

func (in *inbound) resizeWindow(c *Conn, size int) {
	c.budget.windowGrowth += size - in.windowSize
	c.loop.windowGrowth += size - in.windowSize
	in.windowSize = size
}
