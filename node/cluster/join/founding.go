package join

import (
	"net"
	"net/netip"
	"slices"

	"meshnode/node/portable/api"
	"meshnode/node/portable/config"
)

// founds reports whether a new server with these settings may found a cluster: without an address to join, or when the first one is its
// own, so that the same command line works on every server.
func founds(s config.Settings) bool {
	return !s.Temporary && (len(s.Join) == 0 || own(s.Join[0], s))
}

// own reports whether a join address, resolved now, is this server's.
func own(addr string, s config.Settings) bool { return ownForms(addr, resolve(addr), s) }

// ownForms is the same with the "ip:port" forms of the address.
func ownForms(addr string, forms []string, s config.Settings) bool {
	_, port, err := net.SplitHostPort(addr)
	if err != nil {
		return false
	}
	if s.Advertise == addr {
		return true
	}
	bindHost, bindPort, _ := net.SplitHostPort(s.Bind)
	if _, p, err := net.SplitHostPort(s.Advertise); err == nil && port == p && bindPort != p {
		bindPort = p // behind a port mapping
	}
	if port != bindPort {
		return false
	}
	mine := localIPs(bindHost)
	if h, _, err := net.SplitHostPort(s.Advertise); err == nil {
		if ip := net.ParseIP(h); ip != nil {
			mine = append(mine, ip)
		}
	}
	// A socket on all addresses answers on the whole loopback network, where Debian puts the server's own name.
	everywhere := bindHost == "" || net.ParseIP(bindHost).IsUnspecified()
	return slices.ContainsFunc(forms, func(form string) bool {
		at, err := netip.ParseAddrPort(form)
		return err == nil && (everywhere && at.Addr().IsLoopback() || slices.ContainsFunc(mine, net.IP(at.Addr().AsSlice()).Equal))
	})
}

// localIPs are the addresses that a socket bound to host answers on.
func localIPs(host string) []net.IP {
	if ip := net.ParseIP(host); ip != nil && !ip.IsUnspecified() {
		return []net.IP{ip}
	}
	ips := []net.IP{net.IPv4(127, 0, 0, 1), net.IPv6loopback}
	addrs, err := net.InterfaceAddrs()
	if err != nil {
		return ips
	}
	for _, a := range addrs {
		if n, ok := a.(*net.IPNet); ok {
			ips = append(ips, n.IP)
		}
	}
	return ips
}

// yields reports whether this server, as it describes itself in mine, must give up its own cluster for the one of theirs: it has just
// founded it, nothing is in it, and the other is older or larger. Of two that are equally new the one with the smaller identity stays.
func yields(mine, theirs api.Hello) bool {
	if mine.Cluster == "" || theirs.Cluster == "" || mine.Cluster == theirs.Cluster {
		return false
	}
	if !mine.Fresh || mine.Configured || mine.Members > 1 {
		return false
	}
	if theirs.Fresh && !theirs.Configured && theirs.Members <= 1 {
		return theirs.Cluster < mine.Cluster
	}
	return true
}
