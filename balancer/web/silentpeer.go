package web

import (
	"slices"

	"meshnode/balancer"
)

// AvoidPeer takes from a silent peer what can be served elsewhere: it closes the idle streams, and repeats the safe requests that have no
// response yet. All other requests keep waiting, because the peer may only have stalled.
func (e *Engine) AvoidPeer(peer string) { e.closeStreams(peer, (*exchange).canMove) }

// ResetPeer closes all streams that carry requests to a peer.
func (e *Engine) ResetPeer(peer string) { e.closeStreams(peer, func(*exchange) bool { return true }) }

func (e *Engine) closeStreams(peer string, match func(*exchange) bool) {
	for _, s := range e.shards {
		s.loop.Run(func() { s.closeStreams(balancer.Target{Kind: balancer.KindPeer, ID: peer}, match) })
	}
}

// closeStreams closes the idle streams to a peer, and those whose request matches.
func (s *shard) closeStreams(peer balancer.Target, match func(*exchange) bool) {
	for t, pool := range s.idle {
		if t.Target != peer {
			continue
		}
		for _, up := range slices.Clone(pool.conns) {
			up.sock.Close(true)
		}
	}
	s.forEachClient(func(c *client) {
		x := c.exch
		if x != nil &&
			x.up != nil &&
			x.up.target.Target == peer &&
			match(x) {
			x.up.sock.Close(true) // handleUpstreamLoss repeats the request if it may
		}
	})
}

// canMove reports whether another server could answer a request that a peer already has. One of a Socket.IO or MCP session cannot move,
// and a second copy would end the session.
func (x *exchange) canMove() bool {
	hasSession := x.info.session.owner != "" || x.info.session.isPolling
	return x.isUnanswered() &&
		x.mayReplay(x.up) &&
		!hasSession &&
		x.site.Picker.HasOtherTarget(x.up.target.ID)
}
