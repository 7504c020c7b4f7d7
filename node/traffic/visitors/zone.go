package visitors

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"meshnode/mesh"
	"meshnode/node/cluster/advertise"
	"meshnode/node/host/dns"
	"meshnode/node/portable/api"
	"meshnode/node/portable/api/findings"
	"meshnode/node/traffic/nameserver"
)

// warnAfter is how long a living server must be silent at a public address for a finding.
const warnAfter = 10 * time.Second

// host is a permanent server, with the addresses at which visitors reach it.
type host struct {
	name  string
	isUp  bool
	addrs []netip.Addr
}

// FindPublicIPs returns this machine's first public address of each family. appBind is the only one on which apps listen, or "".
func FindPublicIPs(appBind string) (ips []string) {
	bound, err := netip.ParseAddr(appBind)
	if err == nil && dns.IsPublic(bound) {
		return []string{bound.String()}
	}
	if err == nil && !bound.IsUnspecified() {
		return nil
	}
	own := listOwnAddresses()
	for _, isOfFamily := range []func(netip.Addr) bool{netip.Addr.Is4, netip.Addr.Is6} {
		i := slices.IndexFunc(own, func(ip netip.Addr) bool { return isOfFamily(ip) && dns.IsPublic(ip) })
		if i >= 0 {
			ips = append(ips, own[i].String())
		}
	}
	return ips
}

func listOwnAddresses() []netip.Addr {
	machine, _ := advertise.ReadHost() // on an error there are none, which is a finding
	return machine.ListGood()
}

// listHosts returns the permanent servers by name, with the addresses that doctor and the advice on records also use.
func listHosts(members map[string]mesh.Member) (hosts []host) {
	var status api.Status
	for name, m := range members {
		if m.IsTemporary() || m.Status == mesh.Left {
			continue
		}
		hosts = append(hosts, host{name: name, isUp: m.Status.Up()})
		status.Members = append(status.Members,
			api.MemberStatus{Node: name, Addr: m.Addr, Tags: m.Tags, Visitors: api.Visitors{PublicIPs: m.PublicIPs}})
	}
	slices.SortFunc(hosts, func(a, b host) int { return cmp.Compare(a.name, b.name) })
	addrs := status.ListNameServers()
	for i, h := range hosts {
		hosts[i].addrs = addrs[h.name]
	}
	return hosts
}

// candidate is a server that answers, with the addresses at which it does.
type candidate struct {
	nameserver.Host
	nameserver.State
}

// listCandidates returns this server first.
func (m *Monitor) listCandidates(hosts []host, own nameserver.State, now time.Time) []candidate {
	self := candidate{nameserver.Host{Label: labelServer(m.opts.Cluster.Node)}, own}
	var peers []candidate
	for _, h := range hosts {
		if h.name == m.opts.Cluster.Node {
			self.Addrs = h.addrs
			continue
		}
		peer := candidate{Host: nameserver.Host{Label: labelServer(h.name)}}
		for _, addr := range h.addrs {
			state := m.probed[probeTarget{h.name, addr}]
			if state.isHeard(now) {
				peer.Addrs, peer.State = append(peer.Addrs, addr), state.State
			} else if addr.Is6() && !own.HasIPv6 && peer.HasIPv6 { // this server cannot check it, so it takes the peer's word
				peer.Addrs = append(peer.Addrs, addr)
			}
		}
		if len(peer.Addrs) > 0 {
			peers = append(peers, peer)
		}
	}
	// Its IPv6 address is second, and is named only if that network is shown to work. A broken AAAA record is worse than none.
	if len(self.Addrs) > 1 && !own.HasIPv6 {
		self.Addrs = self.Addrs[:1]
	}
	return append([]candidate{self}, peers...)
}

// labelServer returns the label of a server's name as a name server. A node's own name may be no valid label.
func labelServer(node string) string { return fmt.Sprintf("ns-%08x", hashNames(node)) }

// chooseServers returns the servers that should get visitors. If there are none, it returns those that stay, and else all.
func chooseServers(all []candidate) []candidate {
	for _, isChosen := range []func(candidate) bool{
		func(c candidate) bool { return c.IsWell },
		func(c candidate) bool { return c.Score < scoreStopping },
	} {
		chosen := slices.DeleteFunc(slices.Clone(all), func(c candidate) bool { return !isChosen(c) || len(c.Addrs) == 0 })
		if len(chosen) > 0 {
			return chosen
		}
	}
	return all
}

// publishZone has the name server answer for name, or closes it without one. It fills in what follows from that.
func (m *Monitor) publishZone(name string, hosts []host, next *snapshot, now time.Time) {
	if name == "" {
		m.server.Close()
		return
	}
	own := nameserver.State{Score: next.report.Score, Apps: next.report.Apps, Index: next.report.Index}
	// An isolated server still names itself, as the only one. But the others must not, in the moment in which its link returns.
	own.IsWell = next.reason == "" && !next.isIsolated
	for target, state := range m.probed {
		own.HasIPv6 = own.HasIPv6 || (target.addr.Is6() && state.isHeard(now))
	}
	all := m.listCandidates(hosts, own, now)
	zone := nameserver.Zone{Name: name, Own: own}
	for _, c := range all {
		zone.Servers = append(zone.Servers, c.Host)
	}
	isNamed := false
	for _, c := range chooseServers(all) {
		zone.Addrs, isNamed = append(zone.Addrs, c.Addrs...), isNamed || c.Label == all[0].Label
	}
	if isNamed {
		next.namedAt = now
	}
	next.hasRelief = next.hasRelief || !isNamed
	next.warnings = m.listSilentServers(hosts, now)
	err := m.server.Publish(zone, findListenAddresses(hosts, m.opts.Cluster.Node))
	if err != nil {
		next.warnings = append(next.warnings, findings.DNSPortClosed.New(findings.Subject(m.opts.Cluster.Node), err))
	}
}

// findListenAddresses avoids the wildcard address, with which a local resolver such as systemd-resolved would conflict.
func findListenAddresses(hosts []host, self string) []netip.Addr {
	own := listOwnAddresses()
	i := slices.IndexFunc(hosts, func(h host) bool { return h.name == self })
	isBehindNAT := i < 0 || slices.ContainsFunc(hosts[i].addrs, func(ip netip.Addr) bool { return !slices.Contains(own, ip) })
	if isBehindNAT {
		return own
	}
	return hosts[i].addrs
}

func (m *Monitor) listSilentServers(hosts []host, now time.Time) (warnings []api.Warning) {
	for _, h := range hosts {
		if h.isUp && len(h.addrs) == 0 {
			warnings = append(warnings, findings.DNSNoAddress.New(findings.Subject(h.name)))
		}
		if len(h.addrs) == 0 {
			continue
		}
		// Only the first address matters: without IPv6, visitors still reach the server.
		since := m.probed[probeTarget{h.name, h.addrs[0]}].silentSince
		if !since.IsZero() && now.Sub(since) >= warnAfter {
			warnings = append(warnings,
				findings.DNSSilent.New(findings.About{Subject: h.name, Nodes: []string{m.opts.Cluster.Node}}, h.addrs[0]))
		}
	}
	return warnings
}
