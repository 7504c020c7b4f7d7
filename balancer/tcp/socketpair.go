package tcp

import (
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"meshnode/balancer"
	"meshnode/balancer/relay"
	"meshnode/balancer/relay/nonblock"
)

// pairOffer is a pending offer of one end of a socket pair to a worker. It has no goroutine; the worker's reply or a timer ends it.
type pairOffer struct {
	conn  *conn
	claim balancer.PickResult // the capacity reserved at the picked worker
	fd    int                 // our end
	sent  int                 // client bytes already written to fd

	mu    sync.Mutex // guards all below, and conn until the offer has ended
	timer *time.Timer
	ended bool
}

// handOffPair serves a connection forwarded by a peer (c.in), without blocking. The worker gets one end of a socket pair and the client's
// address in the listener's address family (c.shown). The other end is relayed to the peer.
func (s *Server) handOffPair(c *conn, r balancer.PickResult, w Worker) {
	fds, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
	if err != nil {
		r.Done(balancer.DoneInfo{Now: time.Now(), Refused: true})
		c.refuse(err)
		return
	}
	defer nonblock.Close(fds[1]) // once sent, the message keeps the socket open
	o, client := &pairOffer{conn: c, claim: r, fd: fds[0]}, c.shown(c.client)
	// Write the request now, so that the worker can read it on accept. It is safe to repeat if this worker never responds.
	if first := c.in.FirstBytes(); len(first) > 0 {
		sent, _ := nonblock.Send(o.fd, first)
		o.sent = max(sent, 0)
	}
	if !o.startWaiting() {
		unix.Close(o.fd)
		r.Done(balancer.DoneInfo{Now: time.Now(), Refused: true})
		c.refuse(ErrClosed)
		return
	}
	if w.Offer(c.key, fds[1], client, o.handleOutcome) != nil {
		o.handleOutcome(Refused)
	}
}

func (o *pairOffer) startWaiting() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	if !o.conn.s.transport.waiting.add(o, &o.conn.s.wg) {
		return false
	}
	o.timer = time.AfterFunc(queuedAfter, o.checkTimeout)
	return true
}

func (o *pairOffer) wakeUp() { go o.checkTimeout() }

// checkTimeout first notifies the peer that the worker is busy, then refuses the connection at the client's deadline (way.Deadline).
func (o *pairOffer) checkTimeout() {
	o.mu.Lock()
	defer o.mu.Unlock()
	switch {
	case o.ended:
	case !o.conn.s.isClosing() && o.conn.markQueued():
		o.timer.Reset(time.Until(o.conn.way.Deadline))
	default:
		defer o.stopWaiting()
		unix.Close(o.fd)
		o.conn.refuse(balancer.ErrBusy)
	}
}

// handleOutcome starts relaying (taken) if the worker accepted. Otherwise it excludes the worker (again) and schedules a retry (later).
func (o *pairOffer) handleOutcome(outcome Outcome) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.ended { // an offer cannot be revoked, so its claim is held until the worker replies
		o.claim.Done(balancer.DoneInfo{Now: time.Now(), Refused: true})
		return
	}
	defer o.stopWaiting() // deferred so that Server.Close waits for the work started below
	c := o.conn
	if outcome != Accepted {
		unix.Close(o.fd)
		c.again(o.claim, false)
		c.s.later(c)
		return
	}
	c.s.stats.handedOff.Add(1)
	o.claim.Taken()
	c.in.SkipFirstBytes(o.sent)
	c.s.taken(c, o.claim, relay.Side{FD: o.fd})
}

func (o *pairOffer) stopWaiting() {
	o.ended = true
	o.timer.Stop()
	o.conn.s.transport.waiting.remove(o)
}
