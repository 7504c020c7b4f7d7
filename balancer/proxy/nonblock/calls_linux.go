package nonblock

import (
	"encoding/binary"
	"errors"
	"net/netip"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Read reads into b, which is not empty.
func Read(fd int, b []byte) (int, error) {
	return again(func() (uintptr, unix.Errno) {
		n, _, err := unix.RawSyscall(unix.SYS_READ, uintptr(fd), uintptr(unsafe.Pointer(&b[0])), uintptr(len(b)))
		return n, err
	})
}

// Peek reads into b, which is not empty, and leaves all in the socket.
func Peek(fd int, b []byte) (int, error) { return transfer(unix.SYS_RECVFROM, fd, b, unix.MSG_PEEK) }

// Recv is Read for a socket. It is cheaper, because it bypasses the kernel's file layer.
func Recv(fd int, b []byte) (int, error) { return transfer(unix.SYS_RECVFROM, fd, b, 0) }

// Send is Write for a socket, and cheaper for the same reason.
func Send(fd int, b []byte) (int, error) { return transfer(unix.SYS_SENDTO, fd, b, unix.MSG_NOSIGNAL) }

func transfer(call uintptr, fd int, b []byte, flags uintptr) (int, error) {
	return again(func() (uintptr, unix.Errno) {
		n, _, err := unix.RawSyscall6(call, uintptr(fd), uintptr(unsafe.Pointer(&b[0])), uintptr(len(b)), flags, 0, 0)
		return n, err
	})
}

// Skip takes n bytes that have come out of a TCP socket.
func Skip(fd, n int) error {
	_, err := again(func() (uintptr, unix.Errno) {
		n, _, err := unix.RawSyscall6(unix.SYS_RECVFROM, uintptr(fd), 0, uintptr(n), unix.MSG_TRUNC, 0, 0)
		return n, err
	})
	return err
}

// Write writes b, which is not empty.
func Write(fd int, b []byte) (int, error) {
	return again(func() (uintptr, unix.Errno) {
		n, _, err := unix.RawSyscall(unix.SYS_WRITE, uintptr(fd), uintptr(unsafe.Pointer(&b[0])), uintptr(len(b)))
		return n, err
	})
}

// WriteMore is Write for bytes behind which more follows, or the end: the kernel waits for that, and sends both in one packet. The descriptor is a socket.
func WriteMore(fd int, b []byte) (int, error) {
	return transfer(unix.SYS_SENDTO, fd, b, unix.MSG_NOSIGNAL|unix.MSG_MORE)
}

// EpollWait returns how many events there are, after so many milliseconds at the latest, or when a signal comes: with that the scheduler asks for the place of a thread
// that sleeps here. The descriptor is one of epoll.
func EpollWait(epoll int, events []unix.EpollEvent, limit int) int {
	n, _, err := unix.RawSyscall6(unix.SYS_EPOLL_PWAIT, uintptr(epoll), uintptr(unsafe.Pointer(&events[0])), uintptr(len(events)), uintptr(limit), 0, 0)
	if err != 0 {
		return 0
	}
	return int(n)
}

// Shutdown ends directions of a socket.
func Shutdown(fd, how int) error {
	_, _, err := unix.RawSyscall(unix.SYS_SHUTDOWN, uintptr(fd), uintptr(how), 0)
	return errorOf(err)
}

// Close closes a socket that does not linger.
func Close(fd int) {
	_, _, _ = unix.RawSyscall(unix.SYS_CLOSE, uintptr(fd), 0, 0) // the descriptor is gone whatever it says
}

func again(call func() (uintptr, unix.Errno)) (int, error) {
	for {
		n, err := call()
		if err == 0 {
			return int(n), nil
		}
		if err != unix.EINTR {
			return -1, errorOf(err)
		}
	}
}

func errorOf(err unix.Errno) error {
	if err == 0 {
		return nil
	}
	return err
}

// Set sets an option of a socket that is a number.
func Set(fd, level, option, value int) {
	v := int32(value)
	_, _, _ = unix.RawSyscall6(unix.SYS_SETSOCKOPT, uintptr(fd), uintptr(level), uintptr(option), uintptr(unsafe.Pointer(&v)), unsafe.Sizeof(v), 0) // the options used are known to the kernel
}

// Accept takes the next connection of a listening TCP socket. The new socket does not block either.
func Accept(fd int) (got int, from netip.AddrPort, err error) {
	var sa unix.RawSockaddrInet6 // the longer one
	size := uint32(unsafe.Sizeof(sa))
	got, err = again(func() (uintptr, unix.Errno) {
		n, _, err := unix.RawSyscall6(unix.SYS_ACCEPT4, uintptr(fd), uintptr(unsafe.Pointer(&sa)), uintptr(unsafe.Pointer(&size)), unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0, 0)
		return n, err
	})
	if err != nil {
		return -1, from, err
	}
	from = addressOf(&sa)
	return got, netip.AddrPortFrom(from.Addr().Unmap(), from.Port()), nil
}

// addressOf reads what the kernel has written.
func addressOf(sa *unix.RawSockaddrInet6) netip.AddrPort {
	var port [2]byte
	binary.NativeEndian.PutUint16(port[:], sa.Port) // it lies there in the order of the network
	addr := netip.AddrFrom16(sa.Addr)
	if sa.Family == unix.AF_INET {
		addr = netip.AddrFrom4((*unix.RawSockaddrInet4)(unsafe.Pointer(sa)).Addr)
	}
	return netip.AddrPortFrom(addr, binary.BigEndian.Uint16(port[:]))
}

// Dial connects to a TCP port of this server; ours is this end. The kernel completes the handshake before it returns. ok is false where it does not: who listens there
// has no room, or nobody does.
func Dial(to netip.AddrPort) (fd int, ours netip.AddrPort, ok bool) {
	family := unix.AF_INET6
	if to.Addr().Is4() {
		family = unix.AF_INET
	}
	fd, err := unix.Socket(family, unix.SOCK_STREAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return -1, ours, false
	}
	// The loopback has no congestion. A server's default, such as BBR, would only spend CPU time on pacing.
	reno := [...]byte{'r', 'e', 'n', 'o'} // every kernel has it; after an error the default stays
	_, _, _ = unix.RawSyscall6(unix.SYS_SETSOCKOPT, uintptr(fd), unix.IPPROTO_TCP, unix.TCP_CONGESTION, uintptr(unsafe.Pointer(&reno)), uintptr(len(reno)), 0)
	if err = connect(fd, to); err == nil || errors.Is(err, unix.EINPROGRESS) {
		if _, err = nameOf(fd, unix.SYS_GETPEERNAME); err == nil { // it is connected
			return fd, Local(fd), true
		}
	}
	Close(fd)
	return -1, ours, false
}

// Local is the address of this end of a TCP socket that is connected.
func Local(fd int) netip.AddrPort {
	a, _ := nameOf(fd, unix.SYS_GETSOCKNAME) // it has one
	return a
}

// nameOf asks for the address of one end of a TCP socket. The functions of package unix for that ask for the socket's protocol as well, by a call of the ordinary kind.
func nameOf(fd int, call uintptr) (netip.AddrPort, error) {
	var sa unix.RawSockaddrInet6 // the longer one
	size := uint32(unsafe.Sizeof(sa))
	if _, _, err := unix.RawSyscall(call, uintptr(fd), uintptr(unsafe.Pointer(&sa)), uintptr(unsafe.Pointer(&size))); err != 0 {
		return netip.AddrPort{}, err
	}
	return addressOf(&sa), nil
}

func connect(fd int, to netip.AddrPort) error {
	var port [2]byte
	binary.BigEndian.PutUint16(port[:], to.Port())
	six := unix.RawSockaddrInet6{Family: unix.AF_INET6, Port: binary.NativeEndian.Uint16(port[:]), Addr: to.Addr().As16()}
	at, size := unsafe.Pointer(&six), unsafe.Sizeof(six)
	if to.Addr().Is4() {
		four := unix.RawSockaddrInet4{Family: unix.AF_INET, Port: six.Port, Addr: to.Addr().As4()}
		at, size = unsafe.Pointer(&four), unsafe.Sizeof(four)
	}
	_, _, err := unix.RawSyscall(unix.SYS_CONNECT, uintptr(fd), uintptr(at), size)
	return errorOf(err)
}
