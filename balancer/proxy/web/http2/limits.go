package http2

import "time"

// MaxStreams limits the open streams of one connection.
const MaxStreams = 250

// A client's unproductive frames add points to its debt. Time and answers pay the debt off.
const (
	maxDebt         = 1000
	creditPerSecond = 100
	creditWrite     = 4 // a gRPC client may follow each message with a PING and window updates
	costFrame       = 1
	costReset       = 2   // a browser that leaves a page may reset all its streams at once
	costTooLarge    = 500 // the whole block had to be decoded
	smallWindow     = 1 << 10
)

// maxStarved limits the requests of one connection that are with workers although their window is below smallWindow.
// Their answers may have nowhere to go. Further ones wait for their turn.
const maxStarved = 2

// A client that has waited for an answer may cancel its request: a map does so while the user drags it.
const (
	rapidReset       = 20 * time.Millisecond // an earlier reset is always charged
	maxCancels       = 1000
	cancelsPerSecond = 500
)

// Limits on memory, in bytes.
const (
	connWindow    = 1 << 30
	firstGrowth   = 1 << 20
	maxWindow     = 8 << 20
	workerWindow  = 256 << 10 // workers are on this server
	maxConnGrowth = 16 << 20
	maxLoopGrowth = 256 << 20 // windows beyond firstGrowth may use half of it
	maxLoopHeld   = 16 << 20  // beyond it, each connection may hold only fairHeld
	fairHeld      = 256 << 10
)

const (
	headTimeout   = 10 * time.Second // for the greeting, and for a header block
	stallGrace    = 10 * time.Second // after it, answers that wait for windows cost points
	stallTimeout  = 60 * time.Second
	pingTimeout   = 2 * time.Second // between the two GOAWAY frames
	resetDelay    = 200 * time.Millisecond
	uploadGrace   = time.Second      // until the first byte of an upload that goes on after its answer
	uploadPause   = 5 * time.Second  // between its bytes
	uploadTimeout = 30 * time.Second // for all of it
)

// budget is what a connection has used of its limits.
type budget struct {
	debt        int
	cancels     int
	starved     int   // streams that count against maxStarved
	updatesOwed int64 // bytes of window updates that our DATA frames justify
	grown, held int   // its share of the loop's figures
	unsent      int   // bytes in the kernel at the last tick
	hasCalls    bool  // a gRPC answer is open or on its way, and its client may stop reading for any time

	ticked time.Duration
	used   time.Duration // when its last stream ended
	moved  time.Duration // when the client last took bytes, or had none to take
	warned time.Duration
}

func (b *budget) sent(n int, now time.Duration) {
	b.updatesOwed += 2 * int64(n) // for the stream, and for the connection
	b.moved = now
}

// charge adds to a client's debt. Workers are not charged.
func (c *Conn) charge(points int) {
	if !c.isServer() {
		return
	}
	if c.budget.debt = max(c.budget.debt+points, 0); c.budget.debt > maxDebt {
		c.fail(codeEnhanceYourCalm, "too many unproductive frames")
	}
}

// resetCost treats a cancelled request like an answered one, which pays for the frames that came with it.
func (b *budget) resetCost(waited bool) int {
	if !waited || b.cancels >= maxCancels {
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

// expansionCost charges a header block that expands more than Huffman coding and one use of both tables explain.
func expansionCost(encoded, decoded int) int { return max(decoded-2*encoded-3*tableSize, 0) >> 10 }

// setStarved notes whether a stream counts against maxStarved.
func (b *budget) setStarved(s *Stream, starved bool) {
	if s.out.starved == starved {
		return
	}
	if s.out.starved = starved; starved {
		b.starved++
		return
	}
	b.starved--
	s.conn.schedule() // a request may wait for this turn
}

func (c *Conn) hold(n int) {
	c.budget.held += n
	if c.loop.held += n; n > 0 && c.holdsTooMuch() {
		c.loop.Stats.Throttled.Add(1)
	}
}

func (c *Conn) holdsTooMuch() bool {
	return c.loop.held > maxLoopHeld && c.budget.held > fairHeld && c.isServer()
}

// Tick applies the time limits; call it twice a second. A connection without streams shuts down after idle.
func (c *Conn) Tick(idle time.Duration) {
	now, b := c.loop.Now(), &c.budget
	if !b.hasCalls || !c.wire.Full() { // else our answers to its PINGs would gather without end
		c.charge(-int((now - b.ticked) * creditPerSecond / time.Second))
	}
	b.cancels = max(b.cancels-int((now-b.ticked)*cancelsPerSecond/time.Second), 0)
	b.ticked = now
	stalled, calls := 0, false
	for _, s := range c.streams {
		if calls = calls || s.kind == kindGRPC; c.isServer() && s.checkTime(now) {
			stalled++
		}
	}
	b.hasCalls = b.hasCalls && (calls || c.wire.Full() || c.wire.Unsent() > 0)
	b.checkProgress(c, now, stalled)
	switch {
	case c.isServer() && (!c.in.greeted || c.in.headers.stream != 0) && now-c.in.since >= headTimeout:
		c.fail(codeProtocol, "the preface or a header block did not arrive in time")
	case c.state == connWarned && now-b.warned >= pingTimeout && !c.wire.Full():
		c.finishShutdown()
	case len(c.streams) == 0 && now-b.used >= idle:
		c.Shutdown()
	}
	if len(c.blocked) > 0 || c.state != connOpen { // the loop's memory and the kernel's queue change without an event
		c.schedule()
	}
}

// checkProgress ends the connection of a client that takes nothing.
func (b *budget) checkProgress(c *Conn, now time.Duration, stalled int) {
	if !c.isServer() || stalled == 0 && (b.hasCalls || !c.wire.Full() && (c.state != connDraining || len(c.streams) > 0)) {
		b.moved = now
		return
	}
	unsent := c.wire.Unsent()
	if unsent != b.unsent && b.unsent > smallWindow { // less may be no more than answers to PING
		b.moved = now
	}
	b.unsent = unsent
	switch waited := now - b.moved; {
	case waited >= stallTimeout:
		c.fail(codeNoError, "the client takes no data")
	case waited >= stallGrace && unsent == 0:
		c.charge(stalled * costFrame)
	}
}

// checkTime applies a stream's time limits, and reports whether its answer waits for a window.
func (s *Stream) checkTime(now time.Duration) (stalled bool) {
	if s.out.held == nil || s.out.window >= smallWindow {
		s.conn.budget.setStarved(s, false)
	}
	switch waited := now - s.out.moved; {
	case s.state == streamMeasuring:
		s.measureBody()
	case s.out.phase == phaseEnded && s.kind == kindTunnel && waited < stallGrace: // a reset would make its close unclean
	case s.out.phase == phaseEnded && s.in.uploadIsOver(s, now): // the rest of the request is not needed
		s.reset(codeNoError)
	case s.out.phase < phaseEnding && s.expired():
		s.Close(true)
	case s.out.held == nil || s.out.endless && (s.state == streamAttached || s.kind == kindGRPC):
	case s.out.window <= 0 && waited >= stallTimeout:
		s.reset(codeCancel)
	default:
		return true
	}
	return false
}
