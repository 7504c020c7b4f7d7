package web

import (
	"bytes"
	"errors"
	"io"
	"net/netip"
	"time"

	"golang.org/x/sys/unix"

	"meshnode/balancer/relay"
	"meshnode/balancer/shares"
	"meshnode/balancer/web/http1"
)

// Incoming is an accepted connection from a client, or from a peer that forwards requests.
type Incoming struct {
	Side        relay.Side // Side is the socket, with its TLS Layer if any.
	Client      netip.AddrPort
	Local       netip.AddrPort // Local is the address the client connected to, if a front proxy reported it.
	App         string         // App is set for connections to an app's own port; if empty, the route table decides.
	Peer        string         // Peer is the forwarding node; empty for a direct client.
	Secure      bool           // Secure is set for TLS connections.
	ServerName  string         // ServerName is the host from the TLS handshake (SNI).
	ClientCerts [][]byte       // ClientCerts is the chain that the client has shown, in DER.
	OnClose     func()         // OnClose is called once, when the connection is closed.
	OnFirstLoop bool           // OnFirstLoop is set if the caller runs on the relay's first event loop.

	ownSite *Site // set for the engine's own requests
	isHTTP2 bool  // the request has reached a predecessor by HTTP/2
}

const (
	defaultKeepAlive   = 75 * time.Second    // idle timeout; see SetKeepAlive
	headerTimeout      = 10 * time.Second    // measured from the first byte of a request
	inboundPeerTimeout = 2 * peerIdleTimeout // idle timeout; long enough that the peer closes first
	bodyTimeout        = 60 * time.Second    // without progress on a body
	lingerTimeout      = time.Second         // wait for further input after the final response
	discardIdleTimeout = 5 * time.Second     // between reads of such input; browsers upload fully before reading a refusal
	discardTimeout     = 30 * time.Second    // total for discarding such input
)

const maxReadsPerWakeup = 8

// client is a client's connection, or one stream of an HTTP/2 connection.
type client struct {
	conn         *Incoming     // shared by the streams of a connection
	shard        *shard        // state of the event loop that owns the connection
	sock         socket        // Full means that output is pending; Close(true) resets
	tcp          *relay.Socket // same as sock; nil for a stream
	session      *session      // nil unless HTTP/2
	index        int           // in shard.clients
	exch         *exchange     // current request, or nil
	served       int           // number of responses sent
	state        clientState
	discardStart time.Duration // first input after the final response; 0 if none
	waitStart    time.Duration // reference time for the current timeout
	certCheck    certCheck
	lastLogin    *cachedLogin  // nil until a password is accepted
	sites        []countedSite // sites whose connection limit counts this client
	share        *shares.Entry // in Engine.streamShares; nil unless it is a stream and streams are limited
	readBuffer
}

type clientState uint8

const (
	clientOpen        clientState = iota
	clientMultiplexed             // HTTP/2; its streams carry the requests
	clientIgnored                 // after an HTTP/2 violation: not read, kept open briefly to deliver the error
	clientClosing                 // final response written; further input is discarded
	clientClosed
)

// readBuffer holds input that was read but not yet consumed.
type readBuffer struct {
	pending   []byte
	scanPos   int  // where the search for the end of the headers resumes
	unscanned bool // pending has bytes not yet examined
}

// setPending copies b, which may point into the shard's shared read buffer.
func (rb *readBuffer) setPending(b []byte) {
	if len(b) == 0 {
		rb.pending = nil
		return
	}
	rb.pending = append([]byte(nil), b...)
}

func (in Incoming) close() {
	unix.Close(in.Side.FD)
	in.OnClose()
}

func (s *shard) addClient(in Incoming) {
	c := &client{conn: &in, shard: s, index: len(s.clients), waitStart: s.now()}
	attach := func() (*relay.Socket, error) { return s.loop.Attach(in.Side, in.Peer, c) }
	if in.Peer == "" {
		attach = func() (*relay.Socket, error) { return s.loop.AttachClient(in.Side, c) }
	}
	sock, err := attach()
	if err != nil {
		in.OnClose()
		return
	}
	c.sock, c.tcp = sock, sock
	s.clients = append(s.clients, c)
	s.engine.stats.open.Add(1)
}

// Gone implements relay.Handler. It cleans up after the socket has closed.
func (c *client) Gone(relay.Cause) {
	releaseSites(c.sites)
	c.unregister()
	if c.exch != nil {
		c.exch.abort()
	}
	if c.isStream() {
		return
	}
	if c.session != nil {
		c.shard.engine.stats.sessions.Add(-1)
		c.session.conn.Close()
	}
	c.conn.OnClose()
}

