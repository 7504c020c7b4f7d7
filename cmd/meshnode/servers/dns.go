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
	"meshnode/node/api"
	"meshnode/node/host/dns"
)

// ListHosts returns the names of the apps' sites that can be looked up.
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

// listAddresses ends with the address of the peer port.
func listAddresses(m api.MemberStatus) (all []netip.Addr) {
	host, _, _ := net.SplitHostPort(m.Addr) // an unknown server has none
	for _, text := range append(slices.Clone(m.IPs), host) {
		if ip, err := netip.ParseAddr(text); err == nil {
			all = append(all, ip)
		}
	}
	return all
}

// resolveLogin finds the public address of a server behind NAT, as at AWS, which does not know it itself.
func resolveLogin(ctx context.Context, addr string, environ []string) []netip.Addr {
	host, _, _ := net.SplitHostPort(addr) // of a context with a certificate
	if login, err := connect.ParseSSHAddress(addr); err == nil {
		host = cmp.Or(login.ReadConfig(ctx, environ)["hostname"], login.Host)
	}
	found, _ := dns.Resolve(ctx, net.DefaultResolver, host) // only a jump host may know the name
	return found
}

// Entrances are the addresses at which visitors can reach a cluster.
type Entrances struct{ all, recommended []netip.Addr }

// FindEntrances takes the addresses of a context too.
func FindEntrances(ctx context.Context, status api.Status, logins, environ []string) (e Entrances) {
	var floating, lasting, peers []netip.Addr
	for _, a := range status.Addresses {
		if ip, err := netip.ParseAddr(a.Address); err == nil {
			floating = append(floating, ip)
		}
	}
	for _, m := range status.Members {
		if own := listAddresses(m); m.Status != "left" && len(own) > 0 {
			if e.all = append(e.all, own...); !m.Temporary {
				lasting, peers = append(lasting, own...), append(peers, own[len(own)-1])
			}
		}
	}
	for _, addr := range logins {
		lasting = append(lasting, resolveLogin(ctx, addr, environ)...)
	}
	e.all = slices.Concat(e.all, floating, lasting)
	for _, choice := range [][]netip.Addr{keepPublic(floating), keepPublic(lasting), floating, peers} {
		if len(e.recommended) == 0 {
			e.recommended = slices.Compact(slices.SortedFunc(slices.Values(choice), netip.Addr.Compare))
		}
	}
	return e
}

// keepPublic leaves out IPv6 if there is IPv4, because an AAAA record that does not work is worse than none.
func keepPublic(ips []netip.Addr) []netip.Addr {
	ips = slices.DeleteFunc(slices.Clone(ips), func(ip netip.Addr) bool { return !dns.IsPublic(ip) })
	if slices.ContainsFunc(ips, netip.Addr.Is4) {
		return slices.DeleteFunc(ips, netip.Addr.Is6)
	}
	return ips
}

// AdviseRecords says what to change so that a name with these addresses leads to the cluster; "" if it does.
func (e Entrances) AdviseRecords(host string, found []netip.Addr) string {
	foreign := slices.DeleteFunc(slices.Clone(found), func(ip netip.Addr) bool { return slices.Contains(e.all, ip) })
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
	lines := []string{advice}
	for _, ip := range e.recommended {
		lines = append(lines, fmt.Sprintf("  %s  %s  %s", host, map[bool]string{true: "A", false: "AAAA"}[ip.Is4()], ip))
	}
	if !slices.ContainsFunc(e.recommended, dns.IsPublic) {
		lines = append(lines, "these addresses are private; for visitors from the internet, use the servers' public ones")
	}
	return strings.Join(lines, "\n")
}
