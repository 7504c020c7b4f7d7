package web

import (
	"bytes"
	"slices"
	"time"

	"meshnode/balancer"
	"meshnode/balancer/web/http1"
)

const max1xxResponses = 64

// maxSmallBody is the maximum number of body bytes sent in the same write as the headers.
const maxSmallBody = 16 << 10

// bufferTimeout limits how long the headers of a small response are held back until its body is complete. Apps save their session between
// the two, so a page that acts on the headers alone would read the old session.
const bufferTimeout = time.Second

// readResponse processes bytes received from the upstream and reports whether the caller should keep reading.
func (x *exchange) readResponse(up *upstream, b []byte) bool {
	if x.state.hasResponse() {
		return x.forwardBody(b)
	}
	if len(up.pending) > 0 {
		up.pending = append(up.pending, b...)
		b = up.pending
	}
	resp := &up.shard.resp
	for {
		n, scanPos, refusal := http1.FindHeaderEnd(b, up.scanPos, up.maxHeaderSize())
		// Tolerate header lines that end in a bare LF.
		if refusal != nil && refusal.Status == 400 {
			b = http1.FixLineEndings(b)
			n, scanPos, refusal = http1.FindHeaderEnd(b, 0, up.maxHeaderSize())
		}
		if refusal == nil && n == 0 {
			if len(up.pending) != len(b) || len(b) == 0 {
				up.setPending(b)
			}
			up.scanPos = scanPos
			return true
		}
		up.scanPos = 0
		if refusal == nil {
			refusal = resp.Parse(b[:n], x.info.isHEAD)
		}
		if refusal != nil {
			x.fail(x.badGateway(up, refusal.Reason))
			return false
		}
		b = b[n:]
		switch {
		case resp.Status == 101:
			x.reportOutcome(balancer.Succeeded)
			x.switchProtocols(up, resp, b)
			return false
		case !resp.IsInterim():
			return x.startResponse(up, resp, b)
		}
		b = bytes.Clone(b) // other connections may reuse the read buffer meanwhile
		if !x.handleInterim(up, resp) {
			return false
		}
	}
}

// handleInterim handles a 1xx response and reports whether the exchange continues. Two internal kinds are not forwarded: a receipt, which
// signals that the target has started on the request, and a peer's signal to send the withheld body.
func (x *exchange) handleInterim(up *upstream, resp *http1.Response) bool {
	if x.handleReceipt(up, resp) {
		return true
	}
	if up.target.Kind == balancer.KindPeer && getHeader(&resp.Message, headerBodyHeld) != nil {
		if x.state != stateBodyHeld { // duplicate; the body is already being sent
			return up.exch == x
		}
		x.state = stateSent
		// If the write fails, only stop sending. The peer may have declined the request before it closed; that response must be read.
		if up.sock.Write(x.rawReq[x.bodyStart:]) != nil {
			x.req.flow, up.noReuse = stopped, true
		}
		if x.req.flow == stalled {
			x.req.flow = flowing
			x.client.wake()
		}
		return up.exch == x
	}
	if x.progress.interims++; x.progress.interims > max1xxResponses {
		x.fail(&http1.StatusError{Status: 502, Reason: "the worker sent too many 1xx responses"})
		return false
	}
	// Many HTTP/1.1 clients mistake 103 Early Hints for the final response, and browsers use them only with HTTP/2 (RFC 8297, 3).
	if x.info.minor == 0 ||
		(resp.Status == 103 && !x.client.speaksHTTP2() && x.client.conn.Peer == "") {
		return true
	}
	if x.client.sock.Write(resp.Append(x.client.shard.writeBuf[:0], x.info.minor, false, noExtraHeaders)) != nil {
		x.client.sock.Close(true)
		return false
	}
	return true
}

