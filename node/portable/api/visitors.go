package api

import (
	"maps"
	"net/netip"
	"slices"
)

// Values of Visitors.NoVisitors.
const (
	VisitorsStopping = "stopping"
	VisitorsDrained  = "drained"
	VisitorsNoLink   = "no_public_link"
	VisitorsCutOff   = "cut_off"
	VisitorsFull     = "full"
)

// Visitors is a server's own verdict on whether clients should be sent to it.
type Visitors struct {
	NoVisitors string   `json:"no_visitors,omitempty"` // why not: `stopping`, `drained`, `no_public_link`, `cut_off` or `full`
	InDNS      bool     `json:"in_dns,omitempty"`      // the setting `dns` leads to it, or browsers may still have cached that
	PublicIPs  []string `json:"public_ips,omitempty"`  // the public addresses of its interfaces, one of each family
}

// VisitorReport is what a server tells a peer that compares itself with it.
type VisitorReport struct {
	Score uint32 `json:"score"` // lower is better
	Apps  uint32 `json:"apps"`  // differs between servers that know different versions of the apps
	Index uint64 `json:"index"` // of its configuration
	// Heard and Silent are the servers that it probes at their public addresses.
	Heard  []string `json:"heard,omitempty"`
	Silent []string `json:"silent,omitempty"`
}

// ListPublicAddresses returns where visitors reach a server, IPv4 first. The tags ipv4 and ipv6 replace the addresses of its interfaces, as
// is needed behind NAT. A tag that is no address, such as "off", leaves its family out. Without an IPv4 address or that tag, there are
// none: the server is probably behind NAT, and IPv6 alone would keep most visitors out.
func ListPublicAddresses(tags map[string]string, publicIPs []string) (addrs []netip.Addr) {
	for _, family := range []struct {
		tag     string
		matches func(netip.Addr) bool
	}{{"ipv4", netip.Addr.Is4}, {"ipv6", netip.Addr.Is6}} {
		texts := publicIPs
		if tags[family.tag] != "" {
			texts = []string{tags[family.tag]}
		}
		i := slices.IndexFunc(texts, func(text string) bool {
			addr, err := netip.ParseAddr(text)
			return err == nil && family.matches(addr)
		})
		if i >= 0 {
			addrs = append(addrs, netip.MustParseAddr(texts[i]))
		}
	}
	if tags["ipv4"] == "" && !slices.ContainsFunc(addrs, netip.Addr.Is4) {
		return nil
	}
	return addrs
}

// ListNameServers returns the addresses of each permanent server that is a member, by its name: the public ones, or if no server has any,
// those that they use among themselves.
func (s Status) ListNameServers() map[string][]netip.Addr {
	public, private := make(map[string][]netip.Addr), make(map[string][]netip.Addr)
	for _, m := range s.Members {
		if m.Temporary || m.Status == "left" {
			continue
		}
		addrs := ListPublicAddresses(m.Tags, m.PublicIPs)
		if len(addrs) > 0 {
			public[m.Node] = addrs
		}
		peerAddr, err := netip.ParseAddrPort(m.Addr)
		if err == nil {
			private[m.Node] = []netip.Addr{peerAddr.Addr()}
		}
	}
	if len(public) > 0 {
		return public
	}
	return private
}

// ListNameServerAddresses returns the first address of each of ListNameServers, in the order of their names.
func (s Status) ListNameServerAddresses() (addrs []netip.Addr) {
	servers := s.ListNameServers()
	for _, node := range slices.Sorted(maps.Keys(servers)) {
		addrs = append(addrs, servers[node][0])
	}
	return addrs
}
