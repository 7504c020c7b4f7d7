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

	"meshnode/cmd/meshnode/setup"
	"meshnode/node/api"
	"meshnode/node/host/dns"
)

// network has the address at which each server would be reached by the others.
type network map[*server]setup.Target

// blockade has, for each server, the addresses that do not get through to it.
type blockade map[*server][]netip.Addr

// listPeers begins with the server that the others join.
func (a *addition) listPeers() []*server { return slices.Concat(a.members, a.newcomers) }

// connectServers finds a network in which the new servers reach all others, or says which firewall is in the way.
func (a *addition) connectServers() error {
	if len(a.newcomers) == 0 {
		return nil
	}
	targets := network{}
	for _, s := range a.listPeers() {
		targets[s] = a.findTarget(s)
	}
	err := forEach(a.newcomers, func(s *server) error {
		if targets[s].Mark == "" {
			return nil
		}
		return tellAgent(s, setup.Listen, targets[s])
	})
	var blocked blockade
	if err == nil && len(targets) > 1 {
		blocked, err = a.chooseNetwork(targets)
	}
	if err == nil && a.OpenFirewall {
		if err = forEach(a.listPeers(), func(s *server) error { return a.openFirewall(s, blocked[s]) }); err == nil && len(blocked) > 0 {
			blocked, _, err = a.probeNetwork(a.network)
		}
	}
	if err == nil {
		err = forEach(a.listPeers(), func(s *server) error { return a.reportFirewall(s, blocked[s]) })
	}
	if err != nil || len(a.members) == 0 {
		return err
	}
	return forEach(a.newcomers, a.checkLinksToMembers)
}

// findTarget returns an unspecified IP address if the server is still free to choose one.
func (a *addition) findTarget(s *server) setup.Target {
	if at, err := netip.ParseAddrPort(s.self().Addr); err == nil {
		return setup.Target{Addr: at}
	}
	settings := a.readSettings(s)
	at, err := netip.ParseAddrPort(settings.Advertise)
	if err != nil {
		at, _ = netip.ParseAddrPort(regexp.MustCompile("^:").ReplaceAllString(settings.Bind, "0.0.0.0:")) // it is in normal form
	}
	return setup.Target{Addr: at, Mark: rand.Text()}
}

// listNetworks returns one for each address of the first server from which all others have a route.
func (a *addition) listNetworks(targets network) (all []network, _ error) {
	first := a.listPeers()[0]
	var addresses []netip.Addr
	if at := targets[first].Addr.Addr(); !at.IsUnspecified() {
		addresses = append(addresses, at)
	}
	if len(addresses) == 0 || len(a.before.Members) == 1 && first.Variables["advertise"] == "" { // a single server follows the second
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
				return nil, s.nameError(err)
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
	n[s] = setup.Target{Addr: netip.AddrPortFrom(ip, n[s].Addr.Port()), Mark: n[s].Mark}
}

// isMixed reports whether some addresses are public and some private, which seldom works in both directions.
func (n network) isMixed() bool {
	kinds := map[bool]bool{}
	for _, t := range n {
		kinds[dns.IsPublic(t.Addr.Addr())] = true
	}
	return len(kinds) > 1
}

// chooseNetwork takes the first that is open, or else the one most likely to lack only a firewall's rule.
func (a *addition) chooseNetwork(targets network) (best blockade, _ error) {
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
		if reachesSSH && !bestReachesSSH || best == nil && !n.isMixed() {
			a.network, best, bestReachesSSH = n, blocked, reachesSSH
		}
	}
	if best == nil {
		return nil, errors.New("the servers share no network; " + behindNAT)
	}
	return best, nil
}

const behindNAT = "behind NAT, add one server at a time, with -advertise and its public address"

func (a *addition) probeNetwork(n network) (blocked blockade, reachesSSH bool, err error) {
	var mu sync.Mutex
	blocked, reachesSSH = blockade{}, true
	err = forEach(a.listPeers(), func(from *server) error {
		others := slices.DeleteFunc(a.listPeers(), func(to *server) bool { return to == from || to.isMember() && from.isMember() })
		var targets []setup.Target
		for _, to := range others {
			targets = append(targets, n[to])
		}
		links, err := callAgent(from, setup.Probe, targets)
		mu.Lock()
		defer mu.Unlock()
		for i, link := range links {
			if reachesSSH = reachesSSH && link.ReachesSSH; !link.IsOpen {
				blocked[others[i]] = append(blocked[others[i]], n[from].Addr.Addr())
			}
		}
		return err
	})
	return blocked, reachesSSH, err
}

// describeOpening also lets in the members that are not in the context, or are down.
func (a *addition) describeOpening(s *server, blocked []netip.Addr) setup.Opening {
	o := setup.Opening{Peers: slices.Clone(blocked), PeerPort: a.network[s].Addr.Port()}
	if !s.isMember() {
		o.SitePorts = a.sitePorts()
		for _, m := range a.before.Members {
			if at, err := netip.ParseAddrPort(m.Addr); err == nil && len(blocked) > 0 && m.Status != "left" {
				o.Peers = append(o.Peers, at.Addr())
			}
		}
	}
	slices.SortFunc(o.Peers, netip.Addr.Compare)
	o.Peers = slices.Compact(o.Peers)
	return o
}

func formatRules(rules setup.Rules) string {
	var lines []string
	for _, command := range rules.Commands {
		var words []string
		for _, word := range command {
			words = append(words, api.Word(word))
		}
		lines = append(lines, strings.Join(words, " "))
	}
	return strings.Join(lines, " && ")
}

func (a *addition) openFirewall(s *server, blocked []netip.Addr) error {
	opening := a.describeOpening(s, blocked)
	rules, err := callAgent(s, setup.PlanRules, opening)
	if err != nil || !rules.AreLasting || len(rules.Commands) == 0 {
		return err
	}
	s.say(formatRules(rules))
	return tellAgent(s, setup.OpenFirewall, opening)
}

func (a *addition) reportFirewall(s *server, blocked []netip.Addr) error {
	opening := a.describeOpening(s, blocked)
	rules, err := callAgent(s, setup.PlanRules, opening)
	closed := fmt.Sprintf("%s is closed to %s", a.network[s].Addr, joinAddresses(opening.Peers))
	switch {
	case err != nil || len(blocked) == 0 && (len(rules.Commands) == 0 || a.Force):
		return err
	case len(blocked) == 0:
		return fmt.Errorf("its firewall keeps visitors out; add -open-firewall, or -force, or run there: %s", formatRules(rules))
	case len(rules.Commands) == 0 || rules.AreLasting && a.OpenFirewall:
		return fmt.Errorf("%s; allow TCP and UDP to that port in your provider's firewall; %s", closed, behindNAT)
	case rules.AreLasting:
		return fmt.Errorf("%s; add -open-firewall, or run there: %s", closed, formatRules(rules))
	}
	return fmt.Errorf("%s; unless your provider's firewall is the cause, add this to the saved rules, and run there: %s", closed,
		formatRules(rules))
}

func joinAddresses(ips []netip.Addr) string {
	return strings.ReplaceAll(strings.Trim(fmt.Sprint(ips), "[]"), " ", ", ")
}

// checkLinksToMembers tries UDP to running nodes, which answer only a server with the key.
func (a *addition) checkLinksToMembers(s *server) error {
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
