package proxy

import (
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"meshnode/balancer"
	"meshnode/balancer/proxy/nonblock"
	"meshnode/balancer/proxy/relay"
)

// pairOffer is one end of a socket pair on its way to a worker. It has no goroutine: the worker's answer or a timer ends it.
type pairOffer struct {
	c    *conn
	r    balancer.PickResult
	fd   int // our end
	sent int // bytes of the client that are written to it

	mu    sync.Mutex // guards all below, and c until the offer has ended
	timer *time.Timer
	ended bool
}

// handOffPair serves a peer's connection with a worker that takes sockets: the worker gets one end of a socket pair, and the other is
// relayed. It does not block.
func (s *Server) handOffPair(c *conn, r balancer.PickResult, w Worker) {
	fds, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
	if err != nil {
		r.Done(balancer.DoneInfo{Now: time.Now(), Refused: true})
		c.refuse(err)
		return
	}
	defer nonblock.Close(fds[1]) // a message that was sent holds the socket
	o, client := &pairOffer{c: c, r: r, fd: fds[0]}, c.shown(c.client)
	// The worker then finds the request when it accepts. It is one that may be repeated, if this worker never responds.
	if first := c.in.FirstBytes(); len(first) > 0 {
		sent, _ := nonblock.Send(o.fd, first)
		o.sent = max(sent, 0)
	}
	if !o.begin() {
		unix.Close(o.fd)
		r.Done(balancer.DoneInfo{Now: time.Now(), Refused: true})
		c.refuse(ErrClosed)
		return
	}
	if w.Offer(c.key, fds[1], client, o.settle) != nil {
		o.settle(Refused)
	}
}

// begin reports false if the server is closed.
func (o *pairOffer) begin() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	if !o.c.s.transport.waiting.enter(o, &o.c.s.wg) {
		return false
	}
	o.timer = time.AfterFunc(queuedAfter, o.checkTime)
	return true
}

// call implements waiter.
func (o *pairOffer) call() { go o.checkTime() }

// checkTime tells the peer once that the worker is busy. From then on the peer waits as long as a client would, and is refused after that.
func (o *pairOffer) checkTime() {
	o.mu.Lock()
	defer o.mu.Unlock()
	switch {
	case o.ended:
	case !o.c.s.isClosing() && o.c.queue():
		o.timer.Reset(time.Until(o.c.way.Deadline))
	default:
		defer o.end()
		unix.Close(o.fd)
		o.c.refuse(balancer.ErrBusy)
	}
}

// settle takes the worker's answer.
func (o *pairOffer) settle(outcome Outcome) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.ended { // an offer cannot be revoked, so its claim ends only now
		o.r.Done(balancer.DoneInfo{Now: time.Now(), Refused: true})
		return
	}
	defer o.end() // Close waits until then for what is started here
	c := o.c
	if outcome != Accepted {
		unix.Close(o.fd)
		c.again(o.r, false)
		c.s.later(c)
		return
	}
	c.s.stats.handedOff.Add(1)
	o.r.Taken()
	c.in.SkipFirstBytes(o.sent)
	c.s.taken(c, o.r, relay.Side{FD: o.fd})
}

func (o *pairOffer) end() {
	o.ended = true
	o.timer.Stop()
	o.c.s.transport.waiting.leave(o)
}
