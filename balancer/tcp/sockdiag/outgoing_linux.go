package sockdiag

import (
	"encoding/binary"
	"net/netip"
	"slices"
	"time"

	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"
)

// From linux/inet_diag.h.
const (
	diagInfo        = 2 // the attribute with struct tcp_info
	diagBytecode    = 1 // the request attribute that holds a filter
	opJump          = 1
	opSourceAtLeast = 2
	opSourceAtMost  = 3

	stateEstablished = 1
)

// Offsets in struct tcp_info, from linux/tcp.h.
const (
	infoUnacked          = 24
	infoLastDataSent     = 44
	infoLastDataReceived = 52
	infoLastAck          = 56
	infoSegmentsIn       = 140
	infoDataIn           = 152
	infoDataOut          = 156
	infoSize             = 160
)

// maxSkippedPorts limits the size of the kernel filter. Further ports are filtered in user space.
const maxSkippedPorts = 256

// Outgoing is an established connection that this machine has opened.
type Outgoing struct {
	Cookie uint64 // the kernel's unique socket ID
	Inode  uint32
	Remote netip.AddrPort
	// Time since the last data sent, data received and ACK received, at the resolution of the kernel's tick.
	SinceSent, SinceReceived, SinceAck time.Duration
	// Segment counts: data sent, data received, received without data, and not yet acknowledged.
	Sent, Received, BareAcks, Unacked uint32
}

// ListOutgoing lists the connections whose local port has no listener. The kernel filters out the others, which can be numerous.
func ListOutgoing() ([]Outgoing, error) {
	listeners, err := listSockets(1 << tcpListen)
	if err != nil {
		return nil, err
	}
	var ports []uint16
	for _, l := range listeners {
		ports = append(ports, l.Port)
	}
	slices.Sort(ports)
	ports = slices.Compact(ports)
	c, err := netlink.Dial(unix.NETLINK_SOCK_DIAG, nil)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	var out []Outgoing
	for _, family := range []byte{unix.AF_INET, unix.AF_INET6} {
		request := make([]byte, 56) // struct inet_diag_req_v2
		request[0], request[1], request[2] = family, unix.IPPROTO_TCP, 1<<(diagInfo-1)
		binary.NativeEndian.PutUint32(request[4:], 1<<stateEstablished)
		messages, err := c.Execute(netlink.Message{Header: netlink.Header{Type: sockDiagByFamily, Flags: netlink.Request | netlink.Dump},
			Data: slices.Concat(request, buildPortFilter(ports[:min(len(ports), maxSkippedPorts)]))})
		if err != nil && family == unix.AF_INET {
			return nil, err
		}
		for _, m := range messages {
			if len(m.Data) < diagMessageSize {
				continue
			}
			if _, incoming := slices.BinarySearch(ports, binary.BigEndian.Uint16(m.Data[diagPortOffset:])); !incoming {
				out = append(out, parseOutgoing(m.Data))
			}
		}
	}
	return out, nil
}

// buildPortFilter returns a netlink attribute with a filter that drops these local ports. An operation is 4 bytes (code, jump on match,
// jump on mismatch), plus 4 for the port in a comparison. A jump to the end keeps the socket; 4 bytes past the end drops it.
func buildPortFilter(ports []uint16) []byte {
	const bytesPerPort = 20
	if len(ports) == 0 {
		return nil
	}
	b := binary.NativeEndian.AppendUint16(binary.NativeEndian.AppendUint16(nil, uint16(4+bytesPerPort*len(ports))), diagBytecode)
	operation := func(code, yes byte, no int) { b = binary.NativeEndian.AppendUint16(append(b, code, yes), uint16(no)) }
	for i, port := range ports {
		operation(opSourceAtLeast, 8, bytesPerPort)
		operation(0, 0, int(port))
		operation(opSourceAtMost, 8, bytesPerPort-8)
		operation(0, 0, int(port))
		operation(opJump, 4, bytesPerPort*(len(ports)-i-1)+8)
	}
	return b
}

func parseOutgoing(message []byte) Outgoing {
	const remotePort, remoteAddr = 6, 24
	addr := netip.AddrFrom16([16]byte(message[remoteAddr:])).Unmap()
	if message[0] == unix.AF_INET {
		addr = netip.AddrFrom4([4]byte(message[remoteAddr:]))
	}
	var info [infoSize]byte
	attributes, _ := netlink.UnmarshalAttributes(message[diagMessageSize:]) // on error, the connection appears to have sent nothing
	for _, a := range attributes {
		if a.Type == diagInfo { // its size depends on the kernel
			copy(info[:], a.Data)
		}
	}
	number := func(offset int) uint32 { return binary.NativeEndian.Uint32(info[offset:]) }
	since := func(offset int) time.Duration { return time.Duration(number(offset)) * time.Millisecond }
	return Outgoing{Cookie: cookieOf(message), Inode: binary.NativeEndian.Uint32(message[diagInodeOffset:]),
		Remote:    netip.AddrPortFrom(addr, binary.BigEndian.Uint16(message[remotePort:])),
		SinceSent: since(infoLastDataSent), SinceReceived: since(infoLastDataReceived), SinceAck: since(infoLastAck),
		Sent: number(infoDataOut), Received: number(infoDataIn), BareAcks: number(infoSegmentsIn) - number(infoDataIn),
		Unacked: number(infoUnacked)}
}

// WaitDetector finds connections that have sent a request and await the response. It is not safe for concurrent use.
type WaitDetector struct{ last map[uint64]exchangeState }

type exchangeState struct {
	sent, bareAcks uint32
	// How much both counters grew in the most recent sampling interval in which data was sent.
	newSent, newAcks uint32
}

// FilterWaiting returns the connections in a sample that await a response.
//
// If both directions were last used in the same tick, the connection is either idle after a quick response or has already sent its next
// request, as in a busy pool. ACKs distinguish the two: a fast remote end acknowledges with its response, a slow one without data.
func (d *WaitDetector) FilterWaiting(all []Outgoing) (waiting []Outgoing) {
	next := make(map[uint64]exchangeState, len(all))
	for _, c := range all {
		s, known := d.last[c.Cookie]
		if known && c.Sent != s.sent {
			s.newSent, s.newAcks = c.Sent-s.sent, c.BareAcks-s.bareAcks
		}
		s.sent, s.bareAcks = c.Sent, c.BareAcks
		next[c.Cookie] = s
		slowPeer := c.Received == 0 ||
			c.Unacked > 0 ||
			c.SinceAck < c.SinceReceived ||
			(s.newSent > 0 && s.newAcks >= s.newSent)
		if c.Sent > 0 &&
			(c.SinceSent < c.SinceReceived || (c.SinceSent == c.SinceReceived && slowPeer)) {
			waiting = append(waiting, c)
		}
	}
	d.last = next
	return waiting
}
