package serves

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"syscall"

	"golang.org/x/sys/unix"
)

// NewTCPCheck returns a check that passes if a program listens on addr. nodeAddrs, if not nil, lists the node's listeners for the app.
func NewTCPCheck(addr string, nodeAddrs func() []netip.AddrPort) Check {
	d := net.Dialer{Control: setHalfOpen, KeepAlive: -1}
	d.SetMultipathTCP(false)
	return func(ctx context.Context) error {
		conn, err := d.DialContext(ctx, "tcp", addr)
		switch {
		case errors.Is(err, syscall.ECONNREFUSED):
			return downError{"nothing listens on " + addr}
		case err != nil:
			return fmt.Errorf("%w: %w", errInconclusive, err)
		}
		conn.Close()
		if nodeAddrs != nil && slices.ContainsFunc(nodeAddrs(), func(l netip.AddrPort) bool { return connectsTo(conn, l) }) {
			return fmt.Errorf("%s leads back to the app's own port; write the program's IP address, or change one of the two ports", addr)
		}
		return nil
	}
}

// setHalfOpen delays the handshake's final ACK and makes Close send a reset instead, so the program never sees the connection. Otherwise
// MySQL would log each check, and block this server after 100 of them.
func setHalfOpen(_, _ string, raw syscall.RawConn) error {
	return raw.Control(func(fd uintptr) { // the check also works without these options
		_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_QUICKACK, 0)
		_ = unix.SetsockoptLinger(int(fd), unix.SOL_SOCKET, unix.SO_LINGER, &unix.Linger{Onoff: 1})
	})
}

// connectsTo reports whether conn leads to the given listener on this server.
func connectsTo(conn net.Conn, listener netip.AddrPort) bool {
	from, to := conn.LocalAddr().(*net.TCPAddr), conn.RemoteAddr().(*net.TCPAddr)
	if to.Port != int(listener.Port()) {
		return false
	}
	if listener.Addr().IsUnspecified() {
		return to.IP.IsLoopback() || to.IP.Equal(from.IP)
	}
	return to.IP.Equal(listener.Addr().AsSlice())
}
