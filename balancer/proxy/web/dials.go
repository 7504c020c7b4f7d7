package web

import (
	"context"
	"time"

	"golang.org/x/sys/unix"

	"meshnode/balancer"
	"meshnode/balancer/proxy/relay"
)

const (
	peerDial = 250 * time.Millisecond // how long the dial to a peer may take
	// maxDials limits the concurrent dials for one target. A page may bring hundreds of requests at once. With a TLS
	// handshake for each, none would end within peerDial, and a healthy peer would count as failed.
	maxDials = 16
)

// dialQueue holds the requests that wait for a stream to a peer. The limits on clients bound its length.
type dialQueue struct {
	active  int
	waiting []waitingRequest
}

type waitingRequest struct {
	x    *exchange
	life int // differs from that of x when the request has ended
}

// dial opens a stream to a peer, in a goroutine of its own.
func (x *exchange) dial(t target) {
	c, life := x.c, x.life
	if !c.s.enterDial(t, x) {
		return
	}
	if c.s.e.start(func() {
		ctx, cancel := context.WithTimeout(context.Background(), peerDial)
		defer cancel()
		side, err := c.s.e.o.Ways.Peer(ctx, t.ID)
		if !c.s.loop.Run(func() { x.dialed(t, c, life, side, err) }) && err == nil {
			unix.Close(side.FD)
		}
	}) {
		return
	}
	x.fail(noWorkerHere())
}

// dialed goes on with the stream to a peer. If its request has ended, the next request gets the stream.
func (x *exchange) dialed(t target, c *client, life int, side relay.Side, err error) {
	defer c.s.leaveDial(t, err)
	way := Way{Side: side}
	switch {
	case x.life != life && err == nil:
		up := &upstream{s: c.s, t: t, way: way}
		if up.sock, err = c.s.loop.Attach(side, t.ID, up); err == nil {
			c.s.put(up)
		}
		return
	case x.life != life:
		return
	case err == nil:
		err = x.use(t, way)
	}
	if err != nil {
		c.s.e.log.Debug("a peer cannot be reached", "peer", t.ID, "err", err)
		x.again(balancer.DoneInfo{Now: time.Now(), Failed: true}, true)
	}
	c.wake()
}

// enterDial reports whether a request may dial now. If not, the request waits.
func (s *shard) enterDial(t target, x *exchange) bool {
	q := s.dials[t]
	if q == nil {
		q = new(dialQueue)
		s.dials[t] = q
	}
	if q.active >= maxDials {
		s.e.stats.dialWaits.Add(1)
		q.waiting = append(q.waiting, waitingRequest{x, x.life})
		return false
	}
	q.active++
	return true
}

// leaveDial ends a dial. After a failure the waiting requests look for another target.
func (s *shard) leaveDial(t target, err error) {
	q := s.dials[t]
	if q.active--; err != nil {
		waiting := q.waiting
		q.waiting = nil
		for _, w := range waiting {
			if c := w.x.c; w.x.life == w.life {
				w.x.again(balancer.DoneInfo{Now: time.Now(), Refused: true}, true)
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
		x, alive := q.waiting[0].x, q.waiting[0].x.life == q.waiting[0].life
		if alive && q.active >= maxDials && (!s.hasIdle(t) || !x.reuses(x.about)) {
			return
		}
		if q.waiting = q.waiting[1:]; alive {
			c := x.c
			x.connect()
			c.wake()
		}
	}
}
