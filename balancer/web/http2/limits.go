package http2

import "time"

// MaxStreams limits the open streams of one connection.
const MaxStreams = 250

// Flood protection: unproductive frames add points to a client's score; time and responses reduce it. Exceeding maxFloodScore disconnects.
const (
	maxFloodScore   = 1000
	creditPerSecond = 100
	creditWrite     = 4 // per response write; a gRPC client may follow each message with a PING and window updates
	costFrame       = 1
	costReset       = 2   // a browser that leaves a page may reset all its streams at once
	costTooLarge    = 500 // the whole block had to be decoded
	smallWindow     = 1 << 10
)

// maxStarved limits a connection's starved requests: requests passed to workers although their send window is below smallWindow, so that
// their responses may be undeliverable. Further such requests wait.
const maxStarved = 2

// A client may cancel requests without penalty after waiting for the response, as a map view does while the user drags it.
const (
	rapidReset       = 20 * time.Millisecond // an earlier reset is always charged
	maxFreeCancels   = 1000
	cancelsPerSecond = 500
)

// Memory limits, in bytes. A stream's receive window grows in steps up to maxWindow; total growth is capped per connection and per loop.
const (
	connWindow       = 1 << 30
	firstGrownWindow = 1 << 20
	maxWindow        = 8 << 20
	workerWindow     = 256 << 10 // workers are on this server
	maxConnGrowth    = 16 << 20
	maxLoopGrowth    = 256 << 20 // windows beyond firstGrownWindow may use half of it
	maxLoopPending   = 16 << 20  // data waiting for send windows, per event loop
	// applies only while the loop exceeds maxLoopPending
	maxConnPending = 256 << 10
)

const (
	headerTimeout    = 10 * time.Second // for the preface, and for a header block
	stallGrace       = 10 * time.Second // after this, responses blocked on a window add flood points
	stallTimeout     = 60 * time.Second
	pingTimeout      = 2 * time.Second // between the two GOAWAY frames
	uploadResetDelay = 200 * time.Millisecond
	uploadGrace      = time.Second      // until the first byte of an upload that continues after its response
	uploadPause      = 5 * time.Second  // between bytes of such an upload
	uploadTimeout    = 30 * time.Second // for the whole of such an upload
)

// budget tracks a connection's usage against its limits.
type budget struct {
	floodScore                 int
	cancels                    int   // recent penalty-free cancellations; decays by cancelsPerSecond
	starved                    int   // streams that count against maxStarved
	updatesOwed                int64 // bytes of window updates that our DATA frames justify
	windowGrowth, pendingBytes int   // this connection's share of the LoopState totals
	unsent                     int   // bytes in the kernel at the last tick
	hasGRPCCalls               bool  // a gRPC response is open or in flight; its client may stop reading indefinitely

	lastTick     time.Duration
	idleSince    time.Duration // when the last stream ended
	lastProgress time.Duration // when the client last read data, or had none to read
	goAwaySent   time.Duration
}

func (b *budget) recordSent(n int, now time.Duration) {
	b.updatesOwed += 2 * int64(n) // for the stream, and for the connection
	b.lastProgress = now
}

// addFloodPoints adjusts a client's score and fails the connection above maxFloodScore. Workers are exempt.
func (c *Conn) addFloodPoints(points int) {
	if !c.isServer() {
		return
	}
	if c.budget.floodScore = max(c.budget.floodScore+points, 0); c.budget.floodScore > maxFloodScore {
		c.failWithGoAway(codeEnhanceYourCalm, "too many unproductive frames")
	}
}

// resetCost credits a legitimate cancellation like a response, to offset the frames that came with the request.
func (b *budget) resetCost(waited bool) int {
	if !waited || b.cancels >= maxFreeCancels {
		return costReset
	}
	b.cancels++
	return -creditWrite
}

// updateCost charges a window update unless it returns a useful part of the window that we have used.
func (b *budget) updateCost(n int64) int {
	if n < smallWindow || n > b.updatesOwed {
		return costFrame
	}
	b.updatesOwed -= n
	return 0
}

// expansionCost charges a point per KiB that a header block expands beyond what Huffman coding and one use of both HPACK tables explain.
func expansionCost(encoded, decoded int) int { return max(decoded-2*encoded-3*hpackTableSize, 0) >> 10 }