func (c *client) unregister() {
	c.state = clientClosed
	all := c.shard.clients
	last := all[len(all)-1]
	all[c.index], last.index = last, c.index
	all[len(all)-1] = nil
	c.shard.clients = all[:len(all)-1]
	if c.isStream() {
		c.shard.engine.stats.streams.Add(-1)
		c.releaseStreamShare()
	} else {
		c.shard.engine.stats.open.Add(-1)
	}
}

// wake resumes processing after an event that did not come from the client's socket.
func (c *client) wake() {
	if c.state != clientClosed && c.Ready() {
		c.shard.loop.Run(c.wake)
	}
}

// Ready implements relay.Handler. It serves the socket, and returns true if it yields to other connections with work left.
func (c *client) Ready() bool {
	for range maxReadsPerWakeup {
		var more bool
		switch {
		case c.state == clientClosing:
			more = c.discardInput()
		case c.state == clientMultiplexed:
			return c.session.handleReady()
		case c.state == clientIgnored:
		case c.exch == nil &&
			!c.isStream() &&
			c.sock.Full() &&
			!c.sock.Failed(): // the responses to a pipeline must not pile up
		case c.exch == nil:
			more = c.readRequest()
		default:
			more = c.exch.handleClientReady()
		}
		if !more || c.state == clientClosed {
			return false
		}
	}
	return true
}

// readRequest reads the next request's headers and starts serving it. It reports whether there may be more work.
func (c *client) readRequest() (more bool) {
	b := c.pending
	if !c.unscanned {
		data, err := c.sock.Read(c.shard.readBuf)
		switch {
		case len(data) > 0 && len(c.pending) == 0:
			b, c.waitStart = data, c.shard.now()
		case len(data) > 0:
			c.pending = append(c.pending, data...)
			b = c.pending
		case errors.Is(err, unix.EAGAIN):
			return false
		default: // closed between requests or mid-header; no response is possible
			c.sock.Close(!errors.Is(err, io.EOF))
			return false
		}
	}
	c.unscanned = false
	if c.scanPos == 0 &&
		len(b) >= 2 &&
		b[0] == '\r' &&
		b[1] == '\n' { // some old clients send a CRLF after a body
		b = b[2:]
	}
	maxBytes, maxCount := c.headerLimits()
	n, scanPos, refusal := http1.FindHeaderEnd(b, c.scanPos, maxBytes)
	if refusal == nil && n == 0 {
		if len(b) > 0 && b[0] < 'A' && b[0] != '\r' {
			refusal = &http1.StatusError{Status: 400, Reason: "not a request of HTTP/1.1"} // e.g. TLS on a plaintext port
		} else {
			if len(c.pending) != len(b) {
				c.setPending(b)
			}
			c.scanPos = scanPos
			return true // a new socket is polled only after a read returns EAGAIN
		}
	}
	c.scanPos = 0
	if c.isHTTP2Preface(b[:n]) {
		c.startSession(b)
		return true
	}
	r := &c.shard.req
	if refusal == nil {
		refusal = r.ParseWithLimit(b[:n], maxCount)
		r.Close = r.Close || c.isStream()
	}
	if refusal != nil {
		c.countRefusal(nil, refusal)
		c.sendRefusal(refusal, looksLikeHEAD(b), nil, nil)
		return true
	}
	return c.serveRequest(r, b[n:])
}

// looksLikeHEAD reports whether an unparsable request uses HEAD, whose response must have no body (RFC 9110, 9.3.2).
func looksLikeHEAD(request []byte) bool { return bytes.HasPrefix(request, []byte("HEAD ")) }

// headerLimits returns the maximum size and number of headers. Peers get more: they enforce the client limits, then add headers.
func (c *client) headerLimits() (maxBytes, maxCount int) {
	if c.conn.Peer != "" {
		return http1.MaxInternal, http1.MaxInternal
	}
	return http1.MaxHeaderBytes, http1.MaxHeaders
}

// close closes the connection after pending output is sent. It lingers if the client may still be sending, because an immediate close would
// cause a reset that destroys the response (RFC 9112, 9.6). fullyRead means that all input was consumed.
func (c *client) close(fullyRead bool) {
	if c.isStream() ||
		(fullyRead &&
			!c.sock.Full() &&
			!c.sock.Readable() &&
			c.conn.Side.Layer == nil) {
		c.sock.Close(false)
		return
	}
	c.state, c.pending, c.waitStart = max(c.state, clientClosing), nil, c.shard.now()
	if c.tcp.CloseWrite() != nil {
		c.sock.Close(true)
	} else if c.conn.Peer != "" {
		c.tcp.KeepAlive(tcpKeepAlive) // peers may linger indefinitely; see isLingerOver
	}
}

