package dataplane

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"strconv"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"meshnode/balancer/tcp"
	"meshnode/node/host/filewatch"
	"meshnode/node/host/rights"
	"meshnode/node/workers/supervisor"
	"meshnode/node/workers/supervisor/nodeipc"
)

// maxShared bounds the sockets that the workers of one app have in common (count), as its ports are.
const maxShared = 16

// sharedSockets are those that all workers of an app have in common, and the kernel chooses who is woken: datagram sockets, which stay while
// the app runs, so that what arrives between two workers waits; and listeners on paths, which go with the last worker that has them.
type sharedSockets struct {
	keep tcp.Keep // outlives this process

	mu      sync.Mutex
	open    map[listenKey]*sharedSocket
	leaving map[string]string // workers that may be told to end, and their apps

	guards  *filewatch.Watcher // of the folders of their files; nil = none is guarded
	guarded time.Time          // until when they are at most
}

type sharedSocket struct {
	file  *os.File
	path  string       // "" for datagrams
	made  os.FileInfo  // what was made at path
	user  *rights.User // whose rights count there
	users map[string]bool
}

func newSharedSockets(keep tcp.Keep) *sharedSockets {
	return &sharedSockets{keep: keep, open: make(map[listenKey]*sharedSocket), leaving: make(map[string]string)}
}

// take returns a duplicate of the app's socket for a worker, which is the caller's, and opens the socket if it is the first. It does not block.
func (s *sharedSockets) take(k listenKey, w supervisor.Worker, q nodeipc.Query) (*os.File, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.open[k]
	if e != nil && e.isUnlinked() { // the app has removed the file, as many do before they listen; those who have the old socket keep it
		s.drop(k)
		e = nil
	}
	if e == nil {
		if !s.room(k.app) {
			return nil, fmt.Errorf("listen on %s for %s: %w", k.key, k.app, syscall.ENOBUFS)
		}
		var err error
		if e, err = s.bind(k, w, q); err != nil {
			return nil, fmt.Errorf("listen on %s for %s: %w", k.key, k.app, err)
		}
		s.open[k] = e
	}
	f, err := e.duplicate()
	if err != nil {
		return nil, fmt.Errorf("listen on %s for %s: %w", k.key, k.app, err)
	}
	e.users[w.ID] = true
	return f, nil
}

// room makes room for one more socket of an app, by closing those that no worker has any more. The lock is held.
func (s *sharedSockets) room(app string) bool {
	n := 0
	for k, e := range s.open {
		switch {
		case k.app != app:
		case len(e.users) == 0:
			s.drop(k)
		default:
			n++
		}
	}
	return n < maxShared
}

// release says that a worker closed its duplicate.
func (s *sharedSockets) release(k listenKey, worker string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if e := s.open[k]; e != nil {
		delete(e.users, worker)
		if e.path != "" && len(e.users) == 0 {
			s.drop(k)
		}
	}
}

// ended says that a worker is gone.
func (s *sharedSockets) ended(worker string) {
	s.mu.Lock()
	var has []listenKey
	for k, e := range s.open {
		if e.users[worker] {
			has = append(has, k)
		}
	}
	s.mu.Unlock()
	for _, k := range has {
		s.release(k, worker)
	}
}

// close closes all sockets of an app that is gone or stopped; workers that still end keep their duplicates.
func (s *sharedSockets) close(app string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for k := range s.open {
		if k.app == app {
			s.drop(k)
		}
	}
}

// closeDatagrams closes an app's sockets for datagrams.
func (s *sharedSockets) closeDatagrams(app string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for k, e := range s.open {
		if k.app == app && e.path == "" {
			s.drop(k)
		}
	}
}

// closeAll closes all sockets, when no worker is left.
func (s *sharedSockets) closeAll() error {
	for _, app := range s.apps() {
		s.close(app)
	}
	return nil
}

// apps lists whose sockets are open.
func (s *sharedSockets) apps() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	var out []string
	for k := range s.open {
		out = append(out, k.app)
	}
	return out
}

// drop closes a socket, and takes its name away unless it is another's by now. The lock is held.
func (s *sharedSockets) drop(k listenKey) {
	e := s.open[k]
	delete(s.open, k)
	s.keep.Drop(k.app, k.key)
	if e.path != "" && e.isAtPath(e.path) {
		e.removeLink(e.path)
	}
	e.file.Close()
}

func (e *sharedSocket) duplicate() (*os.File, error) {
	raw, err := e.file.SyscallConn()
	if err != nil {
		return nil, err
	}
	dup, derr := -1, error(nil)
	err = raw.Control(func(fd uintptr) { dup, derr = unix.FcntlInt(fd, unix.F_DUPFD_CLOEXEC, 3) })
	if err := errors.Join(err, derr); err != nil {
		return nil, err
	}
	return os.NewFile(uintptr(dup), "shared"), nil
}

// bind takes over what a former run of the node has left, or opens what a worker asks for.
func (s *sharedSockets) bind(k listenKey, w supervisor.Worker, q nodeipc.Query) (*sharedSocket, error) {
	if fd, ok := s.keep.Take(k.app, k.key); ok {
		e := &sharedSocket{file: os.NewFile(uintptr(fd), "shared"), users: make(map[string]bool)}
		if !q.UDP() {
			e.path, e.user = q.Address, w.User
			_ = e.user.Do(func() (err error) {
				e.made, err = os.Lstat(e.path) // gone: then there is nothing to take away
				return err
			})
		}
		return e, nil
	}
	e, err := bind(q, w.User)
	if err == nil {
		s.keep.Hold(k.app, k.key, e.number())
	}
	return e, err
}

// number is the socket's descriptor.
func (e *sharedSocket) number() int {
	out := -1
	if raw, err := e.file.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { out = int(fd) })
	}
	return out
}

// bind opens what a worker asks for.
func bind(q nodeipc.Query, user *rights.User) (*sharedSocket, error) {
	if q.UDP() {
		return bindUDP(q)
	}
	return listenUnix(q.Address, q.Mode, user)
}

func bindUDP(q nodeipc.Query) (*sharedSocket, error) {
	var lc net.ListenConfig
	lc.SetMultipathTCP(false)
	if q.Reuse {
		lc.Control = func(_, _ string, raw syscall.RawConn) error {
			var err error
			cerr := raw.Control(func(fd uintptr) { err = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_REUSEADDR, 1) })
			return errors.Join(cerr, err)
		}
	}
	network := q.Family
	if network == "udp6" && !q.IPv6Only {
		network = "udp" // both families, on the address for all
	}
	c, err := lc.ListenPacket(context.Background(), network, net.JoinHostPort(q.Address, strconv.Itoa(q.Port)))
	if err != nil {
		return nil, err
	}
	defer c.Close() // the socket lives on in its duplicate
	f, err := c.(*net.UDPConn).File()
	if err != nil {
		return nil, err
	}
	return &sharedSocket{file: f, users: make(map[string]bool)}, nil
}
