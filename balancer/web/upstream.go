package web

import (
	"bytes"
	"cmp"
	"errors"
	"io"
	"strconv"
	"time"

	"golang.org/x/sys/unix"

	"meshnode/balancer"
	"meshnode/balancer/relay"
	"meshnode/balancer/web/http1"
)

// target identifies the worker, peer or file server at the other end of an upstream connection.
type target struct {
	app string
	balancer.Target
	port int // worker port; 0 for the main port
}

// upstream is a connection to a worker or a peer.
type upstream struct {
	shard        *shard
	target       target
	pool         *idlePool // nil until first idle
	dialed       WorkerConn
	sock         socket
	exch         *exchange      // current request; nil while idle
	closing      *closingSocket // nil unless its WebSocket has ended for the client
	uses         int            // number of responses received
	noReuse      bool
	closed       bool
	unsent       bool // the request is deferred until the next Ready call
	idleDeadline time.Duration
	idleTimeout  time.Duration // from the worker's Keep-Alive header; 0 if unknown
	readBuffer
}

// tcpSocket returns the socket after a protocol switch. The assertion holds because HTTP/2 workers cannot switch.
func (up *upstream) tcpSocket() *relay.Socket { return up.sock.(*relay.Socket) }

func (up *upstream) maxHeaderSize() int {
	if _, tcp := up.sock.(*relay.Socket); tcp && up.target.Kind != balancer.KindPeer {
		return http1.MaxHeaderBytes
	}
	return http1.MaxInternal
}

// Gone implements relay.Handler. It is called when the socket has closed.
func (up *upstream) Gone(relay.Cause) {
	up.closed = true
	up.leavePool()
	if up.closing != nil {
		up.closing.release()
	}
	if x := up.exch; x != nil {
		up.exch = nil
		x.handleUpstreamLoss(up)
	}
}

// handleUpstreamLoss retries or fails a request whose connection closed before the response was complete.
func (x *exchange) handleUpstreamLoss(up *upstream) {
	c := x.client
	x.up = nil
	unread := up.dialed.Accepted != nil && !up.dialed.Accepted()
	if !unread {
		x.claim.RecordLoss(time.Now())
	}
	switch {
	case x.events != nil: // the usual way in which a peer ends one
		x.cutResponse()
	case x.state >= stateStreaming:
		x.abortResponse()
	case x.isUnanswered() && (unread || x.allowReplay(up)):
		if !unread && up.uses == 0 && up.target.Kind == balancer.KindWorker {
			x.reportOutcome(balancer.Failed)
		}
		x.needsNewConn = x.needsNewConn || up.uses > 0 // a stale pooled connection is not the worker's fault
		x.retryRequest(balancer.DoneInfo{Now: time.Now(), Refused: true}, up.uses == 0)
		c.wake()
	default:
		if up.uses == 0 && up.dialed.OnNoResponse != nil {
			up.dialed.OnNoResponse()
		}
		x.fail(x.badGateway(up, "the worker has ended the connection without an answer"))
	}
}

// isUnanswered reports whether the whole request is still at hand, and nothing has come back.
func (x *exchange) isUnanswered() bool {
	return x.rawReq != nil && !x.state.hasResponse() && x.progress.interims == 0
}

// mayReplay reports whether a request that the target may have read can be sent again. It must change nothing: the first copy of a PUT may
// still run, and overwrite what its client has saved since. It gets one replay, but none after a worker crash: the request may be the cause
// and would kill one worker after another. Losing a peer allows two, because the request is rarely the cause and several peers stop in
// quick succession in an upgrade.
func (x *exchange) mayReplay(up *upstream) bool {
	if x.isPassed { // the successor has repeated it as often as it may
		return false
	}
	info, limit := &x.info, 1
	if up.target.Kind == balancer.KindPeer {
		limit = 2
	}
	return info.isSafe && info.replays < limit && !x.site.Picker.Settings().NoRetry &&
		(up.dialed.Crashed == nil || !up.dialed.Crashed())
}

// allowReplay is mayReplay, and counts the replay.
func (x *exchange) allowReplay(up *upstream) bool {
	if !x.mayReplay(up) {
		return false
	}
	x.info.replays++
	return true
}

// sendOn sends the request on up and marks the balancer's reservation (claim) as used. A peer gets an upload only once it has a worker.
func (x *exchange) sendOn(up *upstream) {
	x.up, up.exch = up, x
	x.claim.Taken()
	x.resp.lastRead = x.client.shard.now()
	x.rec.sentAt = x.resp.lastRead
	if x.state = stateSent; up.target.Kind == balancer.KindPeer && !x.req.done && !x.isPassed {
		x.state = stateBodyHeld
	}
	// Receipts are 1xx responses that tell a forwarding peer that its request has a worker.
	if !x.sendReceipts(up) {
		return
	}
	if x.info.bodyHeld {
		x.info.bodyHeld = false // the 100 response makes the forwarding peer send the body
		if x.client.sock.Write([]byte("HTTP/1.1 100 Continue\r\n"+headerBodyHeld+": 1\r\n\r\n")) != nil {
			x.client.sock.Close(true)
			return
		}
	}
	if tcp, ok := up.sock.(*relay.Socket); ok && x.client.isStream() && x.req.done {
		// Batch the requests of one event loop iteration, so that workers wake once rather than for each request.
		up.unsent = true
		tcp.ScheduleReady()
		return
	}
	up.sendRequest()
}

