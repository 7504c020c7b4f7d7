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

	"meshnode/balancer/relay"
	"meshnode/balancer/web/http1"
)

// Transport is the sending side of a socket. Full reports that writes are backing up; Unsent counts unacknowledged bytes in the kernel.
type Transport interface {
	Write(b []byte) error
	Full() bool
	Unsent() int
	// ScheduleReady requests a call of Dispatch at the end of the loop iteration.
	ScheduleReady()
}

// Stats holds counters summed over all event loops.
type Stats struct {
	Floods    atomic.Int64 // connections closed for too many unproductive frames
	Errors    atomic.Int64 // connections closed for a protocol error or a timeout
	Refused   atomic.Int64 // streams refused because of a limit
	Throttled atomic.Int64 // times a memory limit kept a window small or a stream waiting
}

// LoopState holds the buffers and memory accounting shared by the connections of one event loop.
type LoopState struct {
	Now   func() time.Duration
	Stats *Stats

	buffers      bufferPools
	decoded      decodedHeaders
	block        bytes.Buffer // the header block that is being encoded
	fields       []hpack.HeaderField
	cache        fieldCache
	scratch      []byte
	windowGrowth int // bytes by which receive windows have grown
	pendingBytes int // waiting for send windows
}

type connState uint8

const (
	connOpen      connState = iota
	connGoingAway           // the first GOAWAY and its PING were sent; new streams are still served
	connDraining            // no new streams
	connClosed
)

// Conn is one HTTP/2 connection.
type Conn struct {
	loop   *LoopState
	wire   Transport
	accept func(*Stream) relay.Handler // nil in the client's role
	state  connState
	err    error

	streams      map[uint32]*Stream
	lastID       uint32    // the highest stream ID so far
	lastAccepted uint32    // the highest stream ID that was not refused
	ready        []*Stream // have events for their handlers
	blocked      []*Stream // wait for a window or the socket; served round-robin

	in     receiver
	out    sender
	budget budget      // flood, memory and timeout accounting
	worker workerState // in the client's role
}

type sender struct {
	buf           *bytes.Buffer
	encoder       encoder
	window        int64
	initialWindow int64 // of streams
	limits        PeerLimits
	scheduled     bool // a call of Dispatch will flush buf
}

const (
	hpackTableSize = 4096
	maxWrite       = relay.LargeSize + 2<<10 // with its TLS records this fits into the relay's buffer
	flushSize      = 48 << 10                // larger batches gain nothing by waiting
)

func newConn(loop *LoopState, wire Transport) *Conn {
	c := &Conn{loop: loop, wire: wire, streams: make(map[uint32]*Stream)}
	c.in.decoder = hpack.NewDecoder(hpackTableSize, c.addField)
	c.out = sender{encoder: newEncoder(&loop.block), window: defaultWindow, initialWindow: defaultWindow}
	now := loop.Now()
	c.in.since, c.budget = now, budget{lastTick: now, idleSince: now, lastProgress: now}
	return c
}

// NewServer starts the server's side of a connection. accept returns the handler of a new stream, or nil to refuse it.
func NewServer(loop *LoopState, wire Transport, accept func(*Stream) relay.Handler) *Conn {
	c := newConn(loop, wire)
	c.accept, c.in.preface = accept, Preface
	c.sendSettings(appendSetting(appendSetting(nil, settingMaxStreams, MaxStreams), settingConnectProtocol, 1))
	return c
}

// NewClient starts the client's side. known caches a server's limits across connections, and applies until its SETTINGS arrive.
func NewClient(loop *LoopState, wire Transport, known *PeerLimits) *Conn {
	c := newConn(loop, wire)
	c.worker.knownLimits, c.out.limits = known, PeerLimits{streams: cmp.Or(known.streams, MaxStreams), headerList: known.headerList}
	loop.ensureBuffer(&c.out.buf).WriteString(Preface)
	c.sendSettings(appendSetting(nil, settingEnablePush, 0))
	return c
}

func (c *Conn) sendSettings(settings []byte) {
	c.sendFrame(frame{kind: frameSettings, payload: appendSetting(settings, settingMaxHeaderList, uint32(c.maxHeaderSize()))})
	c.sendUint32Frame(frameWindowUpdate, 0, connWindow-defaultWindow)
}

func (c *Conn) isServer() bool { return c.accept != nil }

// maxHeaderSize limits the header lists that the peer sends. A worker's error details may be large.
func (c *Conn) maxHeaderSize() int {
	if c.isServer() {
		return http1.MaxHeaderBytes
	}
	return http1.MaxInternal
}

