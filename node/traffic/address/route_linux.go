package address

import (
	"errors"
	"net/netip"
	"time"

	"github.com/jsimonetti/rtnetlink/v2"
	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"
)

// routeMetric is high so that an operator's route to the same network takes precedence.
const routeMetric = 4096

func ipFamily(ip netip.Addr) byte {
	if ip.Is6() {
		return unix.AF_INET6
	}
	return unix.AF_INET
}

// renewRoute adds the route to the network of an address that this server holds. The kernel removes an IPv4 route
// together with its source address. An IPv6 route needs a lifetime, which a repeated request extends.
func (k *kernel) renewRoute(address netip.Prefix, index int, ttl time.Duration) error {
	ip, seconds := address.Addr(), uint32(ttl/time.Second)
	route := rtnetlink.RouteMessage{Family: ipFamily(ip), DstLength: uint8(address.Bits()), Table: unix.RT_TABLE_MAIN,
		Protocol: unix.RTPROT_STATIC, Scope: unix.RT_SCOPE_LINK, Type: unix.RTN_UNICAST,
		Attributes: rtnetlink.RouteAttributes{Dst: address.Masked().Addr().AsSlice(), OutIface: uint32(index), Priority: routeMetric}}
	if ip.Is6() {
		route.Attributes.Expires = &seconds
	} else {
		route.Attributes.Src = ip.AsSlice()
	}
	data, err := route.MarshalBinary()
	if err == nil {
		_, err = k.roundTrip(newRequest(unix.RTM_NEWROUTE, netlink.Create|netlink.Append|netlink.Acknowledge, data))
	}
	if errors.Is(err, unix.EEXIST) {
		return nil
	}
	return err
}

// hasReturnRoute reports whether a packet from the local address ip to the adjacent address leaves through the interface.
func (k *kernel) hasReturnRoute(ip netip.Addr, index int) bool {
	neighbour := ip.AsSlice()
	neighbour[len(neighbour)-1] ^= 1
	route := rtnetlink.RouteMessage{Family: ipFamily(ip), DstLength: uint8(ip.BitLen()), SrcLength: uint8(ip.BitLen()),
		Attributes: rtnetlink.RouteAttributes{Dst: neighbour}}
	query, err := route.MarshalBinary()
	if err != nil {
		return false
	}
	replies, err := k.roundTrip(newRequest(unix.RTM_GETROUTE, 0, query, encodeAttr(unix.RTA_SRC, ip.AsSlice())))
	if err != nil || len(replies) == 0 || route.UnmarshalBinary(replies[0].Data) != nil {
		return false
	}
	// With a local route, the neighbour is also a floating address, so the check is inconclusive.
	return int(route.Attributes.OutIface) == index || route.Type == unix.RTN_LOCAL
}
