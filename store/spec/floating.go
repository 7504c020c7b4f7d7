package spec

import (
	"encoding/binary"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"unicode"
)

// MaxFloatingAddresses is the largest number of floating addresses in a cluster.
const MaxFloatingAddresses = 16

var interfaceName = regexp.MustCompile(`^[A-Za-z0-9_][A-Za-z0-9_.-]{0,14}$`)

// FloatingAddress is an IP address that moves between the cluster's servers. SettingAddress lists them.
type FloatingAddress struct {
	IP        netip.Addr
	Bits      int    // network prefix length; 0 if not given
	Interface string // empty = the interface whose network contains IP
}

// FloatingAddresses parses SettingAddress. It returns nil for a value that only a newer version can parse.
func (c *Cluster) FloatingAddresses() []FloatingAddress {
	all, _ := ParseFloatingAddresses(c.Settings[SettingAddress])
	return all
}

// ParseFloatingAddresses reads a list such as "10.0.0.100,2001:db8::100/64@eth1".
func ParseFloatingAddresses(value string) ([]FloatingAddress, error) {
	var all []FloatingAddress
	for entry := range strings.FieldsFuncSeq(value, func(r rune) bool { return r == ',' || unicode.IsSpace(r) }) {
		a, err := parseFloatingAddress(entry)
		switch {
		case err != nil:
			return nil, fmt.Errorf("%s: %w", SettingAddress, err)
		case slices.ContainsFunc(all, func(b FloatingAddress) bool { return a.IP == b.IP }):
			return nil, fmt.Errorf("%s: %s is given twice", SettingAddress, a.IP)
		case len(all) == MaxFloatingAddresses:
			return nil, fmt.Errorf("%s: give at most %d addresses", SettingAddress, MaxFloatingAddresses)
		}
		all = append(all, a)
	}
	return all, nil
}

func parseFloatingAddress(entry string) (FloatingAddress, error) {
	text, name, hasInterface := strings.Cut(entry, "@")
	text, length, hasLength := strings.Cut(text, "/")
	ip, err := netip.ParseAddr(text)
	ip = ip.Unmap()
	network, _ := netip.ParsePrefix(ip.String() + "/" + length)
	switch {
	case err != nil || ip.Zone() != "":
		return FloatingAddress{}, fmt.Errorf("%q is not an IP address like 10.0.0.100 or 10.0.0.100@eth1", clip(entry))
	case !ip.IsGlobalUnicast():
		return FloatingAddress{}, fmt.Errorf("%s cannot move between servers; choose a free address in their network", ip)
	case hasInterface && !interfaceName.MatchString(name):
		return FloatingAddress{}, fmt.Errorf("%q is not the name of an interface, like eth1", clip(name))
	case hasLength && network.Bits() < 1:
		return FloatingAddress{}, fmt.Errorf("%q is not a valid prefix length; write a number from 1 to %d", clip(length), ip.BitLen())
	case hasLength && !hasInterface:
		return FloatingAddress{}, fmt.Errorf("write %s without /%s, or name the interface: %s@eth1", ip, length, network)
	case IsReservedAddress(ip, network):
		return FloatingAddress{}, fmt.Errorf("%s is the network or broadcast address of %s; choose another", ip, network.Masked())
	}
	return FloatingAddress{IP: ip, Bits: max(network.Bits(), 0), Interface: name}, nil
}

// IsReservedAddress reports whether ip is the first or last address of an IPv4 network that has a broadcast address.
func IsReservedAddress(ip netip.Addr, network netip.Prefix) bool {
	if !ip.Is4() || !network.IsValid() || network.Bits() > 30 {
		return false
	}
	mask := ^uint32(0) >> network.Bits()
	host := binary.BigEndian.Uint32(ip.AsSlice()) & mask
	return host == 0 || host == mask
}

func normalizeFloatingAddresses(value string) (string, error) {
	all, err := ParseFloatingAddresses(value)
	var entries []string
	for _, a := range all {
		text := a.IP.String()
		if a.Bits > 0 {
			text = netip.PrefixFrom(a.IP, a.Bits).String()
		}
		entries = append(entries, strings.TrimSuffix(text+"@"+a.Interface, "@"))
	}
	return strings.Join(entries, ","), err
}
