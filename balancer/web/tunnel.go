package web

import (
	"errors"
	"time"

	"golang.org/x/sys/unix"

	"meshnode/balancer"
	"meshnode/balancer/relay"
	"meshnode/balancer/web/http1"
	"meshnode/balancer/web/http2"
)

// This file carries a WebSocket on an HTTP/2 stream, and does for its webSocket what the relay does on HTTP/1.1.

// openTunnel makes each direction a body of unknown length, because the relay handles only sockets.
func (x *exchange) openTunnel(header []byte) {
	c, up := x.client, x.up
	x.state, x.rawReq, up.pending, up.noReuse = stateTunnel, nil, nil, true
	x.rec.status, x.rec.respondedAt = 101, c.shard.now()
	x.logAndCount()
	x.req.bodyFramer = bodyFramer{in: http1.UntilClose, out: http1.UntilClose}
	x.resp.bodyFramer = x.req.bodyFramer
	if c.sock.Write(header) != nil {
		c.sock.Close(true)
		return
	}
	c.wake()
	up.wake()
}

// watchTunnel makes socket the exchange's, and returns its function for StreamInfo.End.
func (x *exchange) watchTunnel(socket *webSocket) func(time.Time) {
	c, gen := x.client, x.gen
	x.socket = socket
	socket.wake = func() {
		c.shard.loop.Run(func() {
			if x.gen == gen && x.advanceTunnel() {
				c.wake()
			}
		})
	}
	return func(deadline time.Time) {
		socket.end(deadline)
		socket.wake()
	}
}

// forwardTunnel is forwardBody for a WebSocket.
func (x *exchange) forwardTunnel(b []byte) bool {
	b = b[:x.socket.PassFromB(b)]
	x.resp.sent += int64(len(b))
	return x.sendToClient(b, nil) && x.advanceTunnel()
}

// advanceTunnel carries out the WebSocket's stage, and reports whether the exchange goes on.
func (x *exchange) advanceTunnel() bool {
	stage := x.socket.Advance()
	if stage == relay.StageOpen {
		return true
	}
	stream := x.client.sock.(*http2.Stream)
	stream.CloseWrite()
	if stage == relay.StageShut && !x.req.done {
		return true
	}
	stream.Close(stream.Full())
	return false
}

// handleTunnelEnd follows the end of the client's direction.
func (x *exchange) handleTunnelEnd() {
	x.req.done = true
	if x.socket == nil || x.socket.stage == relay.StageOpen {
		_ = x.up.tcpSocket().CloseWrite() // any error recurs on the next read
		return
	}
	x.advanceTunnel()
}

// closingSocket is the worker's side of a WebSocket that has ended for its client. It keeps the claim, so that the worker is not stopped
// before it has got through that client's messages.
type closingSocket struct {
	socket *webSocket
	claim  balancer.PickResult
	timer  *time.Timer
}

// closeTunnel takes the connection to the worker over from an exchange that ends.
func (x *exchange) closeTunnel(up *upstream) {
	reset := func() { up.shard.loop.Run(func() { up.sock.Close(true) }) }
	frame := x.socket.TakeInsert()
	up.closing = &closingSocket{socket: x.socket, claim: x.claim, timer: time.AfterFunc(time.Until(x.socket.closeBy), reset)}
	x.claimed = false
	if up.sock.Write(frame) != nil {
		up.sock.Close(true)
		return
	}
	up.tcpSocket().ScheduleReady()
}

// awaitClose discards what the worker sends, until it has answered the close frame and has all of the client's messages.
func (up *upstream) awaitClose() (more bool) {
	socket := up.closing.socket
	data, err := up.sock.Read(up.shard.readBuf)
	socket.PassFromB(data)
	isOver := err != nil && !errors.Is(err, unix.EAGAIN)
	if !up.sock.Full() && (isOver || !socket.IsClosing()) {
		up.sock.Close(false)
		return false
	}
	return err == nil
}

func (c *closingSocket) release() {
	c.timer.Stop()
	finishClaim(c.claim)
}
