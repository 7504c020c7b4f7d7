package serves

import (
	"sync"

	"golang.org/x/sys/unix"

	"meshnode/balancer/proxy/nonblock"
)

// Sockets are the sockets of a worker's connections. The data path owns and closes them.
type Sockets struct {
	mu       sync.Mutex     // guards the fields below
	cookies  map[int]uint64 // by descriptor, so the limit on open files bounds the table
	barred   bool           // Reset was called, and no check has passed since
	paused   bool           // pause was called, and no check has passed since
	filtered bool           // a socket is still paused, because no descriptor was free
}

// Track adds a socket. It does not block.
func (s *Sockets) Track(fd int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.barred { // the balancer chose the worker just before the reset
		nonblock.Disconnect(fd)
		return
	}
	if s.cookies == nil {
		s.cookies = make(map[int]uint64)
	}
	s.cookies[fd] = cookieOf(fd)
	if s.paused {
		dropIncoming(fd)
	}
}

// pause lets nothing from the worker reach its clients, so that it confirms no write. To both it looks like a link that loses packets.
// It returns false if the process is out of descriptors.
func (s *Sockets) pause() (done bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.paused, done = true, true
	for fd, cookie := range s.cookies {
		done = withSocket(fd, cookie, dropIncoming) && done
	}
	return done
}

// IsPaused reports whether the connections hear nothing of the worker, not even its end.
func (s *Sockets) IsPaused() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.paused
}

// dropIncoming attaches a filter that accepts no packet. It resets a socket that takes no filter.
func dropIncoming(fd int) {
	filter := unix.SockFprog{Len: 1, Filter: &unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K}}
	if unix.SetsockoptSockFprog(fd, unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &filter) != nil {
		nonblock.Disconnect(fd)
	}
}

// Reset resets all connections, including any that are added before the next yes. It returns false if they were reset already.
func (s *Sockets) Reset() bool {
	s.mu.Lock()
	cookies, already := s.cookies, s.barred
	s.cookies, s.barred = nil, true
	s.mu.Unlock()
	for fd, cookie := range cookies {
		if !withSocket(fd, cookie, nonblock.Disconnect) {
			s.retryLater(fd, cookie)
		}
	}
	return !already
}

// retryLater keeps a socket for the next call of Reset.
func (s *Sockets) retryLater(fd int, cookie uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.cookies == nil {
		s.cookies = make(map[int]uint64)
	}
	s.cookies[fd] = cookie
}

func (s *Sockets) allow() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.paused || s.filtered {
		s.filtered = false
		detach := func(fd int) { _ = unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_DETACH_FILTER, 0) }
		for fd, cookie := range s.cookies {
			s.filtered = !withSocket(fd, cookie, detach) || s.filtered
		}
	}
	s.barred, s.paused = false, false
}

// withSocket calls f with fd if it is still the socket with that cookie. It returns false if the process is out of descriptors.
func withSocket(fd int, cookie uint64, f func(fd int)) bool {
	if cookie == 0 || cookieOf(fd) != cookie {
		return true
	}
	// The owner may close the descriptor at any moment. A duplicate cannot turn into another socket.
	own, err := unix.FcntlInt(uintptr(fd), unix.F_DUPFD_CLOEXEC, 0)
	if err != nil {
		return false
	}
	defer unix.Close(own)
	if cookieOf(own) == cookie {
		f(own)
	}
	return true
}

// cookieOf returns the kernel's unique number of a socket, or 0 if fd is not a socket.
func cookieOf(fd int) uint64 {
	cookie, err := unix.GetsockoptUint64(fd, unix.SOL_SOCKET, unix.SO_COOKIE)
	if err != nil {
		return 0
	}
	return cookie
}
