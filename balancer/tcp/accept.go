package tcp

import (
	"errors"
	"net"
	"net/netip"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"meshnode/balancer"
	"meshnode/balancer/relay"
	"meshnode/balancer/relay/nonblock"
	"meshnode/balancer/tcp/sockdiag"
)

// RequestHandler serves HTTP connections, which are balanced per request instead of per connection.
type RequestHandler interface {
	// Handles reports whether the handler serves the connections of the given listener.
	Handles(app, key string) bool
	// Serve takes over a client connection. It does not block.
	Serve(client HTTPClient)
	// ServePeer takes over a stream on which a peer forwards requests.
	ServePeer(stream net.Conn)
}

// HTTPClient is a client connection passed to the RequestHandler.
type HTTPClient struct {
	App, Key    string // identify the listener that accepted it
	FD          int    // the socket, owned by the handler
	Client      netip.AddrPort
	Local       netip.AddrPort // the address that the client connected to, if already known
	OnFirstLoop bool           // the caller runs on the relay's first event loop
	OnClose     func()         // must be called once the socket is closed
	OnMoved     func(fd int)   // must be called when the socket gets another descriptor, or it cannot be evicted
}

// WorkerConn is a connection from the RequestHandler to a local worker.
type WorkerConn struct {
	App, Worker string
	Client      netip.AddrPort // the sender of the first request
	Local       netip.AddrPort // the proxy's end
	OnMoved     func()         // called if the connection moves to another worker
}

// Watch monitors the connection. If the worker never accepts it, another local worker gets it, with all data sent so far.
func (wc WorkerConn) Watch(s *Server) {
	worker, ok := s.Workers.get(wc.Worker).(AddressedWorker)
	if !ok {
		return
	}
	c := &conn{s: s, app: wc.App, picker: s.o.Balancer.Picker(wc.App), scope: localOnly, origin: origin{client: wc.Client}}
	s.backlogs.dialed(worker, dialedConn{c: c, r: balancer.PickResult{Target: balancer.Target{Kind: balancer.KindWorker, ID: wc.Worker}},
		path: sockdiag.Path{Worker: worker.Addr(), Ours: wc.Local}, moved: wc.OnMoved})
}

func (l *listener) isHTTP() bool {
	return l.s.o.Requests != nil && l.s.o.Requests.Handles(l.app, l.key)
}

// serveHTTP passes an admitted connection to the RequestHandler. takeRoom counts it against the node's limit on relayed connections.
func (c *conn) serveHTTP(l *listener, onLoop bool) {
	if !c.takeRoom() {
		c.s.stats.stopped.Add(1)
		c.refuse(errNoRoom)
		return
	}
	if !l.options.noDelay {
		nonblock.SetOption(c.fd, unix.IPPROTO_TCP, unix.TCP_NODELAY, 1) // no keep-alive: the handler detects dead clients itself
	}
	c.s.o.Requests.Serve(HTTPClient{App: c.app, Key: c.key, FD: c.fd, Client: c.client, Local: c.local, OnFirstLoop: onLoop,
		OnClose: c.end, OnMoved: c.share.noteDescriptor})
}

// acceptHTTP checks a new connection against the app's limits (enter) and serves it. onLoop means that the caller runs on the relay's first
// event loop. conn.way holds the arrival time and the deadline for finding a worker.
func (l *listener) acceptHTTP(fd int, client netip.AddrPort, onLoop bool) {
	now := time.Now()
	c := &conn{s: l.s, app: l.app, key: l.key, fd: fd, way: newWay(now),
		origin: origin{client: client}}
	if l.enter(c) {
		c.serveHTTP(l, onLoop)
	}
}

// loopAccept is the state of a listener that accepts on the relay's event loop. This avoids goroutine wake-ups and Go's poller.
type loopAccept struct {
	loop         *relay.Loop    // nil = a goroutine accepts
	sock         *relay.Socket  // the loop's duplicate of the listening socket
	fd           int            // sock's descriptor
	paused       bool           // the last connection is still being placed (given to a worker or peer); loop only
	placing      sync.WaitGroup // the goroutine that places that connection
	waitingAside atomic.Int32   // see waitAside
	options      socketOptions
	halt         chan struct{} // closed when accepting ends
}

