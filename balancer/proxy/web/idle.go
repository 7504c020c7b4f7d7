package web

import (
	"slices"
	"time"

	"meshnode/balancer"
)

// How long idle connections stay open.
const (
	peerKeep = 30 * time.Second
	// unsaidKeep is for workers that do not say how long they keep a connection. Node.js says 5 s, and closes after 6.
	unsaidKeep = time.Second
	// keepSpare is how much sooner than the worker we close. A request that meets the worker's close is lost, unless it is idempotent.
	keepSpare = time.Second
	idleMost  = 256 // idle connections to one target (count)
	// retiredFor is how long the shard remembers that a worker is about to stop. No drain takes longer.
	retiredFor = time.Hour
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

// take returns an idle connection to a target, or nil. The most recently used one is the most likely to be open.
func (s *shard) take(t target) *upstream {
	for pool := s.idle[t]; pool != nil && len(pool.conns) > 0; {
		up := pool.conns[len(pool.conns)-1]
		pool.conns = pool.conns[:len(pool.conns)-1]
		if !up.sock.Readable() && !up.sock.Failed() && s.now() < up.until {
			return up
		}
		up.sock.Close(false)
	}
	return nil
}

// put keeps a connection for the next request, or closes it.
func (s *shard) put(up *upstream) {
	keep := up.hint
	switch {
	case up.t.Kind == balancer.KindPeer:
		keep, up.ends = peerKeep, up.ends || up.uses > 0 && up.sock.Readable() // a peer that stops waits for this close
	case keep == 0:
		keep = unsaidKeep
	}
	if up.ends || up.gone || up.way.Moved != nil && up.way.Moved() || s.retired[up.t.usual()] != 0 || len(up.joinPool().conns) >= idleMost {
		up.sock.Close(false)
		return
	}
	up.until = s.now() + keep
	up.pool.conns = append(up.pool.conns, up)
	if q := s.dials[up.t]; q != nil && len(q.waiting) > 0 {
		s.loop.Run(func() { s.serveDialQueue(up.t) }) // later, because the caller still uses the shard's buffers
	}
}

func (up *upstream) joinPool() *idlePool {
	if up.pool == nil {
		if up.pool = up.s.idle[up.t]; up.pool == nil {
			up.pool = new(idlePool)
			up.s.idle[up.t] = up.pool
		}
		up.pool.members++
	}
	return up.pool
}

// leavePool forgets a closed connection. The pool ends with its last one.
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
		delete(up.s.idle, up.t)
	}
}

// retire closes the idle connections to a worker. The others close after their answer.
func (s *shard) retire(app, worker string) {
	gone := target{app: app, Target: balancer.Target{Kind: balancer.KindWorker, ID: worker}}
	s.retired[gone] = s.now() + retiredFor
	s.http2.eachWorker(func(w *workerSession) {
		if w.t.usual() == gone {
			w.conn.Shutdown()
		}
	})
	for t, pool := range s.idle {
		if t.usual() == gone {
			for _, up := range slices.Clone(pool.conns) {
				up.sock.Close(false)
			}
		}
	}
}

// usual is the same target at its usual port.
func (t target) usual() target {
	t.port = 0
	return t
}
