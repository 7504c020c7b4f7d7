package web

import (
	"time"

	"meshnode/balancer"
	"meshnode/balancer/relay"
	"meshnode/balancer/web/http1"
)

// tcpKeepAlive is the idle time before the kernel starts sending keep-alive probes.
const tcpKeepAlive = 15 * time.Second

// switchProtocols handles a 101 response, such as for WebSocket, by passing both sockets to the relay, which copies the
// bytes. b holds any data that the worker has already sent in the new protocol.
func (x *exchange) switchProtocols(up *upstream, resp *http1.Response, b []byte) {
	c := x.client
	if !http1.IsUpgradeOffered(x.info.upgrade, resp.Upgrade) || !x.req.done {
		x.fail(&http1.StatusError{Status: 502, Reason: "the worker sent an unexpected 101 Switching Protocols"})
		return
	}
	if !resp.HasDate {
		resp.Headers = append(resp.Headers, c.shard.dateHeader())
	}
	cookie := x.extractCookie(up, resp)
	if rules := x.info.rules; rules != nil && rules.ResponseHeaders != nil {
		resp.Headers = rules.ResponseHeaders.apply(resp.Headers)
	}
	x.info.sticky.setCookie(resp, x.site.derived.cookieName, cookie)
	socket := x.watchWebSocket(resp, b)
	header := append(resp.Append(c.shard.writeBuf[:0], x.info.minor, false, noExtraHeaders), b...)
	if c.isStream() {
		x.openTunnel(header)
		return
	}
	if c.sock.Write(header) != nil ||
		(len(c.pending) > 0 && up.sock.Write(c.pending) != nil) ||
		c.sock.Full() ||
		up.sock.Full() {
		c.sock.Close(true) // a socket that cannot take even the handshake is considered dead
		return
	}
	c.tcp.KeepAlive(tcpKeepAlive) // the connection may be idle for hours
	x.rec.status, x.rec.respondedAt = resp.Status, c.shard.now()
	x.logAndCount()
	claim, sites, onClose := x.claim, c.sites, c.conn.OnClose
	cleanup := func() { releaseSites(sites); onClose() }
	x.claimed = false
	up.exch, c.exch = nil, nil
	c.shard.freeExchange(x)
	c.unregister()
	up.leavePool()
	// The relay calls Said at the worker's EOF, when the balancer's claim stops counting as load, and Over once both sockets are closed.
	p := relay.Pair{A: c.tcp.Release(), B: up.tcpSocket().Release(), Peer: c.conn.Peer, Said: func() { claim.Ended(time.Now()) },
		Over: func(relay.Cause) { finishClaim(claim); cleanup() }}
	if socket != nil {
		p.Filter = socket
	}
	if socket != nil && up.target.Kind == balancer.KindWorker { // a worker that has closed a WebSocket must not wait for a sleeping client
		p.Said = func() { finishClaim(claim) }
	}
	if up.target.Kind == balancer.KindPeer {
		p.Peer, p.Tag.Outbound = up.target.ID, true
	}
	if c.shard.engine.opts.Relay.Carry(p) != nil {
		finishClaim(claim)
		cleanup()
	}
}

func finishClaim(claim balancer.PickResult) { claim.Done(balancer.DoneInfo{Now: time.Now()}) }

// watchWebSocket returns nil for another protocol. first is what the worker has sent with its response.
func (x *exchange) watchWebSocket(resp *http1.Response, first []byte) *webSocket {
	if !isWebSocket(resp.Upgrade) {
		return nil
	}
	socket := &webSocket{}
	socket.toClient.scan(first, false)
	socket.fromClient.scan(x.client.pending, false)
	end := socket.end
	if x.client.isStream() {
		end = x.watchTunnel(socket)
	}
	socket.stream = x.claim.BecomeStream(balancer.StreamInfo{Now: time.Now(), End: end, IsPinned: x.isPinned()})
	return socket
}
