package sockdiag

import (
	"encoding/binary"
	"net/netip"

	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"
)

// Offsets in struct inet_diag_msg.
const (
	diagStateOffset  = 1
	diagPortOffset   = 4
	diagUnreadOffset = 56
	diagInodeOffset  = 68
)

// Socket is a TCP socket of this network namespace.
type Socket struct {
	Cookie uint64     // unique ID, never reused
	Addr   netip.Addr // local address
	Port   uint16     // local port
	Inode  uint32     // 0 if no process holds the socket
	Listen bool       // a listener rather than a connection
}

// All lists the TCP sockets in this network namespace, except in the dead states TIME_WAIT, CLOSE and NEW_SYN_RECV.
func All() ([]Socket, error) { return listSockets(allButDead) }

// ListenAddrs lists the IP addresses on which sockets listen at a TCP port.
func ListenAddrs(port uint16) (addrs []netip.Addr, err error) {
	all, err := listSockets(1 << tcpListen)
	for _, s := range all {
		if s.Port == port {
			addrs = append(addrs, s.Addr)
		}
	}
	return addrs, err
}

// localAddr reads the source address of a struct inet_diag_msg, at offset 8 after a four-byte header and two ports.
func localAddr(msg []byte) netip.Addr {
	if msg[0] == unix.AF_INET {
		return netip.AddrFrom4([4]byte(msg[8:]))
	}
	return netip.AddrFrom16([16]byte(msg[8:])).Unmap()
}

func listSockets(states uint32) ([]Socket, error) {
	c, err := netlink.Dial(unix.NETLINK_SOCK_DIAG, nil)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	var out []Socket
	for _, fam := range []byte{unix.AF_INET, unix.AF_INET6} {
		req := make([]byte, 56) // struct inet_diag_req_v2
		req[0], req[1] = fam, unix.IPPROTO_TCP
		binary.NativeEndian.PutUint32(req[4:], states)
		msgs, err := c.Execute(netlink.Message{Header: netlink.Header{Type: sockDiagByFamily, Flags: netlink.Request | netlink.Dump},
			Data: req})
		if err != nil {
			return nil, err
		}
		for _, m := range msgs {
			if b := m.Data; len(b) >= diagMessageSize {
				out = append(out, Socket{Cookie: cookieOf(b), Addr: localAddr(b),
					Port:  binary.BigEndian.Uint16(b[diagPortOffset:]),
					Inode: binary.NativeEndian.Uint32(b[diagInodeOffset:]), Listen: b[diagStateOffset] == tcpListen})
			}
		}
	}
	return out, nil
}
