package web

import (
	"bytes"
	"errors"
	"io"
	"time"

	"golang.org/x/sys/unix"

	"meshnode/balancer"
	"meshnode/balancer/confine"
	"meshnode/balancer/relay"
	"meshnode/balancer/web/http1"
)

// exchange is one proxied request and its response. Exchanges are pooled.
type exchange struct {
	client    *client
	site      *Site
	up        *upstream // connection to the worker or peer; nil while dispatching
	rawReq    []byte    // serialized request; nil once it cannot be replayed in full
	bodyStart int       // offset in rawReq
	state     exchangeState
	gen       int // incremented on reuse, so that callbacks can detect a finished request

	dispatchState
	subject   *confine.Request
	progress  responseProgress
	events    *eventStream // nil unless the response is one
	socket    *webSocket   // nil unless it is one on an HTTP/2 stream
	stored    []byte       // what is left of a body from memory
	page      pageState
	rec       requestRecord
	info      requestInfo
	req, resp transfer
}

// exchangeState is the phase of an exchange. A retry resets it to stateDispatching.
type exchangeState uint8

const (
	stateDispatching exchangeState = iota // waiting for a password check, the disk, a target or a dial
	stateBodyHeld                         // headers sent to a peer; the body follows once it has found a worker
	stateSent                             // request fully or partly sent; no response yet
	stateBuffering                        // buffering a small response; nothing sent to the client yet
	stateStreaming                        // response headers sent to the client
	stateTunnel                           // a WebSocket on an HTTP/2 stream
)

func (s exchangeState) hasResponse() bool { return s >= stateBuffering }

type flowState uint8

const (
	flowing flowState = iota
	stalled           // temporarily blocked
	stopped           // permanently blocked
)

type responseProgress struct {
	interims int    // number of 1xx responses so far
	buffered []byte // response data held in stateBuffering
	acks     ackProgress
	meter    flowMeter
}

// transfer is the state of the request body or the response body.
type transfer struct {
	bodyFramer
	flow       flowState
	isGRPC     bool
	lastRead   time.Duration
	compressor *compressor // nil unless compressing
}

// serveRequest routes a request and starts its exchange. b holds the bytes read after the headers.
func (c *client) serveRequest(r *http1.Request, b []byte) (more bool) {
	c.shard.engine.stats.requests.Add(1)
	rt, refusal := c.routeRequest(r)
	switch {
	case refusal != nil:
		c.logLocalReply(r, &rt, refusal)
		c.sendRefusal(refusal, isHead(r), c.rulesFor(rt.site), rt.id)
		return true
	case rt.reply != nil:
		c.logLocalReply(r, &rt, &http1.StatusError{Status: rt.reply.status, Reason: rt.reply.text})
		c.sendLocalReply(r, &rt, b)
		return true
	}
	x := c.shard.newExchange()
	x.client, x.site, c.exch = c, rt.site, x
	x.initFromRequest(r, &rt)
	mayServeStored := rt.stored != nil && !rt.needsAuth
	if mayServeStored && !rt.isDue {
		c.setPending(b)
		c.unscanned = len(b) > 0
		if x.serveStored(rt.stored, r) {
			return true
		}
	}
	x.info.hashedKey = bytes.Clone(rt.hashedKey)
	x.serializeRequest(r, &rt)
	data, rest, refusal := x.reframeRequest(b)
	if refusal != nil {
		x.fail(refusal)
		return true
	}
	x.bodyStart = len(x.rawReq)
	x.rawReq = c.shard.appendBody(x.rawReq, data)
	c.setPending(rest)
	c.unscanned = len(rest) > 0
	if mayServeStored && rt.isDue {
		x.loadHashed(true)
		if x.serveStored(rt.stored, r) {
			return true
		}
	}
	if rt.needsAuth {
		x.info.rules.Auth.authenticateAndServe(x, rt.file, bytes.Clone(r.Path))
	} else {
		x.serveFileOrDispatch(rt.file, r.Path)
	}
	return c.exch != x || !x.req.done || len(x.stored) > 0
}

// serializeRequest writes the headers that the target gets.
func (x *exchange) serializeRequest(r *http1.Request, rt *routeResult) {
	switch c := x.client; {
	case rt.isUnchecked:
		x.rawReq = r.Append(x.rawReq[:0], isInternalHeader, x.appendVisitor)
	case x.info.rules == nil:
		x.rawReq = r.Append(x.rawReq[:0], c.shouldDropHeader, func(b []byte) []byte { return c.appendForwarded(b, &rt.origin) })
	default:
		x.info.port = x.info.rules.Port
		x.rawReq = c.appendRequest(x.rawReq[:0], r, rt)
	}
}