func (up *upstream) sendRequest() {
	x, b := up.exch, up.exch.rawReq
	if up.unsent = false; up.target.Kind == balancer.KindPeer || up.dialed.ReadsClientHeader {
		b = up.addInternalHeaders(x)
	}
	if up.sock.Write(b) != nil {
		up.sock.Close(true) // triggers handleUpstreamLoss
	}
}

// addInternalHeaders returns the serialized request with the Meshnode-* headers inserted after the request line.
func (up *upstream) addInternalHeaders(x *exchange) []byte {
	i := bytes.IndexByte(x.rawReq, '\n') + 1
	b := append(x.client.shard.writeBuf[:0], x.rawReq[:i]...)
	b = x.info.client.AppendTo(append(b, headerClient+": "...))
	if up.target.Kind == balancer.KindWorker && x.claim.WantsReceipt {
		b = append(b, receiptSuffix...)
	}
	if up.target.Kind == balancer.KindPeer {
		b = x.appendQueueInfo(b)
		b = append(append(b, "\r\n"+headerSite+": "...), x.site.App...)
		if x.info.port != 0 {
			b = strconv.AppendInt(append(b, "\r\n"+headerWorkerPort+": "...), int64(x.info.port), 10)
		}
		if x.site.Cookie {
			b = append(append(b, "\r\n"+headerCookie+": "...), cmp.Or(x.info.sticky.cookie, "-")...)
		}
		if x.info.session.owner != "" {
			b = append(append(b, "\r\n"+headerSession+": "...), x.info.session.owner...)
		}
		if x.info.sources.noFiles {
			b = append(b, "\r\n"+headerNoFiles+": 1"...)
		}
		if x.info.local.IsValid() {
			b = x.info.local.AppendTo(append(b, "\r\n"+headerLocal+": "...))
		}
		if x.state == stateBodyHeld {
			b = append(b, "\r\n"+headerBodyHeld+": 1"...)
		}
	}
	end := len(x.rawReq)
	if x.state == stateBodyHeld {
		end = x.bodyStart
	}
	b = append(append(b, '\r', '\n'), x.rawReq[i:end]...)
	x.client.shard.writeBuf = b[:0]
	return b
}

// wake resumes processing after an event that did not come from the upstream socket.
func (up *upstream) wake() {
	if !up.closed && up.Ready() {
		up.shard.loop.Run(up.wake)
	}
}

// Ready implements relay.Handler.
func (up *upstream) Ready() (more bool) {
	if up.unsent && up.exch != nil {
		if up.sendRequest(); !up.closed && !up.sock.Readable() {
			return false // Ready is called again when the response arrives
		}
	}
	for reads := 0; reads < maxReadsPerWakeup; reads++ {
		x := up.exch
		if up.closing != nil {
			return up.awaitClose()
		}
		if x == nil {
			if up.sock.Readable() { // EOF or unsolicited data
				up.sock.Close(false)
			}
			return false
		}
		if x.req.flow == stalled && x.state != stateBodyHeld && !up.sock.Full() {
			x.req.flow = flowing
			x.client.wake()
			if up.exch != x {
				return false
			}
		}
		if x.client.sock.Full() {
			x.resp.flow, x.rec.clientStalled = stalled, true
			return false
		}
		data, err := up.sock.Read(x.client.responseBuffer())
		if len(data) == 0 {
			if !errors.Is(err, unix.EAGAIN) {
				up.handleReadError(x, err)
			}
			return false
		}
		x.resp.lastRead = up.shard.now()
		reads += (len(data) - 1) / readBufSize // a large read counts as several
		if !x.readResponse(up, data) {
			return false
		}
	}
	return true
}

// handleReadError completes a response that is delimited by EOF. In any other case it resets the connection.
func (up *upstream) handleReadError(x *exchange, err error) {
	up.noReuse = true
	if !x.state.hasResponse() || !errors.Is(err, io.EOF) {
		up.sock.Close(true)
		return
	}
	isEndedByPeer := x.socket != nil && up.target.Kind == balancer.KindPeer && !x.socket.toClient.hasClosed
	if isEndedByPeer && !x.req.done { // the client's last messages must get there
		x.socket.NoteEndOfB()
		x.advanceTunnel()
		return
	}
	tail, err := x.resp.handleEOF()
	if err != nil {
		up.sock.Close(true)
		return
	}
	if x.resp.compressor != nil {
		tail = x.resp.compressor.compressChunk(nil, true)
	}
	if x.client.sock.Write(tail) != nil {
		x.client.sock.Close(true)
		return
	}
	c := x.client
	x.finish()
	c.wake()
}
