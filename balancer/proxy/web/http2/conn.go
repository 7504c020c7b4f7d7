package http2

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/net/http2/hpack"

	"meshnode/balancer/proxy/relay"
	"meshnode/balancer/proxy/web/http1"
)

// Transport is the sending side of a connection's socket; see relay.Socket.
type Transport interface {
	Write(b []byte) error
	Full() bool
	Unsent() int
	// Again asks for a call of Dispatch at the end of the loop's turn.
	Again()
}

// Stats are counters of all loops.
type Stats struct {
	Floods    atomic.Int64 // Floods are connections closed for too many unproductive frames.
	Errors    atomic.Int64 // Errors are connections closed for a protocol error or a timeout.
	Refused   atomic.Int64 // Refused are streams beyond a limit.
	Throttled atomic.Int64 // Throttled counts how often a memory limit kept a window small or a stream waiting.
}

// Shared is what the connections of one event loop share.
type Shared struct {
	Now   func() time.Duration
	Stats *Stats

	buffers bufferPools
	head    decodedHead
	block   bytes.Buffer // the header block that is being encoded
	fields  []hpack.HeaderField
	parsed  fieldCache
	scratch []byte
	grown   int // bytes by which receive windows have grown
	held    int // bytes that wait for send windows
}

type connState uint8

const (
	connOpen     connState = iota
	connWarned             // the first GOAWAY and its PING were sent; new streams are still served
	connDraining           // no new streams
	connClosed
)

// Conn is one HTTP/2 connection.
type Conn struct {
	loop   *Shared
	wire   Transport
	accept func(*Stream) relay.Handler // nil in the client's role
	state  connState
	err    error

	streams map[uint32]*Stream
	lastID  uint32    // the highest stream ID so far
	served  uint32    // the highest stream ID that was let in
	ready   []*Stream // have news for their handlers
	blocked []*Stream // wait for a window or for the socket, in turns

	in     receiver
	out    sender
	budget budget
	worker workerState // in the client's role
}

// sender is the sending direction of a connection.
type sender struct {
	buf           *bytes.Buffer
	encoder       encoder
	window        int64
	initialWindow int64 // of streams
	limits        PeerLimits
	scheduled     bool // a call of Dispatch will flush buf
}

const (
	tableSize = 4096
	maxWrite  = relay.LargeSize + 2<<10 // with its TLS records this fits into the relay's buffer
	flushSize = 48 << 10                // larger batches gain nothing by waiting
)

func newConn(loop *Shared, wire Transport) *Conn {
	c := &Conn{loop: loop, wire: wire, streams: make(map[uint32]*Stream)}
	c.in.decoder = hpack.NewDecoder(tableSize, c.addField)
	c.out = sender{encoder: newEncoder(&loop.block), window: defaultWindow, initialWindow: defaultWindow}
	now := loop.Now()
	c.in.since, c.budget = now, budget{ticked: now, used: now, moved: now}
	return c
}

// NewServer starts the server's side of a connection. accept returns the handler of a new stream, or nil to refuse it.
func NewServer(loop *Shared, wire Transport, accept func(*Stream) relay.Handler) *Conn {
	c := newConn(loop, wire)
	c.accept, c.in.preface = accept, Preface
	c.greet(appendSetting(appendSetting(nil, settingMaxStreams, MaxStreams), settingConnectProtocol, 1))
	return c
}

// NewClient starts the client's side. The connections to one server share known, which applies until the server has named
// its limits on this one.
func NewClient(loop *Shared, wire Transport, known *PeerLimits) *Conn {
	c := newConn(loop, wire)
	c.worker.known, c.out.limits = known, PeerLimits{streams: cmp.Or(known.streams, MaxStreams), headerList: known.headerList}
	loop.buffer(&c.out.buf).WriteString(Preface)
	c.greet(appendSetting(nil, settingEnablePush, 0))
	return c
}

func (c *Conn) greet(settings []byte) {
	c.send(frame{kind: frameSettings, payload: appendSetting(settings, settingMaxHeaderList, uint32(c.maxHead()))})
	c.sendNumber(frameWindowUpdate, 0, connWindow-defaultWindow)
}

func (c *Conn) isServer() bool { return c.accept != nil }

// maxHead limits the header lists that the peer sends. A worker's error details may be large.
func (c *Conn) maxHead() int {
	if c.isServer() {
		return http1.MaxHead
	}
	return http1.MaxInternal
}

