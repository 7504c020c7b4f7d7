package servers

import (
	"fmt"
	"net/netip"
	"slices"

	"meshnode/cmd/meshnode/servers/setup"
)

// checkPorts tests each way from and to the fresh members.
func (r *Replicator) checkPorts(fresh []string) error {
	err := r.newStep(setup.HoldReplicaPorts, fresh...)()
	if err != nil {
		return err
	}
	return r.forNodes(r.set.ListNodes(), func(node string, s *server) error {
		blocked, err := r.findBlocked(node)
		if err != nil || len(blocked) == 0 {
			return err
		}
		ports := r.newRequest(node).ListPorts()
		access := setup.Access{Peers: blocked, PeerPort: slices.Min(ports), LastPort: slices.Max(ports)}
		rules, err := callAgent(s, setup.PlanRules, access)
		if err == nil && r.OpenFirewall && rules.Persistent {
			s.report(formatRules(rules))
			err, rules = runOnAgent(s, setup.OpenFirewall, access), setup.Rules{}
			if err == nil {
				blocked, err = r.findBlocked(node)
			}
		}
		if err != nil || len(blocked) == 0 {
			return err
		}
		closed := fmt.Sprintf("the TCP ports %d to %d are closed to %s", access.PeerPort, access.LastPort, joinAddresses(blocked))
		if len(rules.Commands) == 0 {
			return fmt.Errorf("%s; allow them in your provider's firewall", closed)
		}
		return closedPortError(closed, rules)
	})
}

// findBlocked returns the addresses of the members that do not reach all ports of a node.
func (r *Replicator) findBlocked(node string) (blocked []netip.Addr, _ error) {
	var targets []setup.Target
	for _, port := range r.newRequest(node).ListPorts() {
		targets = append(targets, setup.Target{Addr: netip.AddrPortFrom(r.set.Find(node).IP, port)})
	}
	for _, from := range listExcept(r.set.ListNodes(), node) {
		results, err := callAgent(r.servers[from], setup.Probe, targets)
		if err != nil {
			return nil, err
		}
		if slices.ContainsFunc(results, func(p setup.ProbeResult) bool { return !p.IsOpen }) {
			blocked = append(blocked, r.set.Find(from).IP)
		}
	}
	return blocked, nil
}
