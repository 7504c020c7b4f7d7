package serves

import (
	"sync"

	"golang.org/x/sys/unix"

	"meshnode/balancer/relay/nonblock"
)

// Sockets tracks a worker's connections so that they can be paused or reset. The proxy code owns and closes the sockets.
type Sockets struct {
	mu            sync.Mutex     // guards the fields below
	cookies       map[int]uint64 // SO_COOKIE (the kernel's unique socket ID) by descriptor; bounded by the open file limit
	rejecting     bool           // from Reset until resumeAll
	paused        bool           // from pauseAll until resumeAll
	resumePending bool           // a socket is still paused, because no descriptor was free
}

// Track adds a socket. It does not block.
func (s *Sockets) Track(fd int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.rejecting { // the balancer chose the worker just before the reset
		nonblock.Disconnect(fd)
		return
	}
	if s.cookies == nil {
		s.cookies = make(map[int]uint64)
	}
	s.cookies[fd] = nonblock.SocketCookie(fd)
	if s.paused {
		dropIncoming(fd)
	}
}

// pauseAll drops all packets from the worker, so that it cannot confirm writes to clients. Both sides see only packet loss. It returns
// false if the process is out of descriptors.
func (s *Sockets) pauseAll() (ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.paused, ok = true, true
	for fd, cookie := range s.cookies {
		ok = nonblock.WithSocket(fd, cookie, dropIncoming) && ok
	}
	return ok
}

// IsPaused reports whether packets from the worker are dropped, in which case clients do not notice its exit either.
func (s *Sockets) IsPaused() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.paused
}

// dropIncoming attaches a filter that drops every packet. If that fails, it resets the socket.
func dropIncoming(fd int) {
	filter := unix.SockFprog{Len: 1, Filter: &unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K}}
	if unix.SetsockoptSockFprog(fd, unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &filter) != nil {
		nonblock.Disconnect(fd)
	}
}

// Reset resets all connections, including any added until the worker serves again. It returns false if they were already reset.
func (s *Sockets) Reset() bool {
	s.mu.Lock()
	cookies, wasReset := s.cookies, s.rejecting
	s.cookies, s.rejecting = nil, true
	s.mu.Unlock()
	for fd, cookie := range cookies {
		if !nonblock.WithSocket(fd, cookie, nonblock.Disconnect) {
			s.keepForNextReset(fd, cookie)
		}
	}
	return !wasReset
}

func (s *Sockets) keepForNextReset(fd int, cookie uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.cookies == nil {
		s.cookies = make(map[int]uint64)
	}
	s.cookies[fd] = cookie
}

func (s *Sockets) resumeAll() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.paused || s.resumePending {
		s.resumePending = false
		detach := func(fd int) { _ = unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_DETACH_FILTER, 0) }
		for fd, cookie := range s.cookies {
			s.resumePending = !nonblock.WithSocket(fd, cookie, detach) || s.resumePending
		}
	}
	s.rejecting, s.paused = false, false
}
