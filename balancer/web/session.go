package web

import (
	"errors"
	"time"

	"golang.org/x/sys/unix"

	"meshnode/balancer/relay"
	"meshnode/balancer/relay/nonblock"
	"meshnode/balancer/shares"
	"meshnode/balancer/web/http2"
)

// socket carries HTTP/1.1 text to and from a client or a worker. It is a relay.Socket or an http2.Stream.
type socket interface {
	Read(buf []byte) ([]byte, error)
	Readable() bool
	Failed() bool
	Write(b []byte) error
	// Full reports that output is pending, so the caller should stop writing.
	Full() bool
	Close(reset bool)
}

// session is a client's HTTP/2 connection. Each of its streams is a client with one request.
type session struct {
	conn  *http2.Conn
	owner *client // holds the TCP socket and per-connection state
}

// maxUnsent limits the bytes queued in the kernel, so that a page does not wait behind megabytes of a download on another stream.
const maxUnsent = 256 << 10

func (c *client) isHTTP2Preface(header []byte) bool {
	return c.served == 0 &&
		c.session == nil &&
		c.conn.Peer == "" &&
		string(header) == http2.Preface[:len("PRI * HTTP/2.0\r\n\r\n")]
}

func (c *client) startSession(received []byte) {
	c.state, c.session, c.pending = clientMultiplexed, &session{owner: c}, nil
	c.shard.engine.stats.sessions.Add(1)
	c.tcp.Watch()
	c.tcp.KeepAlive(tcpKeepAlive) // WebSockets and gRPC streams may be silent for hours
	nonblock.SetOption(c.conn.Side.FD, unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, maxUnsent)
	c.session.conn = http2.NewServer(&c.shard.http2.shared, c.tcp, c.session.acceptStream)
	c.session.conn.Receive(received)
}

func (c *client) isStream() bool { return c.tcp == nil }

// speaksHTTP2 is also true for a stream that a predecessor has passed on.
func (c *client) speaksHTTP2() bool { return c.isStream() || c.conn.isHTTP2 }

func (c *client) connOwner() *client {
	if c.isStream() {
		return c.session.owner
	}
	return c
}

func (sess *session) acceptStream(stream *http2.Stream) relay.Handler {
	s := sess.owner.shard
	c := &client{conn: sess.owner.conn, shard: s, sock: stream, session: sess, index: len(s.clients), waitStart: s.now()}
	if !c.takeStreamShare() {
		return nil
	}
	s.clients = append(s.clients, c)
	s.engine.stats.streams.Add(1)
	return c
}

// takeStreamShare applies the limit on the streams of all clients.
func (c *client) takeStreamShare() bool {
	e := c.shard.engine
	if e.opts.MaxStreams == 0 {
		return true
	}
	c.share = new(shares.Entry)
	return e.streamShares.Admit(c.share, c.conn.Client.Addr(), e.opts.MaxStreams, c.evictStream)
}

func (c *client) releaseStreamShare() {
	if c.share != nil {
		c.shard.engine.streamShares.Remove(c.share)
	}
}

// evictStream may be called on any event loop.
func (c *client) evictStream() {
	c.shard.loop.Run(func() {
		if c.state != clientClosed {
			c.sock.Close(true)
		}
	})
}

// handleReady processes one read from the connection and reports whether there may be more work.
func (sess *session) handleReady() (more bool) {
	c := sess.owner
	if c.shard.engine.draining.Load() {
		sess.conn.Shutdown()
	}
	more, ended := c.shard.readFrames(c.tcp, sess.conn)
	switch err := sess.conn.Err(); {
	case ended:
		c.tcp.Close(false)
	case sess.conn.Done():
		c.close(false) // linger: the client may send window updates while reading the last response
		return true
	case err != nil:
		c.shard.engine.log.Debug("an http/2 connection has failed", "addr", c.conn.Client, "err", err)
		sess.conn.Close()
		c.state, c.waitStart = clientIgnored, c.shard.now()
		_ = c.tcp.CloseWrite() // checkTimeouts closes the socket regardless
	default:
		return more
	}
	return false
}

func (sess *session) checkTimeouts(idle time.Duration) {
	if sess.owner.shard.engine.draining.Load() {
		sess.conn.Shutdown()
	}
	sess.conn.Tick(idle)
}

// readFrames reads once from the socket of an HTTP/2 connection, and serves its streams.
func (s *shard) readFrames(sock *relay.Socket, conn *http2.Conn) (more, ended bool) {
	data, err := sock.Read(s.readBuf[:relay.LargeSize]) // flow control bounds how much the streams buffer
	conn.Receive(data)
	more = conn.Dispatch()
	return more || sock.Readable(), err != nil && !errors.Is(err, unix.EAGAIN)
}

// largeBuffer returns a read buffer of up to size bytes, memory permitting. Large reads cut the CPU time of big bodies by a quarter.
func (s *shard) largeBuffer(size int) []byte {
	switch {
	case size <= readBufSize:
		return s.readBuf
	case !s.loop.HasLargeBuffers():
		s.engine.stats.http2.Throttled.Add(1)
		return s.readBuf
	}
	return s.readBuf[:min(size, relay.LargeSize)]
}

func (c *client) uploadBuffer() []byte {
	if stream, ok := c.sock.(*http2.Stream); ok && stream.Unread() > readBufSize {
		return c.shard.largeBuffer(relay.LargeSize)
	}
	return c.shard.readBuf
}

// responseBuffer returns the buffer for reading a response. It is large only if the client's flow control window can take all of it.
func (c *client) responseBuffer() []byte {
	if stream, ok := c.sock.(*http2.Stream); ok && c.exch.state == stateStreaming && c.exch.resp.compressor == nil {
		return c.shard.largeBuffer(stream.SendWindow())
	}
	if x := c.exch; !c.isStream() &&
		x.state == stateStreaming &&
		x.resp.compressor == nil &&
		x.isFromNode() {
		return c.shard.largeBuffer(relay.LargeSize)
	}
	return c.shard.readBuf
}