// Open starts a client stream with the next odd ID. The caller writes its request before it opens the next stream.
func (c *Conn) Open(h relay.Handler) *Stream {
	c.lastID = (c.lastID + 1) | 1
	s := c.newStream(c.lastID)
	s.handler, s.state = h, streamAttached
	return s
}

// Dispatch delivers pending events to the stream handlers and flushes the buffered frames. If more is true, call it again.
func (c *Conn) Dispatch() (more bool) {
	c.out.scheduled = true
	n := len(c.ready)
	for i := range n {
		c.ready[i].callHandler()
	}
	c.ready = slices.Delete(c.ready, 0, n)
	kept, n := 0, 0
	for waiting := len(c.blocked); n < waiting && !c.wire.Full(); n++ {
		if s := c.blocked[n]; c.out.window <= 0 && s.out.pending != nil { // stays ahead of the streams already served
			c.blocked[kept], kept = s, kept+1
		} else {
			s.resumeSending()
		}
	}
	c.blocked = slices.Delete(c.blocked, kept, n)
	c.flushFrames()
	c.out.scheduled = false
	return slices.ContainsFunc(c.ready, func(s *Stream) bool { return !s.conn.budget.shouldDefer(s) })
}

func (c *Conn) scheduleDispatch() {
	if !c.out.scheduled {
		c.out.scheduled = true
		c.wire.ScheduleReady()
	}
}

func (c *Conn) sendFrame(f frame) {
	if c.state == connClosed {
		return
	}
	if c.out.buf != nil && c.out.buf.Len()+len(f.payload) > maxWrite {
		c.flushFrames()
	}
	header, buf := f.encodeHeader(), c.loop.ensureLargeBuffer(&c.out.buf)
	buf.Write(header[:])
	buf.Write(f.payload)
	c.scheduleDispatch()
}

func (c *Conn) sendUint32Frame(kind byte, stream, n uint32) {
	var payload [4]byte
	binary.BigEndian.PutUint32(payload[:], n)
	c.sendFrame(frame{kind: kind, stream: stream, payload: payload[:]})
}

func (c *Conn) sendGoAway(last, code uint32, reason string) {
	payload := binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(nil, last), code)
	c.sendFrame(frame{kind: frameGoAway, payload: append(payload, reason...)})
}

func (c *Conn) flushFrames() {
	if c.out.buf == nil {
		return
	}
	// A worker may have responded before closing the connection. The next read returns the response, and then the error.
	if err := c.wire.Write(c.out.buf.Bytes()); err != nil && c.state != connClosed {
		if c.state = connDraining; c.isServer() {
			c.state, c.err = connClosed, err
		}
	}
	c.loop.releaseBuffer(&c.out.buf)
}

const shutdownPing = "shutdown"

// Shutdown ends the connection gracefully: open streams go on, and Done reports when the last one has ended.
func (c *Conn) Shutdown() {
	switch {
	case c.state != connOpen:
	case c.isServer():
		c.state, c.budget.goAwaySent = connGoingAway, c.loop.Now()
		c.sendGoAway(maxInt31, codeNoError, "")
		c.sendFrame(frame{kind: framePing, payload: []byte(shutdownPing)})
	default:
		c.state = connDraining
		c.scheduleDispatch()
	}
}

func (c *Conn) finishShutdown() {
	c.state = connDraining
	c.sendGoAway(c.lastAccepted, codeNoError, "")
}

// Done reports whether a graceful shutdown is complete. A client must have received everything by then: its next
// WINDOW_UPDATE to a closed socket would make the kernel discard the rest.
func (c *Conn) Done() bool {
	return c.state == connDraining &&
		len(c.streams) == 0 &&
		(!c.isServer() || (!c.wire.Full() && c.wire.Unsent() == 0))
}

// Err returns the error that ended the connection, or nil. After an error the caller must call Close.
func (c *Conn) Err() error { return c.err }

func (c *Conn) failWithGoAway(code uint32, reason string) {
	if c.state == connClosed {
		return
	}
	if code == codeEnhanceYourCalm {
		c.loop.Stats.Floods.Add(1)
	} else {
		c.loop.Stats.Errors.Add(1)
	}
	c.sendGoAway(c.lastAccepted, code, reason)
	c.flushFrames()
	c.state, c.err = connClosed, errors.New(reason)
}

// Close ends all streams. It does not close the socket, and no handler may call it.
func (c *Conn) Close() {
	c.state, c.err = connClosed, cmp.Or(c.err, net.ErrClosed)
	c.loop.releaseBuffer(&c.out.buf)
	for _, s := range c.streams {
		s.abortLocally()
	}
	for more := true; more; {
		more = c.Dispatch()
	}
}
