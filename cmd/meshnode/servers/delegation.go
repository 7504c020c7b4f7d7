package servers

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"meshnode/node/host/dns"
	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

const (
	openPortHint  = "open port 53 of the servers, for UDP and TCP"
	behindNATHint = "these addresses are private; behind NAT, add MESHNODE_TAG=ipv4=ADDRESS with its public one to " +
		"/etc/meshnode/meshnode.env on each server, and restart the service"
)

// Delegation is the advice on how sites lead to the cluster's own DNS name.
type Delegation struct {
	Name  string // "" if other records are the better way in
	isSet bool
	hint  string // in place of the records, without a Name
	addrs []netip.Addr
}

// PlanDelegation suggests a name in the domain of host, if there are several servers and no other way around a lost one.
func PlanDelegation(status api.Status, host string) Delegation {
	name, isKnown := status.Settings[spec.SettingDNS]
	d := Delegation{Name: name, isSet: name != "", addrs: status.ListNameServerAddresses()}
	if !isKnown ||
		d.isSet ||
		len(d.addrs) < 2 ||
		len(status.Addresses) > 0 {
		return d
	}
	if slices.ContainsFunc(d.addrs, dns.IsPublic) {
		d.Name = dns.SuggestName(host)
	} else { // behind NAT, the records would be wrong
		d.hint = "with A records, a server that is off keeps its visitors; to avoid that, run: meshnode set dns=" + dns.SuggestName(host)
	}
	return d
}

// AdviseOnce returns what the cluster still needs for its name, or "".
func (d Delegation) AdviseOnce(ctx context.Context) string {
	if d.Name == "" {
		return d.hint
	}
	if d.isSet {
		servers, err := dns.FindDelegation(ctx, d.Name)
		if err == nil && len(servers) > 0 {
			return ""
		}
	}
	lines := []string{"so that visitors reach only servers that are up, first add at your DNS provider, once for the cluster:",
		dns.FormatDelegation(d.Name, d.addrs), dns.ProxyHint}
	if !slices.ContainsFunc(d.addrs, dns.IsPublic) {
		lines = append(lines, behindNATHint)
	}
	if d.isSet {
		return strings.Join(append(lines, openPortHint+"; then check all with: meshnode doctor"), "\n")
	}
	return strings.Join(append(lines, openPortHint+", and run: meshnode set dns="+d.Name), "\n")
}

// checkNameServers returns a warning for each name server of the cluster's name that leads to one of these addresses.
func checkNameServers(ctx context.Context, name string, removed []netip.Addr) (warnings []string) {
	servers, _ := dns.FindDelegation(ctx, name) // doctor says if it cannot be looked up
	for _, server := range servers {
		if slices.ContainsFunc(server.Addrs, func(addr netip.Addr) bool { return slices.Contains(removed, addr) }) {
			warnings = append(warnings, fmt.Sprintf("it is %s, a name server of %s; at your DNS provider, give that record another "+
				"server's address, or whoever gets this one can take your visitors", server.Name, name))
		}
	}
	return warnings
}
