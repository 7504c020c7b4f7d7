package lab

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"os"
	"runtime"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"meshnode/e2e/lab/wire"
)

// sockets creates sockets inside network namespaces. A socket belongs to the namespace of the thread that creates it, so one thread is kept
// in each. A thread per connection would cost more than the connection, and can take seconds to be scheduled on a busy machine.
type sockets struct {
	mu      sync.Mutex
	threads map[string]chan chan<- socketResult // by namespace
}

type socketResult struct {
	fd  int
	err error
}

// new returns a non-blocking TCP socket in the namespace.
func (s *sockets) new(ns string) (int, error) {
	s.mu.Lock()
	requests := s.threads[ns]
	if requests == nil {
		if s.threads == nil {
			s.threads = make(map[string]chan chan<- socketResult)
		}
		requests = make(chan chan<- socketResult)
		s.threads[ns] = requests
		go serveSockets(ns, requests)
	}
	reply := make(chan socketResult, 1)
	requests <- reply
	s.mu.Unlock()
	m := <-reply
	return m.fd, m.err
}

// close ends the threads, which would otherwise keep their namespaces alive.
func (s *sockets) close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, requests := range s.threads {
		close(requests)
	}
	s.threads = nil
}

func serveSockets(ns string, requests <-chan chan<- socketResult) {
	runtime.LockOSThread() // never unlocked: the thread ends with the goroutine
	enterErr := wire.Enter(ns)
	for reply := range requests {
		if enterErr != nil {
			reply <- socketResult{err: enterErr}
			continue
		}
		fd, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
		reply <- socketResult{fd, os.NewSyscallError("socket", err)}
	}
}

// dialFrom dials inside a namespace; "" means this process's own.
func (l *Lab) dialFrom(ctx context.Context, ns, network, addr string) (net.Conn, error) {
	if ns == "" {
		return new(net.Dialer).DialContext(ctx, network, addr)
	}
	to, err := netip.ParseAddrPort(addr)
	if err != nil || !to.Addr().Is4() || network != "tcp" {
		var c net.Conn
		err := wire.Inside(ns, func() (err error) {
			c, err = new(net.Dialer).DialContext(ctx, network, addr)
			return err
		})
		return c, err
	}
	fd, err := l.sockets.new(ns)
	if err != nil {
		return nil, err
	}
	c, err := connect(ctx, fd, to)
	if err != nil {
		return nil, &net.OpError{Op: "dial", Net: network, Addr: net.TCPAddrFromAddrPort(to), Err: err}
	}
	return c, nil
}

// connect connects a non-blocking socket. It takes ownership of fd, even on error.
func connect(ctx context.Context, fd int, to netip.AddrPort) (c net.Conn, err error) {
	f := os.NewFile(uintptr(fd), "socket")
	defer f.Close()
	if limit, ok := ctx.Deadline(); ok {
		_ = f.SetWriteDeadline(limit)
	}
	defer context.AfterFunc(ctx, func() { _ = f.SetWriteDeadline(time.Unix(1, 0)) })()
	raw, err := f.SyscallConn()
	if err != nil {
		return nil, err
	}
	var connectErr error
	begun := false
	err = raw.Write(func(fd uintptr) (done bool) {
		if !begun {
			begun = true
			connectErr = unix.Connect(int(fd), &unix.SockaddrInet4{Port: int(to.Port()), Addr: to.Addr().As4()})
			return !errors.Is(connectErr, unix.EINPROGRESS)
		}
		connectErr = nil
		if code, err := unix.GetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_ERROR); err != nil || code != 0 {
			connectErr = errors.Join(err, syscall.Errno(code))
			return true
		}
		_, err := unix.Getpeername(int(fd)) // an unconnected socket may be reported as writable at first
		return err == nil
	})
	if err = errors.Join(err, os.NewSyscallError("connect", connectErr)); err != nil {
		return nil, err
	}
	return net.FileConn(f)
}