func (b *budget) setStarved(s *Stream, starved bool) {
	if s.out.starved == starved {
		return
	}
	if s.out.starved = starved; starved {
		b.starved++
		return
	}
	b.starved--
	s.conn.scheduleDispatch() // a deferred request may be able to start
}

func (c *Conn) addPending(n int) {
	c.budget.pendingBytes += n
	if c.loop.pendingBytes += n; n > 0 && c.isOverMemoryLimit() {
		c.loop.Stats.Throttled.Add(1)
	}
}

func (c *Conn) isOverMemoryLimit() bool {
	return c.loop.pendingBytes > maxLoopPending && c.budget.pendingBytes > maxConnPending && c.isServer()
}

// Tick applies the time limits; call it twice a second. A connection without streams shuts down after idle.
func (c *Conn) Tick(idle time.Duration) {
	now, b := c.loop.Now(), &c.budget
	if !b.hasGRPCCalls || !c.wire.Full() { // otherwise our PING replies could pile up without limit
		c.addFloodPoints(-int((now - b.lastTick) * creditPerSecond / time.Second))
	}
	b.cancels = max(b.cancels-int((now-b.lastTick)*cancelsPerSecond/time.Second), 0)
	b.lastTick = now
	stalled, calls := 0, false
	for _, s := range c.streams {
		if calls = calls || s.kind == kindGRPC; c.isServer() && s.checkTimeouts(now) {
			stalled++
		}
	}
	b.hasGRPCCalls = b.hasGRPCCalls &&
		(calls || c.wire.Full() || c.wire.Unsent() > 0)
	b.checkProgress(c, now, stalled)
	switch {
	case c.isServer() &&
		(!c.in.gotSettings || c.in.headers.stream != 0) &&
		now-c.in.since >= headerTimeout:
		c.failWithGoAway(codeProtocol, "the preface or a header block did not arrive in time")
	case c.state == connGoingAway && now-b.goAwaySent >= pingTimeout && !c.wire.Full():
		c.finishShutdown()
	case len(c.streams) == 0 && now-b.idleSince >= idle:
		c.Shutdown()
	}
	if len(c.blocked) > 0 || c.state != connOpen { // the loop's memory and the kernel's queue change without an event
		c.scheduleDispatch()
	}
}

// checkProgress fails the connection if the client has stopped reading. stalled is the number of responses blocked on a window.
func (b *budget) checkProgress(c *Conn, now time.Duration, stalled int) {
	if !c.isServer() ||
		(stalled == 0 &&
			(b.hasGRPCCalls ||
				(!c.wire.Full() && (c.state != connDraining || len(c.streams) > 0)))) {
		b.lastProgress = now
		return
	}
	unsent := c.wire.Unsent()
	if unsent != b.unsent && b.unsent > smallWindow { // a smaller amount may be just PING replies
		b.lastProgress = now
	}
	b.unsent = unsent
	switch waited := now - b.lastProgress; {
	case waited >= stallTimeout:
		c.failWithGoAway(codeNoError, "the client takes no data")
	case waited >= stallGrace && unsent == 0:
		c.addFloodPoints(stalled * costFrame)
	}
}

// checkTimeouts applies a stream's timeouts and reports whether its response is blocked on a window.
func (s *Stream) checkTimeouts(now time.Duration) (stalled bool) {
	if s.out.pending == nil || s.out.window >= smallWindow {
		s.conn.budget.setStarved(s, false)
	}
	switch waited := now - s.out.lastProgress; {
	case s.state == streamMeasuring:
		s.measureBody()
	case s.out.phase == phaseEnded && s.kind == kindTunnel && waited < stallGrace: // a reset would make its close unclean
	case s.out.phase == phaseEnded && s.in.isUploadExpired(s, now): // the rest of the request is not needed
		s.sendReset(codeNoError)
	case s.out.phase < phaseEnding && s.isExpired():
		s.Close(true)
	case s.out.pending == nil ||
		(s.out.longLived && (s.state == streamAttached || s.kind == kindGRPC)):
	case s.out.window <= 0 && waited >= stallTimeout:
		s.sendReset(codeCancel)
	default:
		return true
	}
	return false
}
