package tcp

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"os"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"meshnode/balancer"
	"meshnode/balancer/relay/nonblock"
	"meshnode/balancer/reuseport"
)

// Keep keeps listening sockets open while no node runs: what comes in waits in their backlog.
type Keep = reuseport.SocketStore

// drainBacklog is how many connections are taken from the backlog of a listener that stops (count): all that the kernel keeps by
// default. Without a bound a busy listener would never end.
const drainBacklog = 4096

// listener accepts the connections of one address of one app.
type listener struct {
	s      *Server
	app    string
	key    string
	file   *os.File // the listening socket; Go's own listeners do not let others wait on their descriptor
	raw    syscall.RawConn
	bound  netip.AddrPort
	ending atomic.Bool
	left   atomic.Bool   // a successor serves the backlog
	done   chan struct{} // closed when accept has ended
	passed atomic.Bool   // it goes on in the next process, and LetGo waits for the client that it has accepted
	home   atomic.Bool   // its clients are for the app's workers here, as long as there are any
	group  *group        // of the sockets on its address; nil for one that accepts in a worker's place
	dry    time.Time     // since when connections were refused for want of a target, zero after one that was not; accept's
	loopAccept
}

func openListener(s *Server, id listenerID, network, addr string, beside bool) (*listener, error) {
	lc := net.ListenConfig{KeepAlive: -1}
	if beside {
		lc.Control = func(_, _ string, raw syscall.RawConn) error { return share(raw) }
	}
	// Go listens with MPTCP where the kernel has it; such sockets are of no use to workers and cannot be steered.
	lc.SetMultipathTCP(false)
	ln, err := lc.Listen(context.Background(), network, addr)
	if err != nil {
		return nil, err
	}
	defer ln.Close() // the socket lives on in its duplicate
	file, err := duplicate(ln.(*net.TCPListener))
	if err != nil {
		return nil, err
	}
	return newOwn(s, id, file, ln.Addr().(*net.TCPAddr).AddrPort())
}

// newOwn is a listener with the node's own socket.
func newOwn(s *Server, id listenerID, file *os.File, bound netip.AddrPort) (*listener, error) {
	l, err := newListener(s, id, file, bound)
	if err == nil {
		l.group = newGroup(l)
	}
	return l, err
}

func newListener(s *Server, id listenerID, file *os.File, bound netip.AddrPort) (*listener, error) {
	raw, err := file.SyscallConn()
	if err != nil {
		file.Close()
		return nil, err
	}
	return &listener{s: s, app: id.app, key: id.key, file: file, raw: raw, bound: bound, done: make(chan struct{}), loopAccept: loopAccept{halt: make(chan struct{})}}, nil
}

// inheritListener goes on with a listening socket of a former run, whose descriptor it consumes.
func inheritListener(s *Server, id listenerID, fd int) (*listener, error) {
	sa, err := unix.Getsockname(fd)
	if err == nil {
		err = unix.SetNonblock(fd, true)
	}
	if err != nil {
		unix.Close(fd)
		return nil, err
	}
	return newOwn(s, id, os.NewFile(uintptr(fd), "listener"), addrPort(sa))
}

// share lets others of the same user bind the port of a socket.
func share(raw syscall.RawConn) error {
	var err error
	cerr := raw.Control(func(fd uintptr) { err = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_REUSEPORT, 1) })
	return errors.Join(cerr, err)
}

// number is the listener's descriptor.
func (l *listener) number() (out int) {
	_ = l.raw.Control(func(fd uintptr) { out = int(fd) })
	return out
}

// duplicate returns the listening socket as a file that the poller can wait on.
func duplicate(ln *net.TCPListener) (*os.File, error) {
	raw, err := ln.SyscallConn()
	if err != nil {
		return nil, err
	}
	var file *os.File
	var derr error
	if err := raw.Control(func(fd uintptr) { file, derr = dupFile(int(fd)) }); err != nil {
		return nil, err
	}
	return file, derr
}

