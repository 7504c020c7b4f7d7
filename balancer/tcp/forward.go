package tcp

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"meshnode/balancer"
	"meshnode/balancer/relay"
	"meshnode/balancer/relay/nonblock"
	"meshnode/balancer/tcp/forward"
	"meshnode/balancer/tcp/handshake"
)

const (
	// hedgeAfter is when a peer that has said nothing counts as slow, apart from its distance. One whose worker is busy says so after
	// queuedAfter, and is not slow.
	hedgeAfter = 60 * time.Millisecond
	// hedgesMost is how many connections are asked for twice at first (count). Each answer of a peer earns a part of one more, 1/hedgeShare, and hedgesSaved at most
	// are saved: a peer that dies has a moment's connections, but where all are slow, asking more of them would keep them so.
	hedgesMost  = 8
	hedgesSaved = 64
	hedgeShare  = 20
)

// attempt asks one peer to take a connection.
type attempt struct {
	c    *conn
	r    balancer.PickResult
	race *race
	q    *forward.Request
}

// race is between the peers that are asked to take one connection: the first that accepts has it.
type race struct {
	mu   sync.Mutex
	open int // attempts without an end (count)
	won  bool

	socket sync.RWMutex // guards over; attempts take it while they hold their stream's lock, which mu must not wait for
	over   bool
}

// finish keeps the attempts from the client's socket.
func (x *race) finish() {
	x.socket.Lock()
	defer x.socket.Unlock()
	x.over = true
}

// forward asks a peer to take c; false means that there is no room to do so. A peer that says nothing may be stopped: then another target is asked as well, and the
// first that accepts has the connection.
func (s *Server) forward(c *conn, r balancer.PickResult) bool {
	q := (&attempt{c: c, r: r, race: &race{open: 1}}).request()
	return c.takeRoom() && q.SendOnIdle() || s.relayed(c, r, func() bool {
		q.SendOnNew()
		return true
	})
}

func (t *attempt) request() *forward.Request {
	d := forward.Deadline{Until: t.c.way.Deadline, Limit: t.c.way.ArrivedAt.Add(forward.BurstLimit)}
	if t.c.way.Queued { // queue_timeout holds
		d.Limit = d.Until
	}
	t.q = t.c.s.transport.peers.NewRequest(t.r.Target.ID, d, hedgeAfter, t)
	return t.q
}

// Preamble implements forward.Client.
func (t *attempt) Preamble() handshake.Preamble {
	return handshake.Preamble{App: t.c.app, Key: t.c.key, Client: t.c.client, Local: t.c.local}
}

// FirstWords implements forward.Client.
func (t *attempt) FirstWords(buf []byte) []byte {
	said, ok := t.peek(buf)
	if !ok {
		return nil
	}
	t.c.recordSentFirst(len(said) > 0)
	// Only a request that may be made twice: the peer that gets it may end before it answers, and then another one is asked.
	repeatable := bytes.HasPrefix(said, []byte("GET ")) || bytes.HasPrefix(said, []byte("HEAD "))
	if repeatable && !t.c.picker.Settings().NoRetry && len(said) < len(buf) && bytes.Index(said, []byte("\r\n\r\n")) == len(said)-4 {
		return said
	}
	return nil
}

// HasRequest implements forward.Client. It knows the head of an HTTP request, and the first record of TLS.
func (t *attempt) HasRequest() bool {
	const tlsHandshake, tlsHeader = 22, 5 // RFC 8446, 5.1
	said, _ := t.peek(make([]byte, 4<<10))
	if len(said) >= tlsHeader && said[0] == tlsHandshake {
		return len(said) >= tlsHeader+int(binary.BigEndian.Uint16(said[3:]))
	}
	return bytes.Contains(said, []byte("\r\n\r\n"))
}

