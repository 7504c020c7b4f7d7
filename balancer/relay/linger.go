package relay

import (
	"errors"
	"slices"
	"time"

	"golang.org/x/sys/unix"
)

const (
	lingerTime     = time.Second
	recentResponse = 50 * time.Millisecond
	maxLingering   = 1024 // per loop; further clients are reset immediately
)

// lingeringClient is a client that is still sending after its server has responded and reset the connection, typically because the request
// was too large. Most clients give up at the first failed write and never read the response. The loop therefore discards the client's data
// and delays the reset by lingerTime. Such clients are listed in Loop.guests, the state of the loop's attached sockets.
type lingeringClient struct {
	loop     *Loop
	sock     *Socket
	deadline int64 // on the loop's clock
	onClose  func()
}

// shouldLinger reports whether to delay the reset of a client whose server is gone: the server has only just responded, or has responded
// and left client data unread. A client that has no response yet (respondedAt is 0) or rejects writes (deaf) is reset immediately.
func (l *Loop) shouldLinger(client *side, respondedAt int64, hasUnread bool) bool {
	if respondedAt == 0 ||
		client.failed ||
		client.deaf ||
		len(l.guests.lingering) >= maxLingering {
		return false
	}
	ago := time.Duration(l.now - respondedAt)
	return ago < recentResponse ||
		(ago < lingerTime && (hasUnread || client.readable))
}

// startLinger takes over a client socket that is registered with the loop. onClose is called once, when the socket is closed.
func (l *Loop) startLinger(client *side, peer string, onClose func()) {
	l.open.Add(1)
	c := &lingeringClient{loop: l, deadline: l.now + int64(lingerTime), onClose: func() { l.open.Add(-1); onClose() }}
	_ = unix.EpollCtl(l.epoll, unix.EPOLL_CTL_DEL, client.FD, nil) // known to be registered
	sock, err := l.Attach(Side{FD: client.FD}, peer, c)
	if err != nil { // Attach closed the socket; avoid calling onClose from within this call
		if !l.Run(c.onClose) {
			c.onClose()
		}
		return
	}
	c.sock = sock
	l.guests.lingering = append(l.guests.lingering, c)
}

// Ready implements Handler by discarding the client's data. It yields to other sockets after turnReads reads.
func (c *lingeringClient) Ready() (more bool) {
	for range turnReads {
		if _, err := c.sock.Read(c.loop.mem.plain); err != nil {
			if !errors.Is(err, unix.EAGAIN) {
				c.sock.Close(true)
			}
			return false
		}
	}
	return true
}

// Gone implements Handler. It is called when the socket has closed.
func (c *lingeringClient) Gone(Cause) {
	all := c.loop.guests.lingering
	if i := slices.Index(all, c); i >= 0 {
		c.loop.guests.lingering = slices.Delete(all, i, i+1)
	}
	c.onClose()
}

func (l *Loop) resetExpiredClients() {
	for len(l.guests.lingering) > 0 && l.guests.lingering[0].deadline <= l.now {
		l.guests.lingering[0].sock.Close(true)
	}
}