// Open starts a stream in the client's role. The caller writes its request before it opens the next stream.
func (c *Conn) Open(h relay.Handler) *Stream {
	c.lastID = (c.lastID + 1) | 1
	s := c.newStream(c.lastID)
	s.handler, s.state = h, streamAttached
	return s
}

// Dispatch tells the handlers what has happened, and sends the frames that have gathered. more asks for another call.
func (c *Conn) Dispatch() (more bool) {
	c.out.scheduled = true
	n := len(c.ready)
	for i := range n {
		c.ready[i].dispatch()
	}
	c.ready = slices.Delete(c.ready, 0, n)
	kept, n := 0, 0
	for waiting := len(c.blocked); n < waiting && !c.wire.Full(); n++ {
		if s := c.blocked[n]; c.out.window <= 0 && s.out.held != nil { // it keeps its place, ahead of those that have had their turn
			c.blocked[kept], kept = s, kept+1
		} else {
			s.resume()
		}
	}
	c.blocked = slices.Delete(c.blocked, kept, n)
	c.flush()
	c.out.scheduled = false
	return slices.ContainsFunc(c.ready, func(s *Stream) bool { return !s.conn.budget.defers(s) })
}

func (c *Conn) schedule() {
	if !c.out.scheduled {
		c.out.scheduled = true
		c.wire.Again()
	}
}

func (c *Conn) send(f frame) {
	if c.state == connClosed {
		return
	}
	if c.out.buf != nil && c.out.buf.Len()+len(f.payload) > maxWrite {
		c.flush()
	}
	header, buf := f.header(), c.loop.largeBuffer(&c.out.buf)
	buf.Write(header[:])
	buf.Write(f.payload)
	c.schedule()
}

func (c *Conn) sendNumber(kind byte, stream, n uint32) {
	var payload [4]byte
	binary.BigEndian.PutUint32(payload[:], n)
	c.send(frame{kind: kind, stream: stream, payload: payload[:]})
}

func (c *Conn) sendGoAway(last, code uint32, why string) {
	payload := binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(nil, last), code)
	c.send(frame{kind: frameGoAway, payload: append(payload, why...)})
}

func (c *Conn) flush() {
	if c.out.buf == nil {
		return
	}
	// A worker may have answered before it closed the connection. The next read finds the answer, and then the error.
	if err := c.wire.Write(c.out.buf.Bytes()); err != nil && c.state != connClosed {
		if c.state = connDraining; c.isServer() {
			c.state, c.err = connClosed, err
		}
	}
	c.loop.release(&c.out.buf)
}

const shutdownPing = "shutdown"

// Shutdown ends the connection gracefully: open streams go on, and Done reports when the last one has ended.
func (c *Conn) Shutdown() {
	switch {
	case c.state != connOpen:
	case c.isServer():
		c.state, c.budget.warned = connWarned, c.loop.Now()
		c.sendGoAway(maxInt31, codeNoError, "")
		c.send(frame{kind: framePing, payload: []byte(shutdownPing)})
	default:
		c.state = connDraining
		c.schedule()
	}
}

func (c *Conn) finishShutdown() {
	c.state = connDraining
	c.sendGoAway(c.served, codeNoError, "")
}

// Done reports whether a graceful shutdown is complete. A client must have received everything by then: its next
// WINDOW_UPDATE to a closed socket would make the kernel discard the rest.
func (c *Conn) Done() bool {
	return c.state == connDraining && len(c.streams) == 0 && (!c.isServer() || !c.wire.Full() && c.wire.Unsent() == 0)
}

// Err is why the connection has failed, or nil. After a failure the caller calls Close.
func (c *Conn) Err() error { return c.err }

// fail ends the connection with a GOAWAY that names the reason.
func (c *Conn) fail(code uint32, why string) {
	if c.state == connClosed {
		return
	}
	if code == codeEnhanceYourCalm {
		c.loop.Stats.Floods.Add(1)
	} else {
		c.loop.Stats.Errors.Add(1)
	}
	c.sendGoAway(c.served, code, why)
	c.flush()
	c.state, c.err = connClosed, errors.New(why)
}

// Close ends all streams. It does not close the socket, and no handler may call it.
func (c *Conn) Close() {
	c.state, c.err = connClosed, cmp.Or(c.err, net.ErrClosed)
	c.loop.release(&c.out.buf)
	for _, s := range c.streams {
		s.terminate()
	}
	for more := true; more; {
		more = c.Dispatch()
	}
}
