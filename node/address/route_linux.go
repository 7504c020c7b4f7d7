package address

import (
	"errors"
	"net/netip"
	"slices"
	"time"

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
	ip := address.Addr()
	expiry := encodeAttr(unix.RTA_PREFSRC, ip.AsSlice())
	if ip.Is6() {
		expiry = encodeAttr(unix.RTA_EXPIRES, encodeUint32(int(ttl/time.Second)))
	}
	header := []byte{ipFamily(ip), byte(address.Bits()), 0, 0, unix.RT_TABLE_MAIN, unix.RTPROT_STATIC, unix.RT_SCOPE_LINK, unix.RTN_UNICAST}
	_, err := k.roundTrip(newRequest(unix.RTM_NEWROUTE, netlink.Create|netlink.Append|netlink.Acknowledge, header, encodeUint32(0),
		encodeAttr(unix.RTA_DST, address.Masked().Addr().AsSlice()), encodeAttr(unix.RTA_OIF, encodeUint32(index)),
		encodeAttr(unix.RTA_PRIORITY, encodeUint32(routeMetric)), expiry))
	if errors.Is(err, unix.EEXIST) {
		return nil
	}
	return err
}

// hasReturnRoute reports whether a packet from the local address ip to the adjacent address leaves through the interface.
func (k *kernel) hasReturnRoute(ip netip.Addr, index int) bool {
	neighbour := ip.AsSlice()
	neighbour[len(neighbour)-1] ^= 1
	header := slices.Concat([]byte{ipFamily(ip), byte(ip.BitLen()), byte(ip.BitLen())}, make([]byte, unix.SizeofRtMsg-3))
	replies, err := k.roundTrip(newRequest(unix.RTM_GETROUTE, 0, header, encodeAttr(unix.RTA_DST, neighbour),
		encodeAttr(unix.RTA_SRC, ip.AsSlice())))
	if err != nil || len(replies) == 0 {
		return false
	}
	d, err := newAttrDecoder(replies[0], unix.SizeofRtMsg)
	if err != nil {
		return false
	}
	for d.Next() {
		if d.Type() == unix.RTA_OIF && int(d.Uint32()) == index {
			return true
		}
	}
	const typeOffset = 7
	return replies[0].Data[typeOffset] == unix.RTN_LOCAL // the neighbour is also a floating address, so the check is inconclusive
}
