package servers

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"meshnode/cmd/meshnode/connect"
	"meshnode/node/host/dns"
	"meshnode/node/portable/api"
)

// ListHosts returns the sorted, unique domain names of the apps' sites.
func ListHosts(apps []api.AppStatus) (hosts []string) {
	for _, app := range apps {
		for _, address := range app.URLs {
			if u, err := url.Parse(address); err == nil && dns.IsDomain(u.Hostname()) {
				hosts = append(hosts, u.Hostname())
			}
		}
	}
	slices.Sort(hosts)
	return slices.Compact(hosts)
}

// listAddresses returns a member's IP addresses. The address used by its peers comes last.
func listAddresses(m api.MemberStatus) (all []netip.Addr) {
	host, _, _ := net.SplitHostPort(m.Addr) // empty for an unknown server
	for _, text := range append(slices.Clone(m.IPs), host) {
		if ip, err := netip.ParseAddr(text); err == nil {
			all = append(all, ip)
		}
	}
	return all
}

// resolveLogin resolves the host that the client connects to. A server behind NAT, as on AWS, does not know this public address.
func resolveLogin(ctx context.Context, addr string, environ []string) []netip.Addr {
	host, _, _ := net.SplitHostPort(addr) // certificate-based contexts store host:port
	if login, err := connect.ParseSSHAddress(addr); err == nil {
		host = cmp.Or(login.ReadConfig(ctx, environ)["hostname"], login.Host)
	}
	found, _ := dns.Resolve(ctx, net.DefaultResolver, host) // the name may resolve only on a jump host
	return found
}

// IngressAddrs are the IP addresses at which visitors can reach a cluster.
type IngressAddrs struct {
	all, recommended []netip.Addr
	// Alias is the cluster's own DNS name, to which sites should lead; "" for address records.
	Alias string
}

// FindIngressAddrs collects the cluster's floating IPs, its servers' IPs, and the IPs of logins (server addresses saved on the client).
func FindIngressAddrs(ctx context.Context, status api.Status, logins, environ []string) (ingress IngressAddrs) {
	var floating, permanent, peerIPs []netip.Addr
	for _, a := range status.Addresses {
		if ip, err := netip.ParseAddr(a.Address); err == nil {
			floating = append(floating, ip)
		}
	}
	for _, m := range status.Members {
		if ips := listAddresses(m); m.Status != "left" && len(ips) > 0 {
			ingress.all = slices.Concat(ingress.all, ips, api.ListPublicAddresses(m.Tags, m.PublicIPs))
			if !m.Temporary {
				permanent, peerIPs = append(permanent, ips...), append(peerIPs, ips[len(ips)-1])
			}
		}
	}
	for _, addr := range logins {
		permanent = append(permanent, resolveLogin(ctx, addr, environ)...)
	}
	ingress.all = slices.Concat(ingress.all, floating, permanent)
	// Recommend the first non-empty group.
	for _, choice := range [][]netip.Addr{filterPublic(floating), filterPublic(permanent), floating, peerIPs} {
		if len(ingress.recommended) == 0 {
			ingress.recommended = slices.Compact(slices.SortedFunc(slices.Values(choice), netip.Addr.Compare))
		}
	}
	return ingress
}

// filterPublic returns the public addresses. It omits IPv6 if there is IPv4, because a broken AAAA record is worse than none.
func filterPublic(ips []netip.Addr) []netip.Addr {
	ips = slices.DeleteFunc(slices.Clone(ips), func(ip netip.Addr) bool { return !dns.IsPublic(ip) })
	if slices.ContainsFunc(ips, netip.Addr.Is4) {
		return slices.DeleteFunc(ips, netip.Addr.Is6)
	}
	return ips
}

// LeadsHere reports whether one of a host's addresses is the cluster's.
func (ingress IngressAddrs) LeadsHere(found []netip.Addr) bool {
	return slices.ContainsFunc(found, func(ip netip.Addr) bool { return slices.Contains(ingress.all, ip) })
}

// AdviseRecords describes the DNS changes that point host, which resolves to found, at the cluster. It returns "" if none are needed.
func (ingress IngressAddrs) AdviseRecords(host string, found []netip.Addr) string {
	foreign := slices.DeleteFunc(slices.Clone(found), func(ip netip.Addr) bool { return slices.Contains(ingress.all, ip) })
	advice := host + " has no address yet; add at your DNS provider:"
	switch {
	case len(found) == 0:
	case len(foreign) == 0:
		return ""
	case len(foreign) < len(found):
		return fmt.Sprintf("%s also leads to %s; unless that is one of these servers, delete its DNS record", host, joinAddresses(foreign))
	default:
		advice = fmt.Sprintf("%s leads to %s; unless that is your CDN or load balancer, replace its DNS records with:", host,
			joinAddresses(foreign))
	}
	if ingress.Alias == host { // the delegation is all that it needs
		return strings.TrimSuffix(advice, "; add at your DNS provider:")
	}
	lines := []string{advice}
	if ingress.Alias != "" {
		lines = append(lines, dns.FormatAlias(host, ingress.Alias))
		if !dns.IsBareDomain(host) {
			return strings.Join(lines, "\n")
		}
		lines = append(lines, "or without those, although a server that is off then keeps its visitors:")
	}
	for _, ip := range ingress.recommended {
		lines = append(lines, dns.FormatAddress(host, ip))
	}
	if !slices.ContainsFunc(ingress.recommended, dns.IsPublic) {
		lines = append(lines, "these addresses are private; for visitors from the internet, use the servers' public ones")
	}
	return strings.Join(lines, "\n")
}