// reframeRequest prepares part of the request body for forwarding and enforces the site's size limit.
func (x *exchange) reframeRequest(b []byte) (data, rest []byte, refusal *http1.StatusError) {
	data, rest, refusal = x.req.reframe(b, x.client.shard.frameBuf)
	if limit := x.site.MaxBody; refusal == nil &&
		limit > 0 &&
		x.req.sent > limit &&
		x.client.conn.Peer == "" &&
		x.state != stateTunnel {
		refusal = refuseTooLarge()
	}
	return data, rest, refusal
}

func (x *exchange) serveFileOrDispatch(file Presence, path []byte) {
	switch {
	case file == Absent:
		x.servePageOrDispatch()
	case x.deferFile(file, path):
		x.dispatch()
	case file == Unsure || file == MaybeAsset:
		x.findOnDisk(string(path))
	default:
		x.sendFile(path)
	}
}

// handleClientReady resumes both directions, because one edge-triggered event may mean readable, writable or both.
func (x *exchange) handleClientReady() (more bool) {
	c := x.client
	if len(x.stored) > 0 && !c.sock.Failed() {
		return x.sendStored()
	}
	if x.resp.flow == stalled && !c.sock.Full() && x.up != nil {
		x.resp.flow = flowing
		if x.up.wake(); c.exch != x {
			return true
		}
	}
	switch {
	case !x.req.done:
		more = x.forwardUpload()
	case c.sock.Failed(): // the client is gone
		c.sock.Close(true)
	}
	return more
}

func (x *exchange) forwardUpload() (more bool) {
	c := x.client
	if x.req.flow == stopped {
		return false
	}
	if x.state < stateSent || x.up.sock.Full() {
		x.req.flow = stalled
		x.rec.workerStalled = x.rec.workerStalled || x.state >= stateSent
		return false
	}
	if x.socket != nil && c.sock.Readable() && !x.socket.MayReadA() {
		return false
	}
	got, err := c.sock.Read(c.uploadBuffer())
	if len(got) == 0 {
		if x.state == stateTunnel && errors.Is(err, io.EOF) {
			x.handleTunnelEnd()
		} else if !errors.Is(err, unix.EAGAIN) {
			c.sock.Close(true) // truncated body
		}
		return false
	}
	x.req.lastRead = c.shard.now()
	if x.socket != nil {
		x.socket.NoteFromA(got)
	}
	data, rest, refusal := x.reframeRequest(got)
	if refusal != nil {
		x.fail(refusal)
		return true
	}
	if x.hasGRPCWorkers() &&
		x.rawReq != nil &&
		x.state == stateSent &&
		len(x.rawReq)+len(data) <= maxReplaySize {
		x.rawReq = append(x.rawReq, data...)
	} else {
		x.rawReq = nil // the request can no longer be replayed
	}
	c.setPending(rest)
	c.unscanned = len(rest) > 0
	if x.req.done && x.claimed {
		x.claim.RecordBodyEnd(time.Now())
	}
	if x.up.sock.Write(data) != nil {
		x.req.flow = stopped // the next read finds any response that the worker sent before closing
		return false
	}
	return true
}

// finish ends the exchange after the whole response was forwarded.
func (x *exchange) finish() {
	if x.req.isGRPC {
		x.reportOutcome(x.grpcOutcome())
	}
	x.finishPage()
	x.logAndCount()
	x.reportStatus()
	c, up := x.client, x.up
	uploadUnfinished := !x.req.done // the client may still be sending an unwanted body
	closeAfter := x.info.closeAfter || uploadUnfinished
	x.up, c.exch = nil, nil
	if up != nil {
		x.releaseUpstream(up)
	}
	x.releaseClaim(balancer.DoneInfo{Now: time.Now()})
	c.shard.freeExchange(x)
	c.waitStart = c.shard.now()
	c.served++
	if closeAfter {
		c.close(!uploadUnfinished && !c.unscanned)
	}
}

func (x *exchange) releaseUpstream(up *upstream) {
	s := x.client.shard
	up.exch = nil
	// After a slow download, the peer may have sent its last byte long ago and be about to close the connection.
	if !x.req.done ||
		up.noReuse ||
		(up.target.Kind == balancer.KindPeer && s.now()-x.rec.respondedAt >= peerIdleTimeout/2) {
		up.sock.Close(!x.req.done)
		return
	}
	s.putIdleOrClose(up)
}

