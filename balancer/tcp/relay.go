package tcp

import (
	"fmt"
	"runtime"
	"time"

	"meshnode/balancer"
	"meshnode/balancer/relay"
	"meshnode/balancer/tcp/forward"
)

// transport is how bytes cross this node.
type transport struct {
	engine  *relay.Engine
	peers   *forward.Pool
	waiting waitList
}

// OpenRelay opens what carries bytes. One loop is enough for what four cores can ask of it, and has more to do at each turn; it has a place in Go's scheduler beside
// theirs.
func OpenRelay() (*relay.Engine, error) {
	e, err := relay.Open(max(1, runtime.GOMAXPROCS(0)/5))
	if err != nil {
		return nil, fmt.Errorf("open an event loop for connections: %w", err)
	}
	return e, nil
}

// SetIdle sets after which time without a byte a connection that crosses this node is reset; 0 = never.
func (s *Server) SetIdle(d time.Duration) { s.transport.engine.SetIdle(d) }

// taken joins c with the worker that took it. It does not block.
func (s *Server) taken(c *conn, r balancer.PickResult, worker relay.Side) {
	said, over := func() { r.Ended(time.Now()) }, func(relay.Cause) { c.finished(r, false) }
	if c.in == nil {
		if s.transport.engine.Carry(relay.Pair{A: relay.Side{FD: c.fd, Alive: keepAlive}, B: worker, Said: said, Over: over}) != nil {
			over(relay.Cut)
		}
		return
	}
	s.stats.forwardedIn.Add(1)
	if c.in.Accept(relay.Endpoint{FD: worker.FD, Tag: relay.Tag{App: c.app}, OnServerEOF: said, OnClose: over}) != nil {
		s.stats.forwardedIn.Add(^uint64(0))
		reset(worker.FD)
		c.finished(r, true)
		c.in.Refuse()
	}
}
