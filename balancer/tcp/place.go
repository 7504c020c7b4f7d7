package tcp

import (
	"errors"
	"math/rand/v2"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"meshnode/balancer"
	"meshnode/balancer/tcp/forward"
)

// errNoRoom is why a connection is refused when the bound on relays is reached.
var errNoRoom = errors.New("too many connections cross this node")

// conn is a connection until a target took it: a client's or a peer's. It is owned by one goroutine at a time.
type conn struct {
	s      *Server
	app    string
	key    string
	picker *balancer.Picker
	fd     int               // the client's socket, or
	in     *forward.Incoming // what a peer asks for
	way    balancer.Attempt
	wait   waitState
	over   sync.Once
	scope  scope
	share  relayShare
	progress
	origin
}

// newWay begins the way of a client to a target.
func newWay(came time.Time) balancer.Attempt {
	return balancer.Attempt{ArrivedAt: came, Deadline: came.Add(balancer.ReadyTimeout)}
}

// connState is how far a connection has come on its way to a target.
type connState uint8

const (
	connPlacing connState = iota // it has not waited for a busy worker yet
	connQueued                   // the peer that has sent it knows that it waits for a busy worker
	connNoRoom                   // no relay became free before its deadline
)

// scope says which targets may serve a connection.
type scope uint8

const (
	anyServer   scope = iota
	preferLocal       // this server's workers, as long as it has any
	localOnly         // a peer has forwarded it, or it cannot move after a rescue
)

// progress is what has happened to a connection so far.
type progress struct {
	state connState
	relay bool  // it holds one of the server's relay tokens
	saved int   // how often it was rescued
	lacks error // the resource that this server lacked for it, if any
}

// place finds a target for c and gives it to it. For a local worker that takes sockets all is done on return; for all others a
// goroutine goes on. It blocks while no worker takes anything, or while there is no room to relay.
func (s *Server) place(c *conn) {
	if pause := c.placeOrWait().pause; pause != nil {
		<-pause
	}
}

// placeOrWait gives c to a target, or has it wait in the balancer's queue. It blocks only while there is no room to relay.
func (c *conn) placeOrWait() placement {
	for {
		r, claimed, out := c.claimTarget()
		if !claimed || c.s.give(c, r) {
			return out
		}
		if c.state == connNoRoom {
			c.refuse(errNoRoom)
			return placement{refused: true}
		}
	}
}

// placeNow is placeOrWait without blocking; false means that c is still the caller's.
func (c *conn) placeNow() (placement, bool) {
	r, claimed, out := c.claimTarget()
	return out, !claimed || c.giveNow(r)
}

// giveNow gives c to the picked target and does not block; false means that the target did not take it, or that there is no room to relay it.
func (c *conn) giveNow(r balancer.PickResult) bool {
	if w := c.s.Workers.get(r.Target.ID); (r.Target.Kind == balancer.KindPeer || w != nil && !w.TakesSockets()) && !c.takeRoom() {
		r.Done(balancer.DoneInfo{Now: time.Now(), Refused: true})
		return false
	}
	return c.s.give(c, r)
}

func (c *conn) pickInfo() balancer.PickInfo {
	return balancer.PickInfo{Now: time.Now(), Rand: rand.Uint64(), Client: c.client.Addr(),
		LocalOnly: c.scope == localOnly || c.noRoom() || c.staysLocal()}
}

// staysLocal tells that c is for the workers here: there are some, if only blocked for the moment, or one is on its way.
func (c *conn) staysLocal() bool {
	here := func(known func(app string) bool) bool { return known != nil && known(c.app) }
	return c.scope == preferLocal && (c.picker.Able() || here(c.s.o.Runs) || here(c.s.o.Coming))
}

// give takes c to the picked target; false means that the target did not take it, the claim is given back, and c is still the caller's.
func (s *Server) give(c *conn, r balancer.PickResult) bool {
	if r.Target.Kind == balancer.KindPeer {
		return s.forward(c, r)
	}
	w := s.Workers.get(r.Target.ID)
	switch {
	case w == nil: // it died between the pick and now
		c.again(r, false)
		return false
	case !w.TakesSockets() && c.nearby(r, w):
		return true
	case !w.TakesSockets():
		return s.relayed(c, r, func() bool { return s.dialWorker(c, r, w) })
	case c.in != nil:
		s.handOffPair(c, r, w)
		return true
	default:
		return s.handOff(c, r, w)
	}
}