type socketOptions struct {
	noDelay     bool // accepted sockets inherit TCP_NODELAY
	deferAccept bool // TCP_DEFER_ACCEPT is set; loop only
	clientFirst clientFirstDetector
}

const maxAcceptsPerWakeup = 64

// moveToLoop duplicates the descriptor (l.number) for the event loop; call it before accept. On failure, a goroutine accepts instead.
func (l *listener) moveToLoop() {
	fd, err := unix.FcntlInt(uintptr(l.number()), unix.F_DUPFD_CLOEXEC, 0)
	if err != nil {
		return
	}
	if l.fd, err = unix.FcntlInt(uintptr(fd), unix.F_DUPFD_CLOEXEC, 0); err != nil {
		unix.Close(fd)
		return
	}
	// os.NewFile adds only non-blocking descriptors to Go's poller, so make this one blocking for the call.
	if err := unix.SetNonblock(fd, false); err != nil {
		unix.Close(fd)
		unix.Close(l.fd)
		return
	}
	file := os.NewFile(uintptr(fd), "listener")
	raw, err := file.SyscallConn()
	if err != nil {
		file.Close()
		unix.Close(l.fd)
		return
	}
	_ = unix.SetNonblock(fd, true) // restore
	l.file.Close()
	if l.options.noDelay = l.isHTTP(); l.options.noDelay {
		nonblock.SetOption(fd, unix.IPPROTO_TCP, unix.TCP_NODELAY, 1)
	}
	l.setDeferAccept(fd, l.options.noDelay)
	l.file, l.raw, l.loop = file, raw, l.s.transport.engine.Loops()[0]
}

// setDeferAccept makes the kernel withhold a connection until the client sends data, for up to a second. An HTTP client is then accepted
// and read in one step, which saves a tenth of the connection's cost. The option must be off if a worker may have to send first; see
// clientFirstDetector. An inherited socket still has its previous setting.
func (l *listener) setDeferAccept(fd int, enabled bool) {
	seconds := 0
	if enabled {
		seconds = 1
	}
	nonblock.SetOption(fd, unix.IPPROTO_TCP, unix.TCP_DEFER_ACCEPT, seconds)
	l.options.deferAccept = enabled
}

// acceptOnLoop lets the event loop accept connections, and blocks until the listener is halted.
func (l *listener) acceptOnLoop() {
	started := l.loop.Run(l.attachToLoop)
	<-l.halt
	if !started {
		unix.Close(l.fd)
		return
	}
	detached := make(chan struct{})
	if l.loop.Run(func() {
		if l.sock != nil {
			l.sock.Close(false)
		}
		close(detached)
	}) {
		<-detached
	}
	l.placing.Wait()
}

// attachToLoop registers the socket with the event loop. It keeps retrying while the kernel is out of memory.
func (l *listener) attachToLoop() {
	var err error
	if l.fd < 0 {
		l.fd, err = unix.FcntlInt(uintptr(l.number()), unix.F_DUPFD_CLOEXEC, 0)
	}
	if err == nil {
		l.sock, err = l.loop.Attach(relay.Side{FD: l.fd}, "", l)
	}
	if err == nil {
		return
	}
	l.fd, l.sock = -1, nil
	l.s.limitedLog.warn(l.s.log, "accept failed", "app", l.app, "addr", l.bound, "err", err)
	time.AfterFunc(acceptPause, func() {
		l.loop.Run(func() {
			select {
			case <-l.halt:
			default:
				l.attachToLoop()
			}
		})
	})
}