// peek returns what the client has sent, and leaves it in the socket. ok is false if the attempt no longer has the connection: its
// descriptor may be another client's by now.
func (t *attempt) peek(buf []byte) (said []byte, ok bool) {
	t.race.socket.RLock()
	defer t.race.socket.RUnlock()
	if t.race.over {
		return nil, false
	}
	n, _ := nonblock.Peek(t.c.fd, buf)
	return buf[:max(n, 0)], true
}

// Answers implements forward.Client.
func (t *attempt) Answers() bool { return t.r.Answers() }

// Heard implements forward.Client.
func (t *attempt) Heard() { t.c.s.stats.answered() }

// Slow implements forward.Client.
func (t *attempt) Slow(unasked bool) { t.c.s.start(func() { t.hedge(unasked) }) }

// hedge asks another target for the same connection, if there is one; free: that is not counted. What is given to a worker cannot be taken back, so the peer
// has lost its chance then.
func (t *attempt) hedge(free bool) {
	c, s, x := t.c, t.c.s, t.race
	x.mu.Lock()
	if x.won || x.open != 1 {
		x.mu.Unlock()
		return
	}
	if !free && !s.stats.mayHedge() {
		x.mu.Unlock()
		s.stats.unhedged.Add(1)
		return
	}
	tried := slices.Concat(c.way.Tried, []string{t.r.Target.ID}, s.transport.peers.Unreachable())
	r, err := c.picker.Pick(balancer.PickInfo{Now: time.Now(), Rand: rand.Uint64(), Client: c.client.Addr(), Tried: tried})
	if err != nil {
		x.mu.Unlock()
		return
	}
	s.stats.hedged.Add(1)
	if r.Target.Kind == balancer.KindPeer {
		x.open++
		second := (&attempt{c: c, r: r, race: x}).request() // it reads c.way.Deadline, which the first attempt may move when it ends
		x.mu.Unlock()
		if !second.SendOnIdle() {
			second.SendOnNew()
		}
		return
	}
	x.won = true
	x.finish()
	c.way.Tried = append(c.way.Tried, t.r.Target.ID)
	x.mu.Unlock()
	c.giveOrPlace(r)
}

// Ended implements forward.Client.
func (t *attempt) Ended(to forward.Stream, err error) {
	x := t.race
	x.mu.Lock()
	x.open--
	lost, last := x.won, x.open == 0
	if err == nil || last {
		x.finish()
	}
	x.won = lost || t.settle(to, err)
	taken := x.won
	x.mu.Unlock()
	switch {
	case lost: // another target has the connection; what the peer says still tells how it is
		if err == nil {
			to.Close()
		}
		blame := err != nil && isFault(err)
		t.r.Done(balancer.DoneInfo{Now: time.Now(), Refused: !blame, Failed: blame})
	case !taken && last:
		if _, placed := t.c.placeNow(); !placed {
			t.c.s.later(t.c)
		}
	}
}

// settle follows a peer's answer; false means that the peer did not take the connection.
func (t *attempt) settle(to forward.Stream, err error) bool {
	c, s, r := t.c, t.c.s, t.r
	if err != nil {
		s.log.Debug("forward failed", "peer", r.Target.ID, "app", c.app, "err", err)
		c.way.Deadline = later(c.way.Deadline, t.q.Deadline())
		c.wants(err)
		c.again(r, isFault(err))
		return false
	}
	s.stats.forwardedOut.Add(1)
	r.Taken()
	err = to.Carry(relay.Endpoint{FD: c.fd, KeepAlive: keepAlive, Tag: relay.Tag{App: c.app, Outbound: true},
		OnServerEOF: func() { r.Ended(time.Now()) }, OnClose: func(relay.Cause) { c.finished(r, false) }})
	if err != nil {
		reset(c.fd)
		c.finished(r, false)
	}
	return true
}

// isFault reports a fault that is the peer's.
func isFault(err error) bool { return !errors.Is(err, forward.ErrRefused) && !ours(err) }

// ours reports a fault of this node, for which the peer is not to blame.
func ours(err error) bool {
	return errors.Is(err, forward.ErrCongested) || nonblock.IsLocalShortage(err)
}