// abort ends the exchange without completing the response.
func (x *exchange) abort() {
	if x.rec.status == 0 {
		x.rec.status, x.rec.cause = statusClientGone, causeOf(statusClientGone, "")
	}
	x.logAndCount()
	x.reportStatus()
	c, up := x.client, x.up
	x.up, c.exch = nil, nil
	if up != nil {
		up.exch = nil
		if x.socket != nil && x.socket.stage != relay.StageOpen {
			x.closeTunnel(up)
		} else {
			up.sock.Close(true)
		}
	}
	x.releaseClaim(balancer.DoneInfo{Now: time.Now()})
	c.shard.freeExchange(x)
}

// fail sends an error response, or resets the client connection if the response has already started.
func (x *exchange) fail(refusal *http1.StatusError) {
	c, started, isHEAD, reuse, rules := x.client, x.state >= stateStreaming, x.info.isHEAD, x.info.bodyHeld || x.req.done, x.info.rules
	if !started {
		x.rec.status, x.rec.cause = refusal.Status, causeOf(refusal.Status, refusal.Reason)
	}
	if !started && (refusal.Status == 502 || refusal.Status == 504) {
		x.claim.RecordLoss(time.Now())
		x.reportOutcome(balancer.Failed)
	}
	// Reason for a forwarding peer: the workers are busy, a worker dropped the request, or "1" for unspecified.
	reason, isFinal := "1", x.isFinal
	if x.rec.returned {
		reason = refusedBusy
	} else if x.rec.sentAt > 0 && !x.needsNewConn {
		reason = refusedAfterDrop
	}
	id := bytes.Clone(x.rec.label.id())
	x.abort()
	if started {
		c.sock.Close(true) // a clean close could look like the end of the response
		return
	}
	if reason != refusedBusy {
		c.shard.engine.stats.failed.Add(1)
	}
	if c.conn.Peer != "" && refusal.Status == 503 && !isFinal {
		c.declineForwarded(reuse, reason)
		return
	}
	c.sendRefusal(refusal, isHEAD, rules, id)
}

func (x *exchange) checkTimeouts(now time.Duration) {
	if !x.state.hasResponse() && (x.rec.sentAt > 0 || !x.rec.noWorker) {
		x.countOverdue(now)
		x.reportSilence(now)
	}
	x.progress.meter.measure(x.req.sent+x.resp.sent, now)
	// gRPC calls may be idle indefinitely, so the body timeouts do not apply to them.
	mayIdle := x.hasGRPCWorkers() && (x.client.speaksHTTP2() || x.client.conn.Peer != "")
	switch {
	case x.events != nil && !x.tendEvents():
	case x.state == stateTunnel:
		if idle := x.client.shard.engine.opts.Relay.Idle(); idle > 0 && now-max(x.req.lastRead, x.resp.lastRead) >= idle {
			x.client.sock.Close(true)
		}
	case !x.req.done &&
		x.req.flow == flowing &&
		!mayIdle &&
		now-x.req.lastRead >= bodyTimeout:
		x.fail(&http1.StatusError{Status: 408, Reason: "the body of the request did not come in time"})
	case x.resp.flow == stalled &&
		!mayIdle &&
		!x.client.isStream() &&
		!x.progress.acks.pollProgress(x.client.tcp, now) &&
		now-max(x.resp.lastRead, x.progress.acks.lastAck) >= bodyTimeout:
		x.client.sock.Close(true) // the client stopped reading
	case x.state == stateBuffering && now-x.rec.respondedAt >= bufferTimeout:
		x.flushBuffered()
	case x.req.done && x.client.hasDisconnected():
		x.client.sock.Close(true)
	case x.req.done &&
		x.state == stateSent &&
		x.site.ResponseTimeout > 0 &&
		x.client.conn.Peer == "" &&
		now-max(x.req.lastRead, x.resp.lastRead) >= x.site.ResponseTimeout:
		x.fail(&http1.StatusError{Status: 504, Reason: "the worker did not answer in time"})
	}
}

const ackPollInterval = 10 * time.Second

// ackProgress tracks a slow client's TCP acknowledgements. Writability is too coarse a signal: the kernel buffers megabytes and reports
// free space only after a third has drained.
type ackProgress struct {
	unsent            int
	lastPoll, lastAck time.Duration
}

// pollProgress reports whether the client has acknowledged more data. It checks at most once per ackPollInterval.
func (p *ackProgress) pollProgress(sock *relay.Socket, now time.Duration) bool {
	if now-p.lastPoll < ackPollInterval {
		return false
	}
	before := p.unsent
	p.lastPoll, p.unsent = now, sock.Unsent()
	if before == 0 || p.unsent < before {
		p.lastAck = now
		return true
	}
	return false
}
