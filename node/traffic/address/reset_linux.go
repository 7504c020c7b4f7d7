package address

import (
	"errors"
	"fmt"
	"net/netip"
	"time"

	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"
)

// Byte offsets in struct inet_diag_msg (socket ID, source address) and the size of the socket ID. See sock_diag(7).
const (
	diagID     = 4
	diagSource = 8
	diagIDSize = 48
)

// Bit sets of TCP states, for the connections to reset when a floating IP address moves away. 0xfff covers the kernel's states.
const (
	// Once the address has moved, open connections receive nothing more. Without a reset, idle clients would not reconnect, and workers
	// would wait for them for the whole drain time.
	openStates = ^(1<<unix.BPF_TCP_LISTEN | 1<<unix.BPF_TCP_TIME_WAIT | 1<<unix.BPF_TCP_CLOSE) & 0xfff
	// If the address returns within a minute, a TIME_WAIT socket would swallow the packets of a newer connection from the same port. That
	// client would hang instead of getting a reset.
	closedStates = 1 << unix.BPF_TCP_TIME_WAIT
)

// resetConnections aborts the TCP connections to the local address ip whose state is in stateSet. It gives up at the deadline.
func resetConnections(ip netip.Addr, stateSet int, deadline time.Time) error {
	conn, err := netlink.Dial(unix.NETLINK_SOCK_DIAG, nil)
	if err != nil {
		return fmt.Errorf("open a netlink socket: %w", err)
	}
	defer conn.Close()
	if err := conn.SetDeadline(deadline); err != nil {
		return err
	}
	states := encodeUint32(stateSet)
	for family, size := range map[byte]int{unix.AF_INET: 4, unix.AF_INET6: 16} { // IPv6 sockets accept IPv4 too
		header := []byte{family, unix.IPPROTO_TCP, 0, 0}
		sockets, err := conn.Execute(newRequest(unix.SOCK_DIAG_BY_FAMILY, netlink.Dump, header, states, make([]byte, diagIDSize)))
		if err != nil {
			return fmt.Errorf("list the connections: %w", err)
		}
		for _, s := range sockets {
			if len(s.Data) < diagID+diagIDSize {
				continue
			}
			if local, _ := netip.AddrFromSlice(s.Data[diagSource:][:size]); local.Unmap() != ip {
				continue
			}
			_, err := conn.Execute(newRequest(unix.SOCK_DESTROY, netlink.Acknowledge, header, states, s.Data[diagID:][:diagIDSize]))
			if err != nil && !errors.Is(err, unix.ENOENT) && !errors.Is(err, unix.ESTALE) { // the connection may be gone already
				return fmt.Errorf("reset a connection: %w", err)
			}
		}
	}
	return nil
}