// handlePeerError fails or retries the request if a peer, not its worker, generated resp. It reports whether that was the case.
func (x *exchange) handlePeerError(up *upstream, resp *http1.Response) bool {
	if reason := getHeader(&resp.Message, headerError); reason != nil { // fail renders the site's error page on this node
		if resp.Status == 503 {
			x.rec.sentAt = 0 // it has only waited there
		}
		x.fail(&http1.StatusError{Status: resp.Status, Reason: string(reason)})
		return true
	}
	refused := getHeader(&resp.Message, headerRefused)
	if refused == nil {
		return false
	}
	x.rec.dropped = x.rec.dropped || string(refused) == refusedAfterDrop
	up.setPending(nil)
	if x.rawReq == nil || resp.Size != 0 {
		x.fail(refuseBusy())
		return true
	}
	if x.client.shard.now()-x.rec.sentAt > 2*balancer.ReadyTimeout { // longer than a peer looks for a worker, so one has had to stop
		x.restartAttempt()
	}
	up.exch, x.up, x.rec.sentAt = nil, nil, 0 // no worker received the request
	c, busy := x.client, string(refused) == refusedBusy
	if c.shard.putIdleOrClose(up); busy {
		x.redispatchReturned()
	} else {
		x.retryRequest(balancer.DoneInfo{Now: time.Now(), Refused: true}, true)
	}
	c.wake()
	return true
}

// rewriteResponse applies the site's settings to resp. It returns b, the start of the body, or the error page that replaces it.
func (x *exchange) rewriteResponse(up *upstream, resp *http1.Response, b []byte) []byte {
	if !resp.HasDate {
		resp.Headers = append(resp.Headers, x.client.shard.dateHeader())
	}
	if !x.hasGRPCWorkers() { // a call's metadata is the app's
		resp.Headers = x.client.appendRequestID(resp.Headers, x.rec.label.id())
	}
	isFile := up.target.Kind == kindFiles
	if isFile && x.info.sources.consent != nil {
		x.info.sources.consent.addHeaders(resp)
	}
	if x.mayKeepResponse(up, resp) {
		isFile = true
		x.loadHashed(false)
	}
	cookie := x.extractCookie(up, resp)
	hasLocation := resp.Status/100 == 3 || resp.Status == 201
	if hasLocation && up.dialed.Port != 0 {
		x.replaceOwnAddress(resp, up.dialed.Port)
	}
	if x.info.rules != nil {
		if hasLocation {
			x.restorePrefix(resp)
		}
		b = x.info.rules.applyToResponse(up, resp, b)
	}
	if visit := x.info.sticky.canary; visit != nil {
		visit.markResponse(up, resp)
	}
	x.info.sticky.setCookie(resp, x.site.derived.cookieName, cookie)
	isTextFile := isFile &&
		!x.info.sources.sparesCPU &&
		((resp.Status == 304 && x.info.encoding.weakTags) || isCompressible(resp))
	if (x.site.Compress || isTextFile) && x.client.conn.Peer == "" {
		x.maybeCompress(resp)
	}
	return b
}

// startResponse forwards the final response headers and b, the start of the body. It reports whether to keep reading.
func (x *exchange) startResponse(up *upstream, resp *http1.Response, b []byte) bool {
	s := x.client.shard
	up.noReuse = up.noReuse || resp.Close
	switch {
	case resp.Status < 400:
	case up.target.Kind != balancer.KindPeer: // a forwarding peer must not mistake a worker's error for this node's
		resp.Headers = slices.DeleteFunc(resp.Headers, func(f http1.Header) bool { return isInternalHeader(f.Name) })
	case x.handlePeerError(up, resp):
		return false
	}
	if x.reportAndMaybeRetry(up, resp) {
		return false
	}
	wrapper := x.wrapResponse(up, resp)
	x.storeResponse(up, resp, wrapper != nil)
	b = x.rewriteResponse(up, resp, b)
	out := framingFor(resp.Body, x.info.minor)
	if wrapper != nil { // the length may change
		out = framingFor(http1.Chunked, x.info.minor)
	}
	cannotReuse := out == http1.UntilClose || !x.req.done
	x.info.closeAfter = x.info.closeAfter || cannotReuse || s.engine.draining.Load()
	up.uses++
	up.setKeepAliveHint(resp.IdleSeconds)
	x.rec.status, x.rec.respondedAt = resp.Status, s.now()
	if x.rec.overdue {
		x.countExchange() // count it early, or a slow stream would appear hung until it ends
	}
	if x.req.isGRPC {
		x.rec.grpcStatus = string(getHeader(&resp.Message, "grpc-status"))
	}
	if x.resp.compressor != nil {
		out = http1.UntilClose // unframed; the compressor adds the chunk framing
	}
	x.resp.reset(&resp.Message, out, x.info.trailers)
	x.resp.wrapper, x.resp.fill = wrapper, x.page.fill
	x.watchEvents(resp)
	if x.resp.chunks.LargeTrailers = true; !x.req.isGRPC {
		x.resp.skipTrailers(isCredential)
	}
	if x.state == stateBodyHeld { // the peer responded without requesting the body
		x.req.flow = stopped
	}
	x.state = stateStreaming
	x.resp.lastRead = s.now()
	if x.resp.compressor != nil || wrapper != nil {
		resp.Body = http1.Chunked
	}
	header := resp.Append(s.writeBuf[:0], x.info.minor, x.info.closeAfter, noExtraHeaders)
	if x.resp.done {
		return x.sendToClient(header, b)
	}
	data, rest, refusal := x.resp.reframeAndCompress(b, x.client.shard.frameBuf)
	if refusal != nil {
		x.abortResponse()
		return false
	}
	x.pinNewSession()
	return x.sendHeaders(resp, header, data, rest)
}

