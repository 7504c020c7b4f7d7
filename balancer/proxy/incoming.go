package proxy

import (
	"net"
	"time"

	"meshnode/balancer"
	"meshnode/balancer/proxy/forward"
	"meshnode/balancer/proxy/relay"
)

// ServeForwards accepts the streams of peers until the listener or the server is closed. The connections that they ask for are served here or refused: none is
// forwarded again.
func (s *Server) ServeForwards(ln net.Listener) error { return s.transport.peers.Serve(ln) }

// incoming places a connection that a peer asks for. It does not block: a goroutine does what is left, if anything is.
func (s *Server) incoming(in *forward.Incoming) {
	now := time.Now()
	c := &conn{s: s, app: in.App, key: in.Key, fd: -1, in: in,
		way:   balancer.Attempt{Came: now, Deadline: now.Add(ingressPatience), Forwarded: true},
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
	if r, claimed, _ := c.advance(); claimed {
		c.giveIncoming(r)
	}
}

// giveIncoming follows the pick for a peer's connection, and does not block.
func (c *conn) giveIncoming(r balancer.PickResult) {
	switch s, w := c.s, c.s.Workers.get(r.Target.ID); {
	case w != nil && w.Passes():
		s.handOffPair(c, r, w)
	case w != nil && c.nearby(r, w):
	case !s.start(func() { c.giveOrPlace(r) }):
		r.Done(balancer.DoneInfo{Now: time.Now(), Refused: true})
		c.refuse(ErrClosed)
	}
}

// queue tells the peer that a busy worker has its connection before it, the first time; false means that it was told, and the time it was
// given is over, or that it is gone.
func (c *conn) queue() bool {
	if c.state == connQueued {
		return time.Until(c.way.Deadline) > 0
	}
	c.state, c.way.Deadline = connQueued, time.Now().Add(balancer.Patience)
	return c.in.Queue()
}

// DropStreams closes the idle streams to an unreachable peer. An empty node means all peers, because the kind of stream has changed.
func (s *Server) DropStreams(node string) { s.transport.peers.Drop(node) }

// CutPeer resets the matching connections to or from a peer: nothing reaches it, or nothing that it says arrives, and their clients
// would wait for answers that cannot come.
func (s *Server) CutPeer(peer string, match func(relay.Tag) bool) {
	s.transport.engine.CutPeer(peer, match)
}