// giveOrPlace gives c to the picked target, or finds another target if that one does not take it. It may block.
func (c *conn) giveOrPlace(r balancer.PickResult) {
	if !c.s.give(c, r) {
		c.s.place(c)
	}
}

// relayed runs what takes a connection to where it is served, in its own goroutine, if the bound on relays allows. Without room it waits,
// which stops the listener. serve returns false if the target did not take c.
func (s *Server) relayed(c *conn, r balancer.PickResult, serve func() bool) bool {
	if !c.waitRoom() {
		c.state = connNoRoom
		r.Done(balancer.DoneInfo{Now: time.Now(), Refused: true})
		return false
	}
	s.shortages.owed.Add(1)
	s.wg.Go(func() {
		taken := serve()
		s.shortages.owed.Add(-1)
		if !taken {
			s.place(c)
		}
	})
	return true
}

// later places c anew from a goroutine of its own: outcomes arrive where nothing may block.
func (s *Server) later(c *conn) {
	if !s.start(func() { s.place(c) }) {
		c.refuse(ErrClosed)
	}
}

// again gives the claim back and notes that the target was tried.
func (c *conn) again(r balancer.PickResult, failed bool) {
	c.s.stats.retried.Add(1)
	c.way.Tried = append(c.way.Tried, r.Target.ID)
	r.Done(balancer.DoneInfo{Now: time.Now(), Refused: !failed, Failed: failed})
}

// takeRoom counts c among the relays if there is room, or another client has to make room.
func (c *conn) takeRoom() bool {
	if c.relay {
		return true
	}
	select {
	case c.s.relays <- struct{}{}:
		c.holdRelay()
	default:
		if c.evictForRelay() {
			c.holdRelay()
		}
	}
	return c.relay
}

// noRoom tells that c could not be relayed now; a local worker that takes sockets can still serve it.
func (c *conn) noRoom() bool {
	if c.relay || len(c.s.relays) < cap(c.s.relays) || c.canEvictForRelay() {
		return false
	}
	return !c.s.areRelaysContested() || c.picker.Able() // otherwise waitRoom refuses c at once
}

// waitRoom waits for room among the relays until c.way.Deadline.
func (c *conn) waitRoom() bool {
	if c.takeRoom() {
		return true
	}
	c.s.stats.stopped.Add(1)
	if c.s.areRelaysContested() && !c.s.relayShares.IsExempt(c.client.Addr()) {
		return false
	}
	t := time.NewTimer(time.Until(c.way.Deadline))
	defer t.Stop()
	select {
	case c.s.relays <- struct{}{}:
		c.holdRelay()
	case <-t.C:
	case <-c.s.closing:
	}
	return c.relay
}

func (c *conn) leaveRoom() {
	if c.relay && c.releaseShare() {
		<-c.s.relays
	}
	c.relay = false
}

// refuse ends a connection that nobody took: a client's is reset, so that it knows at once; peers are told.
func (c *conn) refuse(why error) {
	if c.lacks != nil && (!errors.Is(c.lacks, forward.ErrCongested) || errors.Is(why, balancer.ErrNoTarget)) {
		why = c.lacks
	}
	if errors.Is(why, errNoRoom) {
		c.s.shortages.note(Relays)
	}
	c.s.stats.refused.Add(1)
	c.end() // before the other side knows: whoever hears of it finds it counted
	switch {
	case c.in != nil:
		c.in.Refuse()
	default:
		reset(c.fd)
		c.s.limitedLog.warn(c.s.log, "connection refused", "app", c.app, "reason", why)
	}
}

// reset closes a client's socket so that the client sees an error, not an end.
func reset(fd int) {
	_ = unix.SetsockoptLinger(fd, unix.SOL_SOCKET, unix.SO_LINGER, &unix.Linger{Onoff: 1})
	unix.Close(fd)
}

// end counts the connection as closed, once.
func (c *conn) end() {
	c.over.Do(func() {
		c.leaveRoom()
		if c.gate != nil {
			c.gate.leave(c.count)
		}
		c.s.stats.closed.Add(1)
	})
}
