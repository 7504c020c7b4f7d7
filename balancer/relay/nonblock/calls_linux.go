package nonblock

import (
	"encoding/binary"
	"errors"
	"net/netip"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Read reads into b, which must not be empty.
func Read(fd int, b []byte) (int, error) {
	return retryOnEINTR(func() (uintptr, unix.Errno) {
		n, _, err := unix.RawSyscall(unix.SYS_READ, uintptr(fd), uintptr(unsafe.Pointer(&b[0])), uintptr(len(b)))
		return n, err
	})
}

// Peek reads into b, which must not be empty, without removing the data from the socket.
func Peek(fd int, b []byte) (int, error) { return sendOrRecv(unix.SYS_RECVFROM, fd, b, unix.MSG_PEEK) }

// Recv is Read for a socket. It is cheaper, because it bypasses the kernel's file layer.
func Recv(fd int, b []byte) (int, error) { return sendOrRecv(unix.SYS_RECVFROM, fd, b, 0) }

// Send is Write for a socket, and cheaper for the same reason.
func Send(fd int, b []byte) (int, error) {
	return sendOrRecv(unix.SYS_SENDTO, fd, b, unix.MSG_NOSIGNAL)
}

func sendOrRecv(trap uintptr, fd int, b []byte, flags uintptr) (int, error) {
	return retryOnEINTR(func() (uintptr, unix.Errno) {
		n, _, err := unix.RawSyscall6(trap, uintptr(fd), uintptr(unsafe.Pointer(&b[0])), uintptr(len(b)), flags, 0, 0)
		return n, err
	})
}

// Skip discards n received bytes from a TCP socket.
func Skip(fd, n int) error {
	_, err := retryOnEINTR(func() (uintptr, unix.Errno) {
		n, _, err := unix.RawSyscall6(unix.SYS_RECVFROM, uintptr(fd), 0, uintptr(n), unix.MSG_TRUNC, 0, 0)
		return n, err
	})
	return err
}

// Write writes b, which must not be empty.
func Write(fd int, b []byte) (int, error) {
	return retryOnEINTR(func() (uintptr, unix.Errno) {
		n, _, err := unix.RawSyscall(unix.SYS_WRITE, uintptr(fd), uintptr(unsafe.Pointer(&b[0])), uintptr(len(b)))
		return n, err
	})
}

// WriteMore is Send with MSG_MORE: the kernel waits for the next write or the shutdown and sends both in one packet.
func WriteMore(fd int, b []byte) (int, error) {
	return sendOrRecv(unix.SYS_SENDTO, fd, b, unix.MSG_NOSIGNAL|unix.MSG_MORE)
}

// EpollWait waits for events and returns their number. A signal ends the wait early, which lets Go's scheduler preempt the thread.
func EpollWait(epoll int, events []unix.EpollEvent, timeoutMs int) int {
	n, _, err := unix.RawSyscall6(unix.SYS_EPOLL_PWAIT, uintptr(epoll), uintptr(unsafe.Pointer(&events[0])), uintptr(len(events)),
		uintptr(timeoutMs), 0, 0)
	if err != 0 {
		return 0
	}
	return int(n)
}

// Shutdown shuts down one or both directions of a socket.
func Shutdown(fd, how int) error {
	_, _, err := unix.RawSyscall(unix.SYS_SHUTDOWN, uintptr(fd), uintptr(how), 0)
	return errnoToError(err)
}

// Close closes a socket, which must not have a linger timeout.
func Close(fd int) {
	_, _, _ = unix.RawSyscall(unix.SYS_CLOSE, uintptr(fd), 0, 0) // the descriptor is released even on error
}

func retryOnEINTR(call func() (uintptr, unix.Errno)) (int, error) {
	for {
		n, err := call()
		if err == 0 {
			return int(n), nil
		}
		if err != unix.EINTR {
			return -1, errnoToError(err)
		}
	}
}

func errnoToError(err unix.Errno) error {
	if err == 0 {
		return nil
	}
	return err
}

// SetOption sets an integer socket option.
func SetOption(fd, level, option, value int) {
	v := int32(value)
	// The error is ignored, because callers use only supported options.
	_, _, _ = unix.RawSyscall6(unix.SYS_SETSOCKOPT, uintptr(fd), uintptr(level), uintptr(option), uintptr(unsafe.Pointer(&v)),
		unsafe.Sizeof(v), 0)
}

// Accept accepts the next connection on a listening TCP socket. The new socket is non-blocking.
func Accept(fd int) (connFD int, from netip.AddrPort, err error) {
	var sa unix.RawSockaddrInet6 // large enough for both families
	size := uint32(unsafe.Sizeof(sa))
	connFD, err = retryOnEINTR(func() (uintptr, unix.Errno) {
		n, _, err := unix.RawSyscall6(unix.SYS_ACCEPT4, uintptr(fd), uintptr(unsafe.Pointer(&sa)), uintptr(unsafe.Pointer(&size)),
			unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0, 0)
		return n, err
	})
	if err != nil {
		return -1, from, err
	}
	from = parseSockaddr(&sa)
	return connFD, netip.AddrPortFrom(from.Addr().Unmap(), from.Port()), nil
}

func parseSockaddr(sa *unix.RawSockaddrInet6) netip.AddrPort {
	var port [2]byte
	binary.NativeEndian.PutUint16(port[:], sa.Port) // stored in network byte order
	addr := netip.AddrFrom16(sa.Addr)
	if sa.Family == unix.AF_INET {
		addr = netip.AddrFrom4((*unix.RawSockaddrInet4)(unsafe.Pointer(sa)).Addr)
	}
	return netip.AddrPortFrom(addr, binary.BigEndian.Uint16(port[:]))
}

// Dial connects to a TCP port on this server, where the kernel completes the handshake before connect returns. ok is false if that fails,
// because nothing listens on the port or its backlog is full.
func Dial(to netip.AddrPort) (fd int, local netip.AddrPort, ok bool) {
	family := unix.AF_INET6
	if to.Addr().Is4() {
		family = unix.AF_INET
	}
	fd, err := unix.Socket(family, unix.SOCK_STREAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return -1, local, false
	}
	// The loopback has no congestion. A server's default, such as BBR, would only spend CPU time on pacing.
	reno := [...]byte{'r', 'e', 'n', 'o'} // every kernel has it; after an error the default stays
	_, _, _ = unix.RawSyscall6(unix.SYS_SETSOCKOPT, uintptr(fd), unix.IPPROTO_TCP, unix.TCP_CONGESTION, uintptr(unsafe.Pointer(&reno)),
		uintptr(len(reno)), 0)
	if err = rawConnect(fd, to); err == nil || errors.Is(err, unix.EINPROGRESS) {
		if _, err = socketAddr(fd, unix.SYS_GETPEERNAME); err == nil { // succeeds only if connected
			return fd, LocalAddr(fd), true
		}
	}
	Close(fd)
	return -1, local, false
}

// LocalAddr returns the local address of a connected TCP socket.
func LocalAddr(fd int) netip.AddrPort {
	a, _ := socketAddr(fd, unix.SYS_GETSOCKNAME) // cannot fail on a connected socket
	return a
}

// socketAddr calls getsockname or getpeername. The wrappers in package unix also query the protocol, with a non-raw system call.
func socketAddr(fd int, trap uintptr) (netip.AddrPort, error) {
	var sa unix.RawSockaddrInet6 // large enough for both families
	size := uint32(unsafe.Sizeof(sa))
	if _, _, err := unix.RawSyscall(trap, uintptr(fd), uintptr(unsafe.Pointer(&sa)), uintptr(unsafe.Pointer(&size))); err != 0 {
		return netip.AddrPort{}, err
	}
	return parseSockaddr(&sa), nil
}

func rawConnect(fd int, to netip.AddrPort) error {
	var port [2]byte
	binary.BigEndian.PutUint16(port[:], to.Port())
	sa6 := unix.RawSockaddrInet6{Family: unix.AF_INET6, Port: binary.NativeEndian.Uint16(port[:]), Addr: to.Addr().As16()}
	ptr, size := unsafe.Pointer(&sa6), unsafe.Sizeof(sa6)
	if to.Addr().Is4() {
		sa4 := unix.RawSockaddrInet4{Family: unix.AF_INET, Port: sa6.Port, Addr: to.Addr().As4()}
		ptr, size = unsafe.Pointer(&sa4), unsafe.Sizeof(sa4)
	}
	_, _, err := unix.RawSyscall(unix.SYS_CONNECT, uintptr(fd), uintptr(ptr), size)
	return errnoToError(err)
}
