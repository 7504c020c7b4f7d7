package advertise

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	"meshnode/node/host/dns"
)

// Address is an address on one of this server's interfaces.
type Address struct {
	Prefix    netip.Prefix // Prefix is the address with the length of its network.
	Interface string
	Down      bool // Down means that the interface is switched off.
	Default   bool // Default means that the interface has the default route.
	Expiring  bool // Expiring means deprecated, or temporary (RFC 8981).
}

// Host lists a server's addresses in the kernel's order, without floating and link-local ones.
type Host []Address

// isVirtualBridge reports whether a belongs to a container or VM network. Other servers often have the same address.
func (a Address) isVirtualBridge() bool {
	names := []string{"docker", "br-", "podman", "cni", "virbr", "lxcbr", "lxdbr", "incusbr", "vboxnet", "vmnet", "veth",
		"flannel", "cali", "vxlan.calico", "tunl", "cilium_", "weave", "kube-", "nodelocaldns"}
	return !a.Default && slices.ContainsFunc(names, func(name string) bool { return strings.HasPrefix(a.Interface, name) })
}

func (a Address) isLastResort() bool { return a.Down || a.Expiring || a.isVirtualBridge() }

func (a Address) isPublic() bool { return dns.IsPublic(a.Prefix.Addr()) }

// compareAddresses sorts the better address first. The flaws are listed from worst to mildest.
func compareAddresses(a, b Address) int {
	flaws := func(a Address) []bool {
		return []bool{a.Down, a.isVirtualBridge(), a.Expiring, a.isPublic(), a.Prefix.Addr().Is6(), !a.Default, a.Prefix.IsSingleIP()}
	}
	return slices.CompareFunc(flaws(a), flaws(b), func(x, y bool) int {
		switch {
		case x == y:
			return 0
		case x:
			return 1
		}
		return -1
	})
}

func (h Host) findBest(matches func(Address) bool) netip.Addr {
	found := slices.DeleteFunc(slices.Clone(h), func(a Address) bool { return a.Down || !matches(a) })
	if len(found) == 0 {
		return netip.Addr{}
	}
	return slices.MinFunc(found, compareAddresses).Prefix.Addr()
}

// ListGood returns the addresses that are suitable for advertising, best first.
func (h Host) ListGood() (good []netip.Addr) {
	for _, a := range slices.SortedStableFunc(slices.Values(h), compareAddresses) {
		if !a.isLastResort() {
			good = append(good, a.Prefix.Addr())
		}
	}
	return good
}

func (h Host) findGood() netip.Addr {
	return h.findBest(func(a Address) bool { return !a.isLastResort() })
}

func (h Host) findByIP(ip netip.Addr) (Address, bool) {
	i := slices.IndexFunc(h, func(a Address) bool { return a.Prefix.Addr() == ip })
	if i < 0 {
		return Address{}, false
	}
	return h[i], true
}

// Has reports whether ip is a non-floating address of this server.
func (h Host) Has(ip netip.Addr) bool {
	_, ok := h.findByIP(ip)
	return ok || ip.IsLoopback()
}

func (h Host) findGoodInSubnet(ip netip.Addr) netip.Addr {
	return h.findBest(func(a Address) bool { return !a.isLastResort() && a.Prefix.Contains(ip) })
}

// findStable maps a connection's local address, which may be temporary (IPv6) or floating, to one fit to advertise, or the zero value.
func (h Host) findStable(local netip.Addr) netip.Addr {
	a, ok := h.findByIP(local)
	switch {
	case !ok:
		return h.findGoodInSubnet(local)
	case a.Expiring:
		return cmp.Or(h.findGoodInSubnet(local), h.findBest(func(b Address) bool {
			return !b.Expiring &&
				b.Interface == a.Interface &&
				b.Prefix.Addr().Is6() == local.Is6() &&
				b.isPublic() == a.isPublic()
		}), local)
	}
	return local
}

// Route is the source and destination of the route to a join address.
type Route struct{ From, To netip.Addr }

// Startup is the input to Choose.
type Startup struct {
	Stored      netip.Addr     // Stored is the address of the last run, if any.
	Member      bool           // Member means that the server belongs to a cluster.
	JoinChanged bool           // JoinChanged means that -join has changed since the address was stored.
	Routes      func() []Route // Routes may block on DNS, so it is called only when needed.
}

// Choose returns the address to advertise at startup.
func (h Host) Choose(s Startup) netip.Addr {
	hasStored := h.Has(s.Stored)
	if hasStored && !s.JoinChanged {
		return s.Stored
	}
	// A member that lacks its stored address ignores route sources: a tunnel that is down looks like a route via the public interface.
	lostStored := s.Member && s.Stored.IsValid() && !hasStored
	for _, r := range s.Routes() {
		if _, isLocal := h.findByIP(r.To); isLocal {
			return r.To
		}
		if ip := h.findStable(r.From); ip.IsValid() && !lostStored {
			return ip
		}
	}
	switch {
	case lostStored:
		return cmp.Or(h.findGoodInSubnet(s.Stored), s.Stored)
	case hasStored:
		return s.Stored
	}
	return cmp.Or(h.findBest(func(Address) bool { return true }), netip.AddrFrom4([4]byte{127, 0, 0, 1}))
}