// dupFile returns another descriptor of a socket, as a file that the poller can wait on.
func dupFile(fd int) (*os.File, error) {
	dup, err := unix.FcntlInt(uintptr(fd), unix.F_DUPFD_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	if err := unix.SetNonblock(dup, true); err != nil {
		unix.Close(dup)
		return nil, err
	}
	return os.NewFile(uintptr(dup), "listener"), nil
}

// accept serves until stop. Connections are taken as bare descriptors, without Go's poller: most are passed on to a worker at once.
func (l *listener) accept() {
	defer close(l.done)
	defer l.closeAll()
	if l.loop != nil {
		l.acceptOnLoop()
	}
	for left := drainBacklog; left > 0; {
		if l.left.Load() {
			return
		}
		fd, client, err := l.accept4()
		if l.ending.Load() {
			left--
		}
		if !l.took(fd, client, err) {
			return
		}
	}
}

// took serves a connection that was accepted, or follows the error in its place; false means that accepting is over.
func (l *listener) took(fd int, client netip.AddrPort, err error) bool {
	switch {
	case err == nil && l.s.shortages.last(fd) && !l.s.evictForDescriptor(client.Addr()):
		reset(fd)
		l.scarce()
	case err == nil:
		l.s.stats.accepted.Add(1)
		l.serve(fd, client)
	case transient(err):
	case l.ending.Load() || errors.Is(err, os.ErrClosed):
		return false
	case outOfDescriptors(err) && l.turnAway():
		l.scarce()
	default:
		// The backlog holds the clients; those that are being served go on.
		l.s.limitedLog.warn(l.s.log, "accept failed", "app", l.app, "addr", l.bound, "err", err)
		l.pause()
	}
	return true
}

// scarce notes a client that was refused because descriptors are.
func (l *listener) scarce() {
	l.s.shortages.note(Descriptors)
	l.s.limitedLog.warn(l.s.log, "connection refused", "app", l.app, "reason", errDescriptors)
}

func (l *listener) closeAll() {
	l.file.Close()
	if l.group != nil {
		l.group.end()
	}
}

// serve places a connection. What waits for a target is bounded for all of a listener's connections together: those behind one that
// was refused do not wait as long again, one after the other, but are refused at once until there is a target.
func (l *listener) serve(fd int, client netip.AddrPort) {
	to := l.routeCaller(fd, client)
	if to == nil {
		return
	}
	if to.isHTTP() {
		to.acceptHTTP(fd, client, false)
		return
	}
	if c, ok := to.admit(fd, client); ok {
		l.place(c)
	}
}

// admit has a client pass the gate; false means that it was refused there.
func (l *listener) admit(fd int, client netip.AddrPort) (*conn, bool) {
	now := time.Now()
	c := &conn{s: l.s, app: l.app, key: l.key, picker: l.s.o.Balancer.Picker(l.app), fd: fd, way: newWay(now),
		origin: origin{client: client}}
	c.scope = l.scope()
	if !l.enter(c) {
		return c, false
	}
	if l.group != nil {
		l.group.credit(c.picker)
	}
	return c, true
}

func (l *listener) scope() scope {
	if l.home.Load() {
		return preferLocal
	}
	return anyServer
}

// place places a connection, and notes since when there is no target.
func (l *listener) place(c *conn) {
	if !l.dry.IsZero() {
		c.way = newWay(l.dry)
	}
	came := c.way.ArrivedAt
	l.follow(came, c.placeOrWait())
}

// follow holds the listener while a connection that came then waits for a worker. Once the listener is halted it goes on, so that it can
// free its port. A port that is passed to the next process need not be freed, so the connection holds up the hand-over for a while.
func (l *listener) follow(came time.Time, p placement) {
	if p.pause != nil && !l.waitAside(p) {
		p.refused = l.awaitPlacement(p)
	}
	switch {
	case !p.refused:
		l.dry = time.Time{}
	case l.dry.IsZero():
		l.dry = came
	}
}

func (l *listener) awaitPlacement(p placement) (refused bool) {
	select {
	case refused = <-p.pause:
	case <-l.halt:
		if l.passed.Load() {
			select {
			case refused = <-p.pause:
			case <-time.After(balancer.ReadyTimeout):
			}
		}
	}
	return refused
}

func (l *listener) pause() {
	t := time.NewTimer(acceptPause)
	defer t.Stop()
	select {
	case <-t.C:
	case <-l.s.closing:
	}
}

// transient errors belong to one connection that is gone already.
func transient(err error) bool {
	return errors.Is(err, unix.ECONNABORTED) || errors.Is(err, unix.EINTR) || errors.Is(err, unix.EPROTO)
}

// accept4 waits for a connection. After stop it takes what the backlog holds and then returns a deadline error.
func (l *listener) accept4() (fd int, client netip.AddrPort, err error) {
	var aerr error
	try := func(lfd uintptr) bool {
		fd, client, aerr = nonblock.Accept(int(lfd))
		return aerr != unix.EAGAIN
	}
	if err = l.raw.Read(try); err != nil {
		if !l.ending.Load() || l.left.Load() {
			return -1, client, err
		}
		if cerr := l.raw.Control(func(lfd uintptr) { try(lfd) }); cerr != nil {
			return -1, client, cerr
		}
	}
	if aerr != nil {
		return -1, client, aerr
	}
	return fd, client, nil
}

// stop ends accepting: first what waits in the backlog is served, then the socket is closed.
func (l *listener) stop() {
	if l.ending.CompareAndSwap(false, true) {
		// The deadline comes first: closing a file outside Go's poller does not wait for this call, which would keep the port open.
		_ = l.file.SetReadDeadline(time.Unix(1, 0))
		close(l.halt)
	}
}

// leave ends accepting at once: somebody else serves what waits.
func (l *listener) leave() {
	l.left.Store(true)
	l.stop()
}

func addrPort(sa unix.Sockaddr) netip.AddrPort {
	switch a := sa.(type) {
	case *unix.SockaddrInet4:
		return netip.AddrPortFrom(netip.AddrFrom4(a.Addr), uint16(a.Port))
	case *unix.SockaddrInet6:
		return netip.AddrPortFrom(netip.AddrFrom16(a.Addr).Unmap(), uint16(a.Port))
	}
	return netip.AddrPort{}
}

// RelayLimit is the number of relays that the limit on descriptors allows.
func RelayLimit() int {
	var r unix.Rlimit
	if unix.Getrlimit(unix.RLIMIT_NOFILE, &r) != nil {
		return 1024
	}
	return Relayed(r.Cur)
}

// Relayed is how many connections may cross a process that may have so many descriptors: two for each, with a quarter left for all else.
func Relayed(descriptors uint64) int { return int(min(max(descriptors*3/8, 64), 1<<20)) }
