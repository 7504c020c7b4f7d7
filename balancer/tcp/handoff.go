package tcp

import (
	"context"
	"net"
	"net/netip"
	"time"

	"golang.org/x/sys/unix"

	"meshnode/balancer"
	"meshnode/balancer/relay"
	"meshnode/balancer/relay/nonblock"
	"meshnode/balancer/tcp/sockdiag"
)

// handOff passes a client's own socket to a worker that takes sockets.
func (s *Server) handOff(c *conn, r balancer.PickResult, w Worker) bool {
	err := w.Offer(c.key, c.fd, c.shown(c.remote()), func(o Outcome) {
		if o == Accepted {
			s.handedOff(c, r)
			return
		}
		if o == Lost { // its time went by while it waited behind a worker that is gone now
			c.way.Deadline = time.Now().Add(balancer.ReadyTimeout)
		}
		c.again(r, false)
		s.later(c)
	})
	if err != nil {
		c.again(r, false)
		return false
	}
	return true
}

// shown is a client's address in the form in which the listener's own socket has it: an app that takes both families sees ::ffff:1.2.3.4, by
// whichever server the client comes.
func (c *conn) shown(client netip.AddrPort) netip.AddrPort {
	l := c.s.Listeners.findListener(c.app, c.key)
	if l == nil || !client.Addr().Is4() || !l.bound.Addr().Is6() {
		return client
	}
	return netip.AddrPortFrom(netip.AddrFrom16(client.Addr().As16()), client.Port())
}

// handedOff notes that a worker has the client's socket. It does not block.
func (s *Server) handedOff(c *conn, r balancer.PickResult) {
	r.Taken()
	c.leaveRoom()
	fd := c.fd
	// Before our own descriptor is closed: until then the kernel keeps the socket, so its end cannot be missed.
	s.tracker.Track(r.Target.ID, fd, func() {
		c.end()
		r.Done(balancer.DoneInfo{Now: time.Now()})
	})
	s.stats.handedOff.Add(1) // whoever waits for it finds the socket watched, and whoever waits for its end finds it counted
	unix.Close(fd)
}

// dialWorker connects c to a worker that does not take sockets, and relays; false means that the worker did not accept.
func (s *Server) dialWorker(c *conn, r balancer.PickResult, w Worker) bool {
	limit := dialLimit
	if c.in != nil {
		limit = max(time.Until(c.way.Deadline), 0)
	}
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	wc, err := w.Dial(ctx)
	cancel()
	if err == nil && c.saved == 0 { // else the header is in what is rescued
		err = c.introduce(wc, w.Header(), limit)
	}
	p, ok := sockdiag.Path{}, false
	var worker relay.Side
	if err == nil {
		p, ok = pathOf(wc)
		if worker, err = relay.SideOf(wc); err != nil {
			wc.Close()
		}
	}
	if err != nil {
		c.wants(err)
		c.again(r, false)
		return false
	}
	r.Taken()
	if ok {
		s.backlogs.dialed(w, dialedConn{c: c, r: r, path: p})
	}
	trackSockets(c, w, worker.FD)
	s.taken(c, r, worker)
	return true
}

// nearby has a worker on this server take c if that needs no waiting: then neither a goroutine nor Go's poller has a part in it. False means that c is as it was,
// and its claim too.
func (c *conn) nearby(r balancer.PickResult, w Worker) bool {
	n, ok := w.(AddressedWorker)
	if !ok || !n.Addr().Addr().IsLoopback() || w.Header() != 0 || !c.takeRoom() {
		return false
	}
	fd, ours, ok := nonblock.Dial(n.Addr())
	if !ok {
		return false // Worker.Dial tells why
	}
	r.Taken()
	c.s.backlogs.dialed(w, dialedConn{c: c, r: r, path: sockdiag.Path{Worker: n.Addr(), Ours: ours}})
	trackSockets(c, w, fd)
	c.s.taken(c, r, relay.Side{FD: fd})
	return true
}

// introduce tells a worker that wants to know where the connection is from, before all that the client says. On an error wc is closed.
func (c *conn) introduce(wc net.Conn, v HeaderVersion, limit time.Duration) error {
	if v == 0 {
		return nil
	}
	b, err := v.format(&c.origin)
	if err == nil {
		_ = wc.SetDeadline(time.Now().Add(limit))
		if _, err = wc.Write(b); err == nil {
			err = wc.SetDeadline(time.Time{})
		}
	}
	if err != nil {
		wc.Close()
	}
	return err
}

// finished counts c as closed and gives its claim back, in this order: whoever waits for the last claim finds all counted.
func (c *conn) finished(r balancer.PickResult, refused bool) {
	c.end()
	r.Done(balancer.DoneInfo{Now: time.Now(), Refused: refused})
}
