package address

import (
	"fmt"
	"net/netip"
	"time"

	"github.com/jsimonetti/rtnetlink/v2"
	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"
)

// InterfaceAddress is an address of this server, as the kernel reports it.
type InterfaceAddress struct {
	Prefix netip.Prefix
	Index  int   // of its interface
	Flags  uint8 // IFA_F_*
	// IsFloating marks an address that a node has added, and that moves between servers: a deprecated host address with a short lifetime.
	IsFloating bool
}

// ParseInterfaceAddress reads a message of the type RTM_NEWADDR or RTM_DELADDR.
func ParseInterfaceAddress(m netlink.Message) (InterfaceAddress, error) {
	parsed := rtnetlink.AddressMessage{Attributes: &rtnetlink.AddressAttributes{}}
	err := parsed.UnmarshalBinary(m.Data)
	if err != nil {
		return InterfaceAddress{}, err
	}
	ip, isLocal := netip.AddrFromSlice(parsed.Attributes.Local)
	if !isLocal { // if there are both, Address is the other end of a point-to-point link
		ip, _ = netip.AddrFromSlice(parsed.Attributes.Address)
	}
	prefix, lifetime := netip.PrefixFrom(ip, int(parsed.PrefixLength)), parsed.Attributes.CacheInfo
	return InterfaceAddress{Prefix: prefix, Index: int(parsed.Index), Flags: parsed.Flags,
		IsFloating: prefix.IsSingleIP() && lifetime.Preferred == 0 && lifetime.Valid <= uint32(upgradeLifetime/time.Second)}, nil
}

// ListInterfaceAddresses needs no configuration or privileges.
func ListInterfaceAddresses() ([]InterfaceAddress, error) {
	var k kernel
	defer k.close()
	return k.listAddresses()
}

func (k *kernel) listAddresses() (all []InterfaceAddress, _ error) {
	replies, err := k.roundTrip(newRequest(unix.RTM_GETADDR, netlink.Dump, make([]byte, unix.SizeofIfAddrmsg)))
	if err != nil {
		return nil, fmt.Errorf("list the addresses: %w", err)
	}
	for _, m := range replies {
		a, err := ParseInterfaceAddress(m)
		if err == nil { // the library reads only IPv4 and IPv6
			all = append(all, a)
		}
	}
	return all, nil
}
