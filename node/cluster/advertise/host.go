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

// isGuestBridge reports whether the address belongs to a network of containers or virtual machines. Other servers often have
// the same one.
func (a Address) isGuestBridge() bool {
	names := []string{"docker", "br-", "podman", "cni", "virbr", "lxcbr", "lxdbr", "incusbr", "vboxnet", "vmnet", "veth",
		"flannel", "cali", "vxlan.calico", "tunl", "cilium_", "weave", "kube-", "nodelocaldns"}
	return !a.Default && slices.ContainsFunc(names, func(name string) bool { return strings.HasPrefix(a.Interface, name) })
}

// isPoor reports whether the address is a last resort.
func (a Address) isPoor() bool { return a.Down || a.Expiring || a.isGuestBridge() }

func (a Address) isPublic() bool { return dns.IsPublic(a.Prefix.Addr()) }

// compare puts the better address first.
func compare(a, b Address) int {
	flaws := func(a Address) []bool {
		return []bool{a.Down, a.isGuestBridge(), a.Expiring, a.isPublic(), a.Prefix.Addr().Is6(), !a.Default, a.Prefix.IsSingleIP()}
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

// findBest returns the best address that matches, or the zero value.
func (h Host) findBest(matches func(Address) bool) netip.Addr {
	found := slices.DeleteFunc(slices.Clone(h), func(a Address) bool { return a.Down || !matches(a) })
	if len(found) == 0 {
		return netip.Addr{}
	}
	return slices.MinFunc(found, compare).Prefix.Addr()
}

// ListGood returns the addresses that are no last resort, the best first.
func (h Host) ListGood() (good []netip.Addr) {
	for _, a := range slices.SortedStableFunc(slices.Values(h), compare) {
		if !a.isPoor() {
			good = append(good, a.Prefix.Addr())
		}
	}
	return good
}

func (h Host) findGood() netip.Addr { return h.findBest(func(a Address) bool { return !a.isPoor() }) }

func (h Host) find(ip netip.Addr) (Address, bool) {
	i := slices.IndexFunc(h, func(a Address) bool { return a.Prefix.Addr() == ip })
	if i < 0 {
		return Address{}, false
	}
	return h[i], true
}

// Has reports whether ip is an address of this server, and no floating one.
func (h Host) Has(ip netip.Addr) bool {
	_, ok := h.find(ip)
	return ok || ip.IsLoopback()
}

// findNeighbour returns a good address in the network of ip, or the zero value.
func (h Host) findNeighbour(ip netip.Addr) netip.Addr {
	return h.findBest(func(a Address) bool { return !a.isPoor() && a.Prefix.Contains(ip) })
}

// findLasting returns the address to advertise in place of a connection's local one, or the zero value. The kernel prefers temporary
// IPv6 addresses as the source, and may pick a floating one.
func (h Host) findLasting(local netip.Addr) netip.Addr {
	a, ok := h.find(local)
	switch {
	case !ok:
		return h.findNeighbour(local)
	case a.Expiring:
		return cmp.Or(h.findNeighbour(local), h.findBest(func(b Address) bool {
			return !b.Expiring && b.Interface == a.Interface && b.Prefix.Addr().Is6() == local.Is6() && b.isPublic() == a.isPublic()
		}), local)
	}
	return local
}

// Route is the way to a join address.
type Route struct{ From, To netip.Addr }

// Start is what a starting node knows.
type Start struct {
	Stored  netip.Addr     // Stored is the address of the last run, if any.
	Member  bool           // Member means that the server belongs to a cluster.
	NewJoin bool           // NewJoin means that -join has changed since the address was stored.
	Routes  func() []Route // Routes may wait for DNS, so it is called only where it matters.
}

// Choose returns the address to start with.
func (h Host) Choose(s Start) netip.Addr {
	held := h.Has(s.Stored)
	if held && !s.NewJoin {
		return s.Stored
	}
	awaited := s.Member && s.Stored.IsValid() && !held
	for _, r := range s.Routes() {
		if _, own := h.find(r.To); own {
			return r.To
		}
		if ip := h.findLasting(r.From); ip.IsValid() && !awaited {
			return ip
		}
	}
	switch {
	case awaited:
		return cmp.Or(h.findNeighbour(s.Stored), s.Stored)
	case held:
		return s.Stored
	}
	return cmp.Or(h.findBest(func(Address) bool { return true }), netip.AddrFrom4([4]byte{127, 0, 0, 1}))
}
