package nonblock

import "golang.org/x/sys/unix"

// SocketCookie returns the kernel's unique ID of a socket, or 0 if fd is none.
func SocketCookie(fd int) uint64 {
	cookie, err := unix.GetsockoptUint64(fd, unix.SOL_SOCKET, unix.SO_COOKIE)
	if err != nil {
		return 0
	}
	return cookie
}

// WithSocket calls f with fd if it is still the socket with that cookie. It returns false if the process is out of descriptors.
func WithSocket(fd int, cookie uint64, f func(fd int)) bool {
	if cookie == 0 || SocketCookie(fd) != cookie {
		return true
	}
	// The owner may close fd and reuse the number at any time, so work on a duplicate.
	dup, err := unix.FcntlInt(uintptr(fd), unix.F_DUPFD_CLOEXEC, 0)
	if err != nil {
		return false
	}
	defer unix.Close(dup)
	if SocketCookie(dup) == cookie {
		f(dup)
	}
	return true
}