func (c *client) discardInput() (more bool) {
	_, err := c.sock.Read(c.shard.readBuf)
	switch {
	case err == nil:
		if c.waitStart = c.shard.now(); c.discardStart == 0 {
			c.discardStart = c.waitStart
		}
		return true
	case errors.Is(err, unix.EAGAIN):
		return false
	}
	if !c.sock.Full() || c.sock.Failed() {
		c.sock.Close(false)
	}
	return false
}

// isLingerOver reports whether a closing client has had enough time to read the final response.
func (c *client) isLingerOver(now time.Duration) bool {
	elapsed, maxIdle, maxTotal := now-c.waitStart, lingerTimeout, discardTimeout
	if c.discardStart != 0 {
		maxIdle = discardIdleTimeout
	}
	if c.conn.Peer != "" && (!c.shard.engine.draining.Load() || c.shard.engine.closeIdle.Load()) {
		return false // the peer closes once its own client has the response, however long that takes
	} else if c.shard.engine.draining.Load() { // do not delay the exit of this process
		maxIdle, maxTotal = lingerTimeout, lingerTimeout
	}
	return (elapsed >= maxIdle && !c.sock.Full()) ||
		elapsed >= bodyTimeout ||
		(c.discardStart != 0 && now-c.discardStart >= maxTotal)
}

// hasDisconnected reports whether a client awaiting its response has closed the connection. Any data read is saved for later.
func (c *client) hasDisconnected() bool {
	if !c.sock.Readable() || len(c.pending) > 0 {
		return false
	}
	data, err := c.sock.Read(c.shard.readBuf)
	if len(data) > 0 {
		c.setPending(data)
		c.unscanned = true
		return false
	}
	return !errors.Is(err, unix.EAGAIN)
}

// unusedStreamTimeout is how long a draining node keeps a peer's unused stream open, in case a request is in flight.
const unusedStreamTimeout = 2 * time.Second

// closeIfIdle closes an idle connection that has served a request, and reports whether it did. Peers first get time to learn of the drain.
func (c *client) closeIfIdle() bool {
	if c.exch != nil ||
		c.state != clientOpen ||
		len(c.pending) > 0 ||
		c.served == 0 ||
		c.sock.Full() {
		return false
	}
	if c.conn.Peer != "" {
		if c.shard.peersNotifiedAt == 0 || c.shard.now() < c.shard.peersNotifiedAt {
			return false
		}
		c.close(false) // linger: a peer still forwarding the response would reset its client if this node exited
	} else {
		c.sock.Close(false)
	}
	return true
}

func (c *client) checkTimeouts(now time.Duration) {
	if !c.isStream() {
		c.tcp.Watch() // detect disconnects of clients that wait longer than a tick
	}
	if c.shard.engine.closeIdle.Load() && c.closeIfIdle() { // the response started before the drain did
		return
	}
	elapsed, idle := now-c.waitStart, time.Duration(c.shard.engine.keepAlive.Load())
	if c.conn.Peer != "" {
		idle = inboundPeerTimeout
	}
	switch x := c.exch; {
	case c.state == clientClosing:
		if c.isLingerOver(now) {
			c.sock.Close(c.sock.Full())
		}
	case c.state == clientMultiplexed:
		c.session.checkTimeouts(idle)
	case c.state == clientIgnored:
		if elapsed >= lingerTimeout {
			c.sock.Close(true)
		}
	case x != nil:
		x.checkTimeouts(now)
	case len(c.pending) > 0 && elapsed >= headerTimeout:
		refusal := &http1.StatusError{Status: 408, Reason: "the request did not come in time"}
		c.countRefusal(nil, refusal)
		c.sendRefusal(refusal, looksLikeHEAD(c.pending), nil, nil)
	case c.conn.Peer != "" &&
		elapsed >= idle &&
		(c.sock.Full() || c.tcp.Unsent() > 0): // the peer's client paused
		c.waitStart = now
	case len(c.pending) == 0 && elapsed >= idle:
		c.sock.Close(false)
	case c.conn.Peer != "" &&
		c.shard.engine.closeIdle.Load() &&
		len(c.pending) == 0 &&
		!c.sock.Full() &&
		elapsed >= unusedStreamTimeout:
		c.sock.Close(false)
	}
}
