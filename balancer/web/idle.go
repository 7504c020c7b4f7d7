package web

import (
	"slices"
	"time"

	"meshnode/balancer"
)

const (
	peerIdleTimeout = 30 * time.Second
	// defaultIdleTimeout applies to workers that advertise no keep-alive time. Node.js advertises 5 s and closes after 6.
	defaultIdleTimeout = time.Second
	// idleMargin is how much earlier than the worker the proxy closes. A POST or PUT that races with the worker's close is lost.
	idleMargin       = time.Second
	maxIdlePerTarget = 256
	// retiredTTL is how long a stopping worker's connections are kept out of the pool. No worker takes longer to drain.
	retiredTTL = time.Hour
)

// idlePool holds the idle connections to one target. Each connection keeps a pointer to it, which saves map lookups for each request.
type idlePool struct {
	conns   []*upstream // the most recently used is last
	members int         // open connections that point to the pool, idle or not
}

func (s *shard) hasIdle(t target) bool {
	pool := s.idle[t]
	return pool != nil && len(pool.conns) > 0
}

// getIdle returns an idle connection to a target, or nil. The most recently used one is the most likely to be open.
func (s *shard) getIdle(t target) *upstream {
	for pool := s.idle[t]; pool != nil && len(pool.conns) > 0; {
		up := pool.conns[len(pool.conns)-1]
		pool.conns = pool.conns[:len(pool.conns)-1]
		if !up.sock.Readable() && !up.sock.Failed() && s.now() < up.idleDeadline {
			return up
		}
		up.sock.Close(false)
	}
	return nil
}

// putIdleOrClose pools a connection, unless it is unusable, was moved to another worker, leads to a stopping worker, or the pool is full.
func (s *shard) putIdleOrClose(up *upstream) {
	timeout := up.idleTimeout
	switch {
	case up.target.Kind == balancer.KindPeer:
		timeout, up.noReuse = peerIdleTimeout, up.noReuse || (up.uses > 0 && up.sock.Readable()) // readable means EOF from a stopping peer
	case timeout == 0:
		timeout = defaultIdleTimeout
	}
	if up.noReuse ||
		up.closed ||
		(up.dialed.Moved != nil && up.dialed.Moved()) ||
		s.retired[up.target.withoutPort()] != 0 ||
		len(up.joinPool().conns) >= maxIdlePerTarget {
		up.sock.Close(false)
		return
	}
	up.idleDeadline = s.now() + timeout
	up.pool.conns = append(up.pool.conns, up)
	if q := s.dials[up.target]; q != nil && len(q.waiting) > 0 {
		s.loop.Run(func() { s.serveDialQueue(up.target) }) // later, because the caller still uses the shard's buffers
	}
}

func (up *upstream) joinPool() *idlePool {
	if up.pool == nil {
		if up.pool = up.shard.idle[up.target]; up.pool == nil {
			up.pool = new(idlePool)
			up.shard.idle[up.target] = up.pool
		}
		up.pool.members++
	}
	return up.pool
}

func (up *upstream) leavePool() {
	pool := up.pool
	if pool == nil {
		return
	}
	up.pool = nil
	if i := slices.Index(pool.conns, up); i >= 0 {
		pool.conns = slices.Delete(pool.conns, i, i+1)
	}
	if pool.members--; pool.members == 0 {
		delete(up.shard.idle, up.target)
	}
}

// retireWorker closes the idle connections to a worker. Busy ones close after their response.
func (s *shard) retireWorker(app, worker string) {
	retiring := target{app: app, Target: balancer.Target{Kind: balancer.KindWorker, ID: worker}}
	s.retired[retiring] = s.now() + retiredTTL
	s.http2.forEachSession(func(w *workerSession) {
		if w.target.withoutPort() == retiring {
			w.conn.Shutdown()
		}
	})
	for t, pool := range s.idle {
		if t.withoutPort() == retiring {
			for _, up := range slices.Clone(pool.conns) {
				up.sock.Close(false)
			}
		}
	}
}

func (t target) withoutPort() target {
	t.port = 0
	return t
}
