package doctor

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync"

	"meshnode/mesh/peerport"
	"meshnode/node/portable/api"
)

// checkLink runs all checks between this server and a peer. observed is the IP that the peer was seen at, if it differs from addr.
func (p prober) checkLink(ctx context.Context, name, addr string, observed netip.Addr) probeResult {
	var mtuChecks, natChecks []api.Check
	var wg sync.WaitGroup
	wg.Go(func() { mtuChecks = p.checkMTU(ctx, name, addr) })
	wg.Go(func() { natChecks = p.checkObservedAddr(ctx, name, addr, observed) })
	result := p.probePeer(ctx, name, addr)
	wg.Wait()
	if len(natChecks) > 0 && slices.ContainsFunc(result.checks, matchFinding("tcp", p.self.Name)) {
		result.checks = natChecks
	}
	if slices.ContainsFunc(mtuChecks, matchFinding("mtu", p.self.Name)) { // the MTU problem explains the missing response
		result.checks = slices.DeleteFunc(result.checks, func(c api.Check) bool { return c.Subject == "answer" })
	}
	result.checks = append(result.checks, mtuChecks...)
	return result
}

func matchFinding(subject, node string) func(api.Check) bool {
	return func(c api.Check) bool { return c.State == api.CheckFinding && c.Subject == subject && c.Node == node }
}

// checkObservedAddr returns a failed check if the peer responds at the observed IP. The caller uses it only if addr is unreachable.
func (p prober) checkObservedAddr(ctx context.Context, name, addr string, observed netip.Addr) []api.Check {
	advertised, err := netip.ParseAddrPort(addr)
	if err != nil || !observed.IsValid() || observed == advertised.Addr() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	conn, err := p.peerPort.Dial(ctx, peerport.API, netip.AddrPortFrom(observed, advertised.Port()).String())
	if err != nil {
		return nil
	}
	defer conn.Close()
	if peer, _ := peerport.PeerOf(conn); peer.Name != name {
		return nil
	}
	return []api.Check{failed("address", name,
		fmt.Sprintf("%s advertises %s, which %s cannot reach, and answers at %s: it is behind NAT, or on another network",
			name, addr, p.self.Name, observed),
		fmt.Sprintf("start %s with -advertise %s", name, observed))}
}

// explainNAT replaces the failed inbound TCP and UDP checks if the peer sees this server at a translated, unadvertised address.
func (p prober) explainNAT(checks []api.Check, peer string, local net.Addr, from string) []api.Check {
	seen, err := netip.ParseAddrPort(from)
	hasSeenIP := func(addr string) bool {
		parsed, _ := netip.ParseAddrPort(addr)
		return parsed.Addr().Unmap() == seen.Addr().Unmap()
	}
	if err != nil ||
		hasSeenIP(local.String()) ||
		hasSeenIP(p.addr) ||
		!slices.ContainsFunc(checks, matchFinding("tcp", peer)) {
		return checks
	}
	checks = slices.DeleteFunc(checks, matchFinding("tcp", peer))
	checks = slices.DeleteFunc(checks, matchFinding("udp", p.self.Name))
	_, port, _ := net.SplitHostPort(p.addr)
	ip := seen.Addr().Unmap()
	return append(checks, failed("address", p.self.Name,
		fmt.Sprintf("%s is behind NAT: it advertises %s, which %s cannot reach, and its connections come from %s",
			p.self.Name, p.addr, peer, ip),
		fmt.Sprintf("start %s with -advertise %s; that address must forward port %s to it, TCP and UDP", p.self.Name, ip, port)))
}

func (d *Doctor) checkAdvertisedAddr() []api.Check {
	if !d.opts.Joiner.LacksAddress() {
		return nil
	}
	node := d.opts.Joiner.Cluster.Node
	return []api.Check{failed("address", node,
		fmt.Sprintf("%s advertises %s, and none of its interfaces has that address", node, d.opts.Joiner.Addr),
		"bring up its tunnel or interface; if the address is gone for good, give -join an address that this server can reach")}
}
