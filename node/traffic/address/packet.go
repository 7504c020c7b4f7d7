package address

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"net"
	"net/netip"
	"slices"
)

// mac is an Ethernet address. The zero value means none.
type mac [6]byte

// String implements fmt.Stringer.
func (m mac) String() string {
	if m == (mac{}) {
		return ""
	}
	return net.HardwareAddr(m[:]).String()
}

func (m mac) less(other mac) bool { return bytes.Compare(m[:], other[:]) < 0 }

// messageKind is the type of an election message. The values are part of the wire format and must not change.
type messageKind byte

const (
	kindReply    messageKind = iota // plain ARP or NDP: the sender has the address; also sent as an announcement
	kindBid                         // the sender could take the address
	kindClaim                       // the sender is about to take it
	kindOwner                       // heartbeat
	kindIsolated                    // heartbeat of an owner that was cut off until a moment ago
	kindLeaving                     // heartbeat of an owner that wants a successor
	kindReleased                    // the sender has removed the address
	// The kinds below carry the sender's penalty, which grows with the apps that it cannot serve.
	kindDegraded // follows the heartbeat of an owner that has a penalty
	kindOffer    // the sender could take the address
	kindYielding // heartbeat of an owner that wants a successor with a lower penalty
)

type message struct {
	kind    messageKind
	from    mac
	penalty penalty
}

// clusterTag marks the probes of one cluster. Servers of other clusters are treated like any unrelated machine.
type clusterTag [5]byte

// shortTag is the number of tag bytes left in a message that carries a penalty.
const shortTag = 3

func newClusterTag(cluster string) clusterTag {
	sum := sha256.Sum256([]byte(cluster))
	sum[0] = 0x02 // ARP carries the tag in a MAC field, so make it a locally administered unicast MAC
	return clusterTag(sum[:])
}

// Layout of ARP for IPv4 over Ethernet (RFC 826).
const (
	arpPrefix    = "\x00\x01\x08\x00\x06\x04\x00" // types, lengths and the high byte of the operation
	arpRequest   = 1
	arpSenderMAC = 8
	arpSenderIP  = 14
	arpTargetMAC = 18
	arpTargetIP  = 24
	arpSize      = 28
)

// Layout of neighbour discovery (RFC 4861). Offsets count from the IPv6 header.
const (
	ipNextHeader = 6
	ipHopLimit   = 7
	ipSource     = 8
	ndpType      = 40
	ndpChecksum  = 42
	ndpTarget    = 48
	ndpOptions   = 64

	protocolICMPv6   = 58
	ndpHopLimit      = 255
	ndpSolicitation  = 135
	ndpAdvertisement = 136
	flagOverride     = 0x20
	optionSourceMAC  = 1
	optionTargetMAC  = 2
	optionNonce      = 14 // RFC 3971
	optionSize       = 8
)

// codec writes and reads the packets about one address on one interface.
type codec struct {
	ip     netip.Addr
	self   mac
	source netip.Addr // the interface's own IPv6 address, which receives the replies
	tag    clusterTag
}

// encodePacket builds a message. The payload (tag and kind) goes where kernels ignore it: ARP's target MAC or NDP's nonce.
func (c codec) encodePacket(k messageKind, p penalty) []byte {
	ip, payload := c.ip.AsSlice(), append(c.tag[:], byte(k))
	if k >= kindDegraded {
		binary.BigEndian.PutUint16(payload[shortTag:], uint16(p))
	}
	switch {
	case c.ip.Is4() && k == kindReply:
		return slices.Concat([]byte(arpPrefix), []byte{arpRequest}, c.self[:], ip, make([]byte, len(mac{})), ip)
	case c.ip.Is4():
		return slices.Concat([]byte(arpPrefix), []byte{arpRequest}, c.self[:], make([]byte, net.IPv4len), payload, ip)
	case k == kindReply:
		return c.encodeNDP(ndpAdvertisement, flagOverride, slices.Concat([]byte{optionTargetMAC, 1}, c.self[:]))
	}
	return c.encodeNDP(ndpSolicitation, 0, slices.Concat([]byte{optionSourceMAC, 1}, c.self[:], []byte{optionNonce, 1}, payload))
}

// encodeNDP builds a packet for the all-nodes group. With multicast snooping, the solicited-node group would reach only the owner.
func (c codec) encodeNDP(icmpType, flags byte, options []byte) []byte {
	length := byte(ndpOptions - ndpType + len(options))
	source, to := c.source.As16(), netip.IPv6LinkLocalAllNodes().As16()
	b := slices.Concat([]byte{0x60, 0, 0, 0, 0, length, protocolICMPv6, ndpHopLimit}, source[:], to[:],
		[]byte{icmpType, 0, 0, 0, flags, 0, 0, 0}, c.ip.AsSlice(), options)
	// Compute the ICMPv6 checksum, which also covers the addresses, length and protocol from the IPv6 header.
	sum := uint32(length) + protocolICMPv6
	for word := range slices.Chunk(b[ipSource:], 2) {
		sum += uint32(binary.BigEndian.Uint16(word))
	}
	for sum > 0xffff {
		sum = sum>>16 + sum&0xffff
	}
	binary.BigEndian.PutUint16(b[ndpChecksum:], ^uint16(sum))
	return b
}

// decodePacket parses a packet from the given Ethernet source. It returns false if the packet is irrelevant to the election.
func (c codec) decodePacket(b []byte, from mac) (message, bool) {
	if c.ip.Is4() {
		return c.decodeARP(b)
	}
	if len(b) < ndpOptions || b[ipNextHeader] != protocolICMPv6 || b[ipHopLimit] != ndpHopLimit ||
		!bytes.HasPrefix(b[ndpTarget:], c.ip.AsSlice()) {
		return message{}, false
	}
	if b[ndpType] == ndpAdvertisement {
		return message{kind: kindReply, from: from}, true
	}
	const nonce = ndpOptions + optionSize
	if b[ndpType] != ndpSolicitation || len(b) < nonce+optionSize || b[nonce] != optionNonce {
		return message{}, false
	}
	return c.decodePayload(b[nonce+2:], from)
}

func (c codec) decodeARP(b []byte) (message, bool) {
	if len(b) < arpSize || !bytes.HasPrefix(b, []byte(arpPrefix)) {
		return message{}, false
	}
	switch from := mac(b[arpSenderMAC:]); c.ip {
	case netip.AddrFrom4([4]byte(b[arpSenderIP:])):
		return message{kind: kindReply, from: from}, true
	case netip.AddrFrom4([4]byte(b[arpTargetIP:])):
		return c.decodePayload(b[arpTargetMAC:], from)
	}
	return message{}, false
}

func (c codec) decodePayload(b []byte, from mac) (message, bool) {
	k := messageKind(b[len(c.tag)])
	if k >= kindDegraded {
		return message{k, from, penalty(binary.BigEndian.Uint16(b[shortTag:]))}, bytes.HasPrefix(b, c.tag[:shortTag]) && k <= kindYielding
	}
	return message{kind: k, from: from}, clusterTag(b) == c.tag && k >= kindBid
}
