package proxy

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
	"meshnode/balancer/proxy/nonblock"
	"meshnode/balancer/proxy/relay"
	"meshnode/balancer/proxy/sockdiag"
)

// Requests serves connections on which each request is placed for itself.
type Requests interface {
	// Wants reports whether the connections of a listener are such.
	Wants(app, key string) bool
	// Serve takes a client. It does not block.
	Serve(v HTTPClient)
	// Peer takes a stream by which another node passes requests on.
	Peer(stream net.Conn)
}

// HTTPClient is a client's connection that is for Requests.
type HTTPClient struct {
	App, Key string // App and Key are the listener that it came to.
	FD       int    // FD is its socket, which is the taker's.
	Client   netip.AddrPort
	Local    netip.AddrPort // Local is the address that the client has connected to, if that is known already.
	Here     bool           // Here: the relay's first loop calls.
	Over     func()         // Over is to be called once the socket is closed.
}

// WorkerConn is a connection that Requests have opened to a worker of this server.
type WorkerConn struct {
	App, Worker string
	Client      netip.AddrPort // Client is who asks first on it.
	Ours        netip.AddrPort // Ours is this server's end.
	Moved       func()         // Moved is called when somebody else is given the connection, because the worker accepts nothing.
}

// Watch looks after the connection, which the worker may never accept: then another one here has it, with all that was sent on it.
func (e WorkerConn) Watch(s *Server) {
	to, ok := s.Workers.get(e.Worker).(Near)
	if !ok {
		return
	}
	c := &conn{s: s, app: e.App, picker: s.o.Balancer.Picker(e.App), scope: localOnly, origin: origin{client: e.Client}}
	s.backlogs.dialed(to, dialedConn{c: c, r: balancer.PickResult{Target: balancer.Target{Kind: balancer.KindWorker, ID: e.Worker}},
		path: sockdiag.Path{Worker: to.Addr(), Ours: e.Ours}, moved: e.Moved})
}

// wanted reports whether the connections of the listener are for Requests.
func (l *listener) wanted() bool { return l.s.o.Requests != nil && l.s.o.Requests.Wants(l.app, l.key) }

// serveHTTP gives a connection that has passed the gate to Requests. It counts among the relays, as its bytes cross this node.
func (c *conn) serveHTTP(l *listener, here bool) {
	if !c.takeRoom() {
		c.s.stats.stopped.Add(1)
		c.refuse(errNoRoom)
		return
	}
	if !l.options.eager {
		nonblock.Set(c.fd, unix.IPPROTO_TCP, unix.TCP_NODELAY, 1) // the engine finds out by itself who is gone
	}
	c.s.o.Requests.Serve(HTTPClient{App: c.app, Key: c.key, FD: c.fd, Client: c.client, Local: c.local, Here: here, Over: c.end})
}

// acceptHTTP serves a connection of a listener that is for Requests. here tells that the relay's first loop calls.
func (l *listener) acceptHTTP(fd int, client netip.AddrPort, here bool) {
	now := time.Now()
	c := &conn{s: l.s, app: l.app, key: l.key, fd: fd, way: newWay(now),
		origin: origin{client: client}}
	if l.enter(c) {
		c.serveHTTP(l, here)
	}
}

// loopAccept is for a listener whose connections are accepted where they are served: no goroutine has to wake for them, and none of Go's pollers hears of them.
type loopAccept struct {
	loop    *relay.Loop    // nil = a goroutine accepts
	sock    *relay.Socket  // the loop's duplicate of the listening socket
	fd      int            // that
	held    bool           // a connection that was accepted last is being placed, and the others wait for it; the loop's
	last    sync.WaitGroup // of that one
	options socketOptions
	halt    chan struct{} // closed when accepting ends
}

// socketOptions is how the listening socket treats clients.
type socketOptions struct {
	eager       bool // it hands down that nothing is to wait for more to be sent
	keeps       bool // as keepBack has it; the loop's
	speaksFirst speaksFirst
}

// acceptsAtOnce is how many connections are accepted before others have their turn (count).
const acceptsAtOnce = 64

// toLoop has the relay accept. It is called before accept. A goroutine
// accepts where descriptors are too scarce for that.
func (l *listener) toLoop() {
	fd, err := unix.FcntlInt(uintptr(l.number()), unix.F_DUPFD_CLOEXEC, 0)
	if err != nil {
		return
	}
	if l.fd, err = unix.FcntlInt(uintptr(fd), unix.F_DUPFD_CLOEXEC, 0); err != nil {
		unix.Close(fd)
		return
	}
	// A file that does not block is put into Go's poller when it is made, and one that blocks never is.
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
	_ = unix.SetNonblock(fd, true) // as it was a moment ago
	l.file.Close()
	if l.options.eager = l.wanted(); l.options.eager {
		nonblock.Set(fd, unix.IPPROTO_TCP, unix.TCP_NODELAY, 1)
	}
	l.keepBack(fd, l.options.eager)
	l.file, l.raw, l.loop = file, raw, l.s.transport.engine.Loops()[0]
}

