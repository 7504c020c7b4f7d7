package web

import (
	"errors"
	"time"

	"golang.org/x/sys/unix"

	"meshnode/balancer/proxy/nonblock"
	"meshnode/balancer/proxy/relay"
	"meshnode/balancer/proxy/web/http2"
)

// socket carries HTTP/1.1 text to and from a client or a worker. It is a relay.Socket or an http2.Stream.
type socket interface {
	Read(buf []byte) ([]byte, error)
	Readable() bool
	Failed() bool
	Write(b []byte) error
	Full() bool
	Close(reset bool)
}

// session is a client's HTTP/2 connection. Each of its streams is a client with one request.
type session struct {
	conn  *http2.Conn
	owner *client // has the TCP socket, and all that is known for the whole connection
}

// maxUnsent limits the bytes that wait in the kernel. Without it a page waits behind megabytes of a download.
const maxUnsent = 256 << 10

// startsHTTP2 reports whether the head of a request is the first part of the HTTP/2 preface.
func (c *client) startsHTTP2(head []byte) bool {
	return c.served == 0 && c.session == nil && c.arrival.Peer == "" && string(head) == http2.Preface[:len("PRI * HTTP/2.0\r\n\r\n")]
}

// startSession switches a connection to HTTP/2. received is all that the client has sent.
func (c *client) startSession(received []byte) {
	c.state, c.session, c.held = clientMultiplexed, &session{owner: c}, nil
	c.s.e.stats.sessions.Add(1)
	c.tcp.Watch()
	c.tcp.KeepAlive(keepAlive) // WebSockets and gRPC streams may be silent for hours
	nonblock.Set(c.arrival.Side.FD, unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, maxUnsent)
	c.session.conn = http2.NewServer(&c.s.http2.shared, c.tcp, c.session.accept)
	c.session.conn.Receive(received)
}

func (c *client) isStream() bool { return c.tcp == nil }

// connection is the client that has the TCP socket.
func (c *client) connection() *client {
	if c.isStream() {
		return c.session.owner
	}
	return c
}

func (h *session) accept(stream *http2.Stream) relay.Handler {
	s := h.owner.s
	if limit := s.e.o.MaxStreams; limit > 0 && s.e.stats.streams.Load() >= int64(limit) {
		return nil
	}
	c := &client{arrival: h.owner.arrival, s: s, sock: stream, session: h, at: len(s.clients), since: s.now()}
	s.clients = append(s.clients, c)
	s.e.stats.streams.Add(1)
	return c
}

// serve takes one turn; more asks for another.
func (h *session) serve() (more bool) {
	c := h.owner
	if c.s.e.drains.Load() {
		h.conn.Shutdown()
	}
	more, ended := c.s.pump(c.tcp, h.conn)
	switch err := h.conn.Err(); {
	case ended:
		c.tcp.Close(false)
	case h.conn.Done():
		c.close(false) // the client may still send window updates while it reads its last answer
		return true
	case err != nil:
		c.s.e.log.Debug("an http/2 connection has failed", "addr", c.arrival.Client, "err", err)
		h.conn.Close()
		c.state, c.since = clientIgnored, c.s.now()
		_ = c.tcp.Shut() // the next ticks close the socket in any case
	default:
		return more
	}
	return false
}

func (h *session) tick(idle time.Duration) {
	if h.owner.s.e.drains.Load() {
		h.conn.Shutdown()
	}
	h.conn.Tick(idle)
}

// pump reads once from the socket of an HTTP/2 connection, and serves its streams.
func (s *shard) pump(sock *relay.Socket, conn *http2.Conn) (more, ended bool) {
	got, err := sock.Read(s.in[:relay.LargeSize]) // windows bound what the streams keep
	conn.Receive(got)
	more = conn.Dispatch()
	return more || sock.Readable(), err != nil && !errors.Is(err, unix.EAGAIN)
}

// largeBuffer returns a buffer of about size bytes. Large bodies need a quarter less CPU time with it.
func (s *shard) largeBuffer(size int) []byte {
	switch {
	case size <= readSize:
		return s.in
	case !s.loop.HasLargeBuffers():
		s.e.stats.http2.Throttled.Add(1)
		return s.in
	}
	return s.in[:min(size, relay.LargeSize)]
}

// uploadBuffer returns the buffer for the next part of a request's body.
func (c *client) uploadBuffer() []byte {
	if stream, ok := c.sock.(*http2.Stream); ok && stream.Unread() > readSize {
		return c.s.largeBuffer(relay.LargeSize)
	}
	return c.s.in
}

// answerBuffer returns the buffer for the next part of an answer. It is large only if the client's window takes all of it.
func (c *client) answerBuffer() []byte {
	if stream, ok := c.sock.(*http2.Stream); ok && c.x.state == stateStreaming && c.x.answer.compressor == nil {
		return c.s.largeBuffer(stream.SendWindow())
	}
	return c.s.in
}
