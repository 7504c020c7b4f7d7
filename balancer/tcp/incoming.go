package tcp

import (
	"cmp"
	"net"
	"time"

	"meshnode/balancer"
	"meshnode/balancer/relay"
	"meshnode/balancer/tcp/forward"
)

// ServeForwards accepts streams from peers until ln or the server is closed. Their connections are never forwarded again.
func (s *Server) ServeForwards(ln net.Listener) error { return s.transport.peers.Serve(ln) }

// HasNewStreams reports whether a peer has just opened a stream that no other counter includes yet.
func (s *Server) HasNewStreams() bool { return s.transport.peers.HasNewStreams() }

// placeIncoming finds a local worker for a connection forwarded by a peer, without blocking. It refuses the connection if no worker is
// found in time (ingressPatience, the deadline in c.way), or if the node is at its limit of relayed connections (takeRoom).
func (s *Server) placeIncoming(in *forward.Incoming) {
	now := time.Now()
	c := &conn{s: s, app: in.App, key: in.Key, fd: -1, in: in,
		way:   balancer.Attempt{ArrivedAt: now, Deadline: now.Add(cmp.Or(s.o.ingressPatience, ingressPatience)), Forwarded: true},
		scope: localOnly, origin: origin{client: in.Client, local: in.Local}}
	s.stats.accepted.Add(1)
	if c.picker = s.o.Balancer.Lookup(c.app); c.picker == nil {
		c.refuse(balancer.ErrNoTarget)
		return
	}
	if !c.takeRoom() {
		s.stats.stopped.Add(1)
		c.refuse(errNoRoom)
		return
	}
	if r, claimed, _ := c.claimTarget(); claimed {
		c.dispatchIncoming(r)
	}
}

// dispatchIncoming passes a forwarded connection to the picked worker without blocking: over a socket pair, by an immediate loopback dial
// (nearby), or else in a goroutine that falls back to other workers (giveOrPlace).
func (c *conn) dispatchIncoming(r balancer.PickResult) {
	switch s, w := c.s, c.s.Workers.get(r.Target.ID); {
	case w != nil && w.TakesSockets():
		s.handOffPair(c, r, w)
	case w != nil && c.nearby(r, w):
	case !s.start(func() { c.giveOrPlace(r) }):
		r.Done(balancer.DoneInfo{Now: time.Now(), Refused: true})
		c.refuse(ErrClosed)
	}
}

// markQueued notifies the peer, once, that the worker is busy. It returns false if the peer is gone or the deadline has passed.
func (c *conn) markQueued() bool {
	if c.state == connQueued {
		return time.Until(c.way.Deadline) > 0
	}
	c.state, c.way.Deadline = connQueued, time.Now().Add(balancer.ReadyTimeout)
	return c.in.Queue()
}

// DropStreams closes the idle streams to an unreachable peer.
func (s *Server) DropStreams(node string) { s.transport.peers.Drop(node) }

// CutPeer resets the matching connections to or from a peer that is unreachable in at least one direction. Their clients would otherwise
// wait for responses that cannot arrive.
func (s *Server) CutPeer(peer string, match func(relay.Tag) bool) {
	s.transport.engine.CutPeer(peer, match)
}
