package address

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"slices"

	"golang.org/x/sys/unix"
)

// maxReads limits the packets read per election step, so that a flood cannot delay renewing an address.
const maxReads = 1024

// socket is a non-blocking packet socket for the ARP or NDP traffic of one floating address.
type socket struct {
	codec
	fd        int
	dest      unix.SockaddrLinklayer
	localMACs []mac // any local interface in the same network receives and answers our own probes
}

func openSocket(index int, c codec) (*socket, error) {
	interfaces, err := net.Interfaces()
	if err != nil {
		return nil, fmt.Errorf("list the interfaces: %w", err)
	}
	protocol, broadcast := uint16(unix.ETH_P_ARP), [8]byte{0xff, 0xff, 0xff, 0xff, 0xff, 0xff}
	if c.ip.Is6() {
		// The Ethernet multicast address of the IPv6 all-nodes group.
		protocol, broadcast = unix.ETH_P_IPV6, [8]byte{0x33, 0x33, 0, 0, 0, 1}
	}
	protocol = binary.NativeEndian.Uint16(binary.BigEndian.AppendUint16(nil, protocol))
	s := &socket{codec: c, dest: unix.SockaddrLinklayer{Protocol: protocol, Ifindex: index, Halen: 6, Addr: broadcast}}
	for _, i := range interfaces {
		if len(i.HardwareAddr) == len(mac{}) {
			s.localMACs = append(s.localMACs, mac(i.HardwareAddr))
		}
	}
	// With protocol 0 the socket receives nothing until it is bound, and by then it has its filter.
	if s.fd, err = unix.Socket(unix.AF_PACKET, unix.SOCK_DGRAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0); err != nil {
		return nil, fmt.Errorf("open a packet socket: %w", err)
	}
	filter := c.buildFilter()
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	if err = unix.SetsockoptSockFprog(s.fd, unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &program); err == nil {
		err = unix.Bind(s.fd, &s.dest)
	}
	if err != nil {
		s.close()
		return nil, fmt.Errorf("bind a packet socket: %w", err)
	}
	return s, nil
}

const maxPacketSize = ndpOptions + 2*optionSize

// buildFilter returns a BPF program that keeps unrelated traffic out of the socket buffer.
func (c codec) buildFilter() []unix.SockFilter {
	const (
		loadWord = unix.BPF_LD | unix.BPF_W | unix.BPF_ABS
		loadHalf = unix.BPF_LD | unix.BPF_H | unix.BPF_ABS
		ifEqual  = unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K // skips Jt instructions if equal, else Jf
	)
	ip := c.ip.As16()
	lastWord := binary.BigEndian.Uint32(ip[12:])
	accept, drop := unix.SockFilter{Code: unix.BPF_RET, K: maxPacketSize}, unix.SockFilter{Code: unix.BPF_RET}
	if c.ip.Is4() {
		return []unix.SockFilter{
			{Code: loadWord, K: arpSenderIP}, {Code: ifEqual, K: lastWord, Jt: 2},
			{Code: loadWord, K: arpTargetIP}, {Code: ifEqual, K: lastWord, Jf: 1},
			accept, drop,
		}
	}
	return []unix.SockFilter{
		{Code: loadHalf, K: ipNextHeader}, {Code: ifEqual, K: protocolICMPv6<<8 | ndpHopLimit, Jf: 3},
		{Code: loadWord, K: ndpTarget + 12}, {Code: ifEqual, K: lastWord, Jf: 1},
		accept, drop,
	}
}

func (s *socket) close() { unix.Close(s.fd) }

func (s *socket) send(k messageKind, p penalty) error {
	return unix.Sendto(s.fd, s.encodePacket(k, p), 0, &s.dest)
}

// readMessages returns the queued messages from other machines. Unless this server owns the address, even a reply from a local MAC comes
// from another machine: keepalived gives all its servers the same virtual MAC.
func (s *socket) readMessages(isOwner bool) []message {
	var out []message
	var b [maxPacketSize]byte
	for range maxReads {
		n, sender, err := unix.Recvfrom(s.fd, b[:], 0)
		if errors.Is(err, unix.EAGAIN) {
			break
		}
		// ENETDOWN is reported only once and also shows in the link flags. Packets of other VLANs arrive here too.
		from, ok := sender.(*unix.SockaddrLinklayer)
		if err != nil ||
			!ok ||
			from.Ifindex != s.dest.Ifindex ||
			from.Pkttype == unix.PACKET_OTHERHOST {
			continue
		}
		m, ok := s.decodePacket(b[:n], mac(from.Addr[:]))
		if ok &&
			(!slices.Contains(s.localMACs, m.from) ||
				(m.kind == kindReply && !isOwner && m.from != s.self)) {
			out = append(out, m)
		}
	}
	return out
}

// readDropCount returns the number of packets lost to a full buffer since the last call.
func (s *socket) readDropCount() uint64 {
	stats, err := unix.GetsockoptTpacketStats(s.fd, unix.SOL_PACKET, unix.PACKET_STATISTICS)
	if err != nil {
		return 0
	}
	return uint64(stats.Drops)
}
