package servers

import (
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"sync"

	"meshnode/cmd/meshnode/servers/setup"
	"meshnode/node/host/dns"
	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

// network maps each server to the address at which the other servers would reach it.
type network map[*server]setup.Target

// blockedSources maps each server to the source addresses that cannot reach it.
type blockedSources map[*server][]netip.Addr

// listPeers returns the members and the new servers, starting with the server that the others join.
func (a *addOperation) listPeers() []*server { return slices.Concat(a.members, a.newServers) }

// connectServers has each server's setup agent probe the others to find a working network, or reports which firewall blocks it.
func (a *addOperation) connectServers() error {
	if len(a.newServers) == 0 {
		return nil
	}
	targets := network{}
	for _, s := range a.listPeers() {
		targets[s] = a.findTarget(s)
	}
	err := forEach(a.newServers, func(s *server) error {
		if targets[s].Token == "" {
			return nil
		}
		return runOnAgent(s, setup.Listen, targets[s])
	})
	var blocked blockedSources
	if err == nil && len(targets) > 1 {
		blocked, err = a.chooseNetwork(targets)
	}
	if err == nil && a.OpenFirewall {
		if err = forEach(a.listPeers(), func(s *server) error { return a.openFirewall(s, blocked[s]) }); err == nil && len(blocked) > 0 {
			blocked, _, err = a.probeNetwork(a.network)
		}
	}
	if err == nil {
		err = forEach(a.listPeers(), func(s *server) error { return a.checkFirewall(s, blocked[s]) })
	}
	if err != nil || len(a.members) == 0 {
		return err
	}
	return forEach(a.newServers, a.checkLinksToMembers)
}

// findTarget returns the address to probe; its IP is unspecified if not yet chosen. A new server gets a token to echo as identification.
func (a *addOperation) findTarget(s *server) setup.Target {
	if addr, err := netip.ParseAddrPort(s.memberStatus().Addr); err == nil {
		return setup.Target{Addr: addr}
	}
	settings := a.startupSettings(s)
	addr, err := netip.ParseAddrPort(settings.Advertise)
	if err != nil {
		addr, _ = netip.ParseAddrPort(regexp.MustCompile("^:").ReplaceAllString(settings.Bind, "0.0.0.0:")) // Bind is already normalized
	}
	return setup.Target{Addr: addr, Token: rand.Text()}
}

// listNetworks returns a candidate network for each address of the first server to which all other servers have a route.
func (a *addOperation) listNetworks(targets network) (all []network, _ error) {
	first := a.listPeers()[0]
	var addresses []netip.Addr
	if addr := targets[first].Addr.Addr(); !addr.IsUnspecified() {
		addresses = append(addresses, addr)
	}
	if len(addresses) == 0 || (len(a.lastStatus.Members) == 1 && first.Variables["advertise"] == "") { // a lone server can switch addresses
		addresses = slices.Compact(append(addresses, first.Addresses...))
	}
	for _, ip := range addresses {
		n, isComplete := maps.Clone(targets), true
		n.setAddress(first, ip)
		for s, t := range n {
			if !t.Addr.Addr().IsUnspecified() {
				continue
			}
			sources, err := callAgent(s, setup.FindSources, []netip.Addr{ip})
			if err != nil {
				return nil, s.prefixError(err)
			}
			n.setAddress(s, sources[0])
			isComplete = isComplete && sources[0].IsValid() && sources[0] != ip
		}
		if isComplete {
			all = append(all, n)
		}
	}
	return all, nil
}

func (n network) setAddress(s *server, ip netip.Addr) {
	n[s] = setup.Target{Addr: netip.AddrPortFrom(ip, n[s].Addr.Port()), Token: n[s].Token}
}

// isMixed reports whether some addresses are public and some private, which seldom works in both directions.
func (n network) isMixed() bool {
	kinds := map[bool]bool{}
	for _, t := range n {
		kinds[dns.IsPublic(t.Addr.Addr())] = true
	}
	return len(kinds) > 1
}

// chooseNetwork sets a.network to the first fully connected candidate, or else prefers one where SSH works, which suggests a firewall.
func (a *addOperation) chooseNetwork(targets network) (best blockedSources, _ error) {
	candidates, err := a.listNetworks(targets)
	if err != nil {
		return nil, err
	}
	bestReachesSSH := false
	for _, n := range candidates {
		blocked, reachesSSH, err := a.probeNetwork(n)
		if err != nil || len(blocked) == 0 {
			a.network = n
			return nil, err
		}
		if (reachesSSH && !bestReachesSSH) ||
			(best == nil && !n.isMixed()) {
			a.network, best, bestReachesSSH = n, blocked, reachesSSH
		}
	}
	if best == nil {
		return nil, errors.New("the servers share no network; " + natHint)
	}
	return best, nil
}

const natHint = "behind NAT, add one server at a time, with -advertise and its public address"

func (a *addOperation) probeNetwork(n network) (blocked blockedSources, reachesSSH bool, err error) {
	var mu sync.Mutex
	blocked, reachesSSH = blockedSources{}, true
	err = forEach(a.listPeers(), func(from *server) error {
		others := slices.DeleteFunc(a.listPeers(), func(to *server) bool { return to == from || (to.isMember() && from.isMember()) })
		var targets []setup.Target
		for _, to := range others {
			targets = append(targets, n[to])
		}
		results, err := callAgent(from, setup.Probe, targets)
		mu.Lock()
		defer mu.Unlock()
		for i, result := range results {
			if reachesSSH = reachesSSH && result.ReachesSSH; !result.IsOpen {
				blocked[others[i]] = append(blocked[others[i]], n[from].Addr.Addr())
			}
		}
		return err
	})
	return blocked, reachesSSH, err
}

// requiredAccess returns the traffic that s must allow, including from members that are down or not saved on this client.
func (a *addOperation) requiredAccess(s *server, blocked []netip.Addr) setup.Access {
	access := setup.Access{Peers: slices.Clone(blocked), PeerPort: a.network[s].Addr.Port()}
	if !s.isMember() {
		access.SitePorts, access.AnswersDNS = a.sitePorts(), a.lastStatus.Settings[spec.SettingDNS] != ""
		for _, m := range a.lastStatus.Members {
			if addr, err := netip.ParseAddrPort(m.Addr); err == nil && len(blocked) > 0 && m.Status != "left" {
				access.Peers = append(access.Peers, addr.Addr())
			}
		}
	}
	slices.SortFunc(access.Peers, netip.Addr.Compare)
	access.Peers = slices.Compact(access.Peers)
	return access
}

func formatRules(rules setup.Rules) string {
	var lines []string
	for _, command := range rules.Commands {
		var words []string
		for _, word := range command {
			words = append(words, api.ShellQuote(word))
		}
		lines = append(lines, strings.Join(words, " "))
	}
	return strings.Join(lines, " && ")
}

func (a *addOperation) openFirewall(s *server, blocked []netip.Addr) error {
	access := a.requiredAccess(s, blocked)
	rules, err := callAgent(s, setup.PlanRules, access)
	if err != nil || !rules.Persistent || len(rules.Commands) == 0 {
		return err
	}
	s.report(formatRules(rules))
	return runOnAgent(s, setup.OpenFirewall, access)
}

func (a *addOperation) checkFirewall(s *server, blocked []netip.Addr) error {
	access := a.requiredAccess(s, blocked)
	rules, err := callAgent(s, setup.PlanRules, access)
	closed := fmt.Sprintf("%s is closed to %s", a.network[s].Addr, joinAddresses(access.Peers))
	switch {
	case err != nil ||
		(len(blocked) == 0 && (len(rules.Commands) == 0 || a.Force)):
		return err
	case len(blocked) == 0:
		return fmt.Errorf("its firewall keeps visitors out; add -open-firewall, or -force, or run there: %s", formatRules(rules))
	case len(rules.Commands) == 0 || (rules.Persistent && a.OpenFirewall):
		return fmt.Errorf("%s; allow TCP and UDP to that port in your provider's firewall; %s", closed, natHint)
	}
	return closedPortError(closed, rules)
}

func closedPortError(closed string, rules setup.Rules) error {
	if rules.Persistent {
		return fmt.Errorf("%s; add -open-firewall, or run there: %s", closed, formatRules(rules))
	}
	return fmt.Errorf("%s; unless your provider's firewall is the cause, add this to the saved rules, and run there: %s", closed,
		formatRules(rules))
}

func joinAddresses(ips []netip.Addr) string {
	return strings.ReplaceAll(strings.Trim(fmt.Sprint(ips), "[]"), " ", ", ")
}

// checkLinksToMembers tests UDP from s to the running nodes, which respond only to a sender with the cluster key.
func (a *addOperation) checkLinksToMembers(s *server) error {
	v := a.chooseVariables(s)
	var join []string
	for _, m := range a.members {
		join = append(join, a.network[m].Addr.String())
	}
	v["join"] = strings.Join(join, ",")
	checks, err := callAgent(s, setup.Diagnose, v)
	for _, check := range checks {
		if check.State == api.CheckFinding && check.Subject == "udp" {
			err = errors.Join(err, errors.New(check.What+"; "+check.Remedy))
		}
	}
	return err
}