// Ready implements relay.Handler by accepting pending connections.
func (l *listener) Ready() (more bool) {
	if l.paused {
		return false
	}
	for range maxAcceptsPerWakeup {
		fd, client, err := nonblock.Accept(l.fd)
		if errors.Is(err, unix.EAGAIN) {
			return false
		}
		// A client that got one of the last free descriptors takes the slow path below, which makes room or refuses it.
		if err == nil && !l.s.shortages.last(fd) && !l.needsRouting(fd, client) {
			isHTTP := l.isHTTP()
			if deferAccept := isHTTP || l.options.clientFirst.isExpected(); deferAccept != l.options.deferAccept {
				l.setDeferAccept(l.fd, deferAccept)
			}
			if isHTTP {
				l.s.stats.accepted.Add(1)
				l.acceptHTTP(fd, client, true)
				continue
			}
			if l.tryPlace(fd, client) {
				continue
			}
			return false
		}
		l.handleOffLoop(fd, client, err)
		return false
	}
	return true
}

// pauseDuring pauses accepting while a goroutine runs f. If the server is closed, it returns false without running f.
func (l *listener) pauseDuring(f func()) bool {
	l.paused = true
	l.placing.Add(1)
	started := l.s.start(func() {
		defer l.placing.Done()
		f()
		l.loop.Run(func() { l.paused = false; l.sock.ScheduleReady() })
	})
	if !started {
		l.placing.Done()
	}
	return started
}

// handleOffLoop pauses accepting while a goroutine runs took, the blocking handler for a new connection or an accept error.
func (l *listener) handleOffLoop(fd int, client netip.AddrPort, err error) {
	if !l.pauseDuring(func() { l.took(fd, client, err) }) && err == nil {
		reset(fd)
	}
}

// tryPlace passes a connection to a worker or peer without blocking. It returns false if it had to pause accepting.
func (l *listener) tryPlace(fd int, client netip.AddrPort) bool {
	// Placing may block if the last client found no target (l.dry is set), or if the app's settings require reading a PROXY header.
	if !l.dry.IsZero() || l.s.gates.of(l.app).set.Load().proxied(l.key) {
		l.handleOffLoop(fd, client, nil)
		return false
	}
	l.s.stats.accepted.Add(1)
	c, ok := l.admit(fd, client)
	if !ok {
		return true
	}
	arrived := c.way.ArrivedAt
	switch p, placed := c.placeNow(); {
	case placed && p.pause == nil:
		return true
	case placed:
		// No worker is accepting: follow blocks while c is queued, so further clients stay in the kernel's backlog.
		l.pauseDuring(func() { l.follow(arrived, p) })
	case !l.pauseDuring(func() { l.place(c) }):
		c.refuse(ErrClosed)
	}
	return false
}

// Gone implements relay.Handler. Nothing needs cleanup when the socket closes.
func (l *listener) Gone(relay.Cause) {}

// Clients are expected to send first once clientFirstThreshold of them have. A silent client adds clientFirstPenalty to that number.
const (
	clientFirstThreshold = 64
	clientFirstPenalty   = 4096
)

// clientFirstDetector learns whether a listener's clients send data before the server does.
type clientFirstDetector struct {
	count atomic.Int32 // clients that sent first; negative after the kernel waited for one in vain
	since atomic.Int64 // when count reached the threshold, in Unix nanoseconds
}

func (d *clientFirstDetector) isExpected() bool { return d.count.Load() >= clientFirstThreshold }

// recordClient records whether a client had sent data by the time it was passed on. A silent client may just be slow, so it counts only
// once TCP_DEFER_ACCEPT has been on long enough for the kernel to have waited for it.
func (d *clientFirstDetector) recordClient(sentFirst bool, arrived time.Time) {
	switch {
	case sentFirst && !d.isExpected():
		if d.count.Add(1) == clientFirstThreshold {
			d.since.Store(arrived.UnixNano())
		}
	case !sentFirst && d.isExpected() && arrived.UnixNano()-d.since.Load() > int64(2*time.Second):
		d.count.Store(-clientFirstPenalty)
	}
}

func (c *conn) recordSentFirst(first bool) {
	if l := c.s.Listeners.findListener(c.app, c.key); l != nil {
		l.options.clientFirst.recordClient(first, c.way.ArrivedAt)
	}
}