func framingFor(in http1.Framing, httpMinor byte) http1.Framing {
	switch {
	case in != http1.Chunked && in != http1.UntilClose:
		return in
	case httpMinor == 0:
		return http1.UntilClose
	}
	return http1.Chunked
}

// sendHeaders sends the response headers and the start of the body. A small response is buffered until it is complete.
func (x *exchange) sendHeaders(resp *http1.Response, header, data, rest []byte) bool {
	if resp.Body == http1.FixedLength &&
		resp.Size <= maxSmallBody &&
		!x.resp.done &&
		x.client.conn.Peer == "" {
		x.state = stateBuffering
		x.progress.buffered = append(append(make([]byte, 0, len(header)+int(resp.Size)), header...), data...)
		return true
	}
	if len(data) <= maxSmallBody {
		return x.sendToClient(append(header, data...), rest)
	}
	if x.client.sock.Write(header) != nil {
		x.client.sock.Close(true)
		return false
	}
	return x.sendToClient(data, rest)
}

func (x *exchange) forwardBody(b []byte) bool {
	if x.socket != nil {
		return x.forwardTunnel(b)
	}
	if x.events != nil {
		return x.forwardEvents(b)
	}
	data, rest, refusal := x.resp.reframeAndCompress(b, x.client.shard.frameBuf)
	if refusal != nil {
		x.abortResponse()
		return false
	}
	return x.sendToClient(data, rest)
}

func (t *transfer) reframeAndCompress(b, scratch []byte) (data, rest []byte, refusal *http1.StatusError) {
	if data, rest, refusal = t.reframe(b, scratch); refusal == nil && t.compressor != nil {
		data = t.compressor.compressChunk(data, t.done)
	}
	return data, rest, refusal
}

// sendToClient writes part of the response and finishes the exchange after the last part. rest holds any bytes that the worker sent beyond
// the end of the response. It reports whether more is expected.
func (x *exchange) sendToClient(b, rest []byte) bool {
	if x.state == stateBuffering {
		b = append(x.progress.buffered, b...)
		if x.progress.buffered = b; !x.resp.done {
			return true
		}
		x.state, x.progress.buffered = stateStreaming, nil
	}
	if x.client.sock.Write(b) != nil {
		x.client.sock.Close(true)
		return false
	}
	if !x.resp.done {
		return true
	}
	up, c := x.up, x.client
	up.pending = nil
	up.noReuse = up.noReuse || len(rest) > 0 // excess data makes the connection unsafe to reuse
	x.finish()
	c.wake()
	return false
}

func (x *exchange) flushBuffered() {
	b := x.progress.buffered
	if x.state, x.progress.buffered = stateStreaming, nil; x.client.sock.Write(b) != nil {
		x.client.sock.Close(true)
	}
}

func (up *upstream) setKeepAliveHint(seconds int) {
	if seconds > 0 {
		up.idleTimeout = max(time.Duration(seconds)*time.Second-idleMargin, idleMargin/2)
	}
}

func noExtraHeaders(b []byte) []byte { return b }