// keepBack has the kernel keep a client to itself until it has spoken, or for a second. Who comes for a page speaks in a moment: it is accepted and heard in one step then, a
// tenth of what its connection costs. Where a worker may have to speak first, no client is kept back: see speaksFirst. An inherited socket is as it was for its app then.
func (l *listener) keepBack(fd int, so bool) {
	seconds := 0
	if so {
		seconds = 1
	}
	nonblock.Set(fd, unix.IPPROTO_TCP, unix.TCP_DEFER_ACCEPT, seconds)
	l.options.keeps = so
}

// attend waits for the end of accepting, which the loop does meanwhile.
func (l *listener) attend() {
	begun := l.loop.Run(l.watch)
	<-l.halt
	if !begun {
		unix.Close(l.fd)
		return
	}
	off := make(chan struct{})
	if l.loop.Run(func() {
		if l.sock != nil {
			l.sock.Close(false)
		}
		close(off)
	}) {
		<-off
	}
	l.last.Wait()
}

// watch has the loop tell of clients. Where the kernel lacks memory for that, it is tried again until it works.
func (l *listener) watch() {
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
				l.watch()
			}
		})
	})
}

// Ready implements relay.Handler: there is somebody to be accepted.
func (l *listener) Ready() (more bool) {
	if l.held {
		return false
	}
	for range acceptsAtOnce {
		fd, client, err := nonblock.Accept(l.fd)
		if errors.Is(err, unix.EAGAIN) {
			return false
		}
		if err == nil && !l.s.shortages.last(fd) {
			wanted := l.wanted()
			if keeps := wanted || l.options.speaksFirst.speaks(); keeps != l.options.keeps {
				l.keepBack(l.fd, keeps)
			}
			if wanted {
				l.s.stats.accepted.Add(1)
				l.acceptHTTP(fd, client, true)
				continue
			}
			if l.placeNow(fd, client) {
				continue
			}
			return false
		}
		l.holdFor(fd, client, err)
		return false
	}
	return true
}

// hold stops accepting while a goroutine does what may block. It reports false if the server is closed, and that is not done.
func (l *listener) hold(do func()) bool {
	l.held = true
	l.last.Add(1)
	started := l.s.start(func() {
		defer l.last.Done()
		do()
		l.loop.Run(func() { l.held = false; l.sock.Again() })
	})
	if !started {
		l.last.Done()
	}
	return started
}

// holdFor holds the listener for a connection for which nothing was done yet, or for the error in its place.
func (l *listener) holdFor(fd int, client netip.AddrPort, err error) {
	if !l.hold(func() { l.took(fd, client, err) }) && err == nil {
		reset(fd)
	}
}

// placeNow gives a connection to a target without blocking; false means that the listener is held for it.
func (l *listener) placeNow(fd int, client netip.AddrPort) bool {
	if !l.dry.IsZero() || l.s.gates.of(l.app).set.Load().proxied(l.key) {
		l.holdFor(fd, client, nil)
		return false
	}
	l.s.stats.accepted.Add(1)
	c, ok := l.admit(fd, client)
	if !ok {
		return true
	}
	came := c.way.Came
	switch p, placed := c.placeNow(); {
	case placed && p.pause == nil:
		return true
	case placed:
		l.hold(func() { l.follow(came, p) })
	case !l.hold(func() { l.place(c) }):
		c.refuse(ErrClosed)
	}
	return false
}

// Gone implements relay.Handler.
func (l *listener) Gone(relay.Cause) {}

// habitual is how many clients of a listener have to speak before they are spoken to, so that the next ones are expected to, and doubtful how many more after one that did
// not (count). Who has not spoken yet when it is passed on may only be slower than we are, and does not count.
const (
	habitual = 64
	doubtful = 4096
)

// speaksFirst tells whether the clients of a listener speak first.
type speaksFirst struct {
	row   atomic.Int32 // how many have; below 0 after one for whom the kernel has waited in vain
	since atomic.Int64 // since when the kernel keeps others back, in nanoseconds of Unix time
}

// speaks reports whether the next client is expected to speak before it is spoken to.
func (h *speaksFirst) speaks() bool { return h.row.Load() >= habitual }

// note takes in whether a client that came then had spoken when it was passed on. The kernel has waited for it, if it does so for long enough.
func (h *speaksFirst) note(spoke bool, came time.Time) {
	switch {
	case spoke && !h.speaks():
		if h.row.Add(1) == habitual {
			h.since.Store(came.UnixNano())
		}
	case !spoke && h.speaks() && came.UnixNano()-h.since.Load() > int64(2*time.Second):
		h.row.Store(-doubtful)
	}
}

// spoke has the listener that a client came by learn whether it spoke first.
func (c *conn) spoke(first bool) {
	if l := c.s.Listeners.listener(c.app, c.key); l != nil {
		l.options.speaksFirst.note(first, c.way.Came)
	}
}
