package relay

import (
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// detachable is a connection, such as TLS, that can give up its socket and then only encrypt and decrypt bytes (a Layer).
type detachable interface {
	Layer
	// Detach transfers the socket to the caller. On error the connection is unchanged.
	Detach() (fd int, err error)
}

// SideOf takes a connection's socket out of Go's poller and returns it as one side of a relay. On error the connection is unchanged.
func SideOf(c net.Conn) (Side, error) {
	if d, ok := c.(detachable); ok {
		fd, err := d.Detach()
		return Side{FD: fd, Layer: d}, err
	}
	fd, err := dupSocket(c)
	if err == nil {
		c.Close() // the duplicate keeps the socket open
	}
	return Side{FD: fd}, err
}

func dupSocket(c net.Conn) (fd int, err error) {
	sc, ok := c.(syscall.Conn)
	if !ok {
		return -1, syscall.ENOTSOCK
	}
	raw, err := sc.SyscallConn()
	if err != nil {
		return -1, err
	}
	if cerr := raw.Control(func(old uintptr) { fd, err = unix.FcntlInt(old, unix.F_DUPFD_CLOEXEC, 0) }); cerr != nil {
		return -1, cerr
	}
	return fd, err
}
