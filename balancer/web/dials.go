package web

import (
	"context"
	"time"

	"golang.org/x/sys/unix"

	"meshnode/balancer"
	"meshnode/balancer/relay"
	"meshnode/balancer/relay/nonblock"
)

const (
	peerDialTimeout = 250 * time.Millisecond // apart from the time for the way
	// maxDials limits concurrent dials per target. A page may trigger hundreds of requests at once. With a TLS handshake for each, none
	// would finish within peerDialTimeout, and a healthy peer would count as failed.
	maxDials = 16
	// redialInterval is the pause between the dials of a request that waits for its own server.
	redialInterval = 25 * time.Millisecond
)

// dialQueue holds the requests that wait for a stream (a connection to a peer). The limits on client connections bound its length.
type dialQueue struct {
	active  int // dials in progress
	waiting []waitingRequest
}

type waitingRequest struct {
	exch *exchange
	gen  int // differs from exch.gen once the request has ended
}

func (x *exchange) dialPeerAsync(t target) {
	c, gen, timeout := x.client, x.gen, x.findDialTimeout(t)
	if !c.shard.acquireDial(t, x) {
		return
	}
	if c.shard.engine.tryGo(func() {
		ctx, cancel := context.WithTimeout(context.Background(), timeout)
		defer cancel()
		side, err := c.shard.engine.opts.Dialer.DialPeer(ctx, t.ID)
		if !c.shard.loop.Run(func() { x.finishDial(t, c, gen, side, err) }) && err == nil {
			unix.Close(side.FD)
		}
	}) {
		return
	}
	x.fail(refuseNoneFree())
}

// findDialTimeout allows for the longest distance if no other target could take the request: the path may have grown since it was measured.
func (x *exchange) findDialTimeout(t target) time.Duration {
	if x.site.Picker.HasOtherTarget(t.ID) {
		return peerDialTimeout + x.claim.TravelTime()
	}
	return peerDialTimeout + max(x.claim.TravelTime(), 3*balancer.MaxDistance)
}

// finishDial handles the dial result on the event loop. If the request has ended meanwhile, the stream goes to the idle pool.
func (x *exchange) finishDial(t target, c *client, gen int, side relay.Side, err error) {
	defer c.shard.releaseDial(t, err)
	conn := WorkerConn{Side: side}
	switch {
	case x.gen != gen && err == nil:
		up := &upstream{shard: c.shard, target: t, dialed: conn}
		if up.sock, err = c.shard.loop.Attach(side, t.ID, up); err == nil {
			c.shard.putIdleOrClose(up)
		}
		return
	case x.gen != gen:
		return
	case err == nil:
		err = x.sendOnNewConn(t, conn)
	}
	if err != nil {
		c.shard.engine.log.Debug("a peer cannot be reached", "peer", t.ID, "err", err)
		isShortage := nonblock.IsLocalShortage(err)
		x.retryAfterDial(balancer.DoneInfo{Now: time.Now(), Failed: !isShortage, Refused: isShortage, IsUnsent: isShortage}, err)
	}
	c.wake()
}

// retryAfterDial sends a request elsewhere whose dial has failed, unless it should wait for the worker that has its session. In an upgrade
// the peer port is closed for a moment. A peer that is not followed gives no other sign of that.
func (x *exchange) retryAfterDial(done balancer.DoneInfo, err error) {
	if !x.hasOwnWorker() || nonblock.IsLocalShortage(err) || done.Now.Sub(x.attempt.ArrivedAt) >= stickyTimeout {
		x.retryRequest(done, true)
		return
	}
	x.state, x.req.flow = stateDispatching, min(x.req.flow, stalled)
	x.releaseClaim(done)
	x.queued = true
	x.scheduleDispatch(redialInterval)
}

// acquireDial reports whether x may dial immediately; otherwise it queues x.
func (s *shard) acquireDial(t target, x *exchange) bool {
	q := s.dials[t]
	if q == nil {
		q = new(dialQueue)
		s.dials[t] = q
	}
	if q.active >= maxDials {
		s.engine.stats.dialWaits.Add(1)
		q.waiting = append(q.waiting, waitingRequest{x, x.gen})
		return false
	}
	q.active++
	return true
}

// releaseDial undoes acquireDial. If the dial failed, the queued requests are retried on other targets.
func (s *shard) releaseDial(t target, err error) {
	q := s.dials[t]
	if q.active--; err != nil {
		waiting := q.waiting
		q.waiting = nil
		for _, w := range waiting {
			if c := w.exch.client; w.exch.gen == w.gen {
				w.exch.retryAfterDial(balancer.DoneInfo{Now: time.Now(), Refused: true, IsUnsent: true}, err)
				c.wake()
			}
		}
	}
	if s.serveDialQueue(t); q.active == 0 {
		delete(s.dials, t)
	}
}

// serveDialQueue lets waiting requests take idle streams or dial, in order of arrival.
func (s *shard) serveDialQueue(t target) {
	for q := s.dials[t]; q != nil && len(q.waiting) > 0; {
		x, alive := q.waiting[0].exch, q.waiting[0].exch.gen == q.waiting[0].gen
		if alive &&
			q.active >= maxDials &&
			(!s.hasIdle(t) || !x.canReuseConn(x.info)) {
			return
		}
		if q.waiting = q.waiting[1:]; alive {
			c := x.client
			x.connectToTarget()
			c.wake()
		}
	}
}
