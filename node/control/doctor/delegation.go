package doctor

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"meshnode/node/host/dns"
	"meshnode/node/portable/api"
	"meshnode/node/portable/api/findings"
	"meshnode/store/spec"
)

const (
	delegationTimeout = 7 * time.Second
	maxCheckedHosts   = 16
)

// checkWayIn follows the cluster's DNS name as a resolver does, and looks how the sites lead to the servers.
func (d *Doctor) checkWayIn(ctx context.Context, status api.Status) (checks []api.Check, advice []api.Warning) {
	ctx, cancel := context.WithTimeout(ctx, delegationTimeout)
	defer cancel()
	name := status.Settings[spec.SettingDNS]
	return runConcurrently([]func() []api.Check{
		func() []api.Check { return checkDelegation(ctx, name, status) },
		func() []api.Check {
			hosts := d.listDomains(status)
			advice = findPlainRecords(ctx, name, hosts, status)
			return noteUncheckedHosts(hosts)
		},
	}), advice
}

func checkDelegation(ctx context.Context, name string, status api.Status) []api.Check {
	if name == "" {
		return nil
	}
	servers, err := dns.FindDelegation(ctx, name)
	if err != nil {
		return []api.Check{inconclusive("dns", "", fmt.Sprintf("the delegation of %s cannot be looked up: %v", name, err))}
	}
	own := status.ListNameServers()
	records := joinRecords(dns.FormatDelegation(name, status.ListNameServerAddresses()))
	if len(servers) == 0 {
		return []api.Check{failed("dns", "", name+" is not delegated to the servers, so it has no address",
			"add at your DNS provider: "+records)}
	}
	var tasks []func() []api.Check
	named := make(map[string]bool)
	for _, server := range servers {
		if len(server.Addrs) == 0 {
			tasks = append(tasks, func() []api.Check {
				return []api.Check{failed("dns", "", fmt.Sprintf("%s, a name server of %s, has no address", server.Name, name),
					"at your DNS provider, give it the address of a server, or delete its NS record")}
			})
		}
		for _, addr := range server.Addrs {
			node := findOwner(own, addr)
			named[node] = true
			tasks = append(tasks, func() []api.Check { return []api.Check{checkNameServer(ctx, name, server.Name, node, addr)} })
		}
	}
	checks := runConcurrently(tasks)
	delete(named, "")
	if len(named) < min(len(own), 2) {
		checks = append(checks,
			failed("dns", "", fmt.Sprintf("%s is delegated to %d of %d servers, and is lost with those", name, len(named), len(own)),
				"the records at your DNS provider should be: "+records))
	}
	return checks
}

func joinRecords(lines string) string {
	return strings.Join(strings.Fields(strings.ReplaceAll(lines, "\n", ";")), " ")
}

func findOwner(servers map[string][]netip.Addr, addr netip.Addr) string {
	for node, addrs := range servers {
		if slices.Contains(addrs, addr) {
			return node
		}
	}
	return ""
}

func checkNameServer(ctx context.Context, name, server, node string, addr netip.Addr) api.Check {
	if node == "" {
		return failed("dns", "",
			fmt.Sprintf("%s, a name server of %s, leads to %s, which is no permanent server of this cluster", server, name, addr),
			"at your DNS provider, give it the address of a server, or delete its NS record: "+
				"whoever gets that address can take your visitors; "+dns.ProxyHint)
	}
	for _, network := range []string{"udp", "tcp"} {
		if !dns.IsAuthority(ctx, network, addr, name) {
			return failed("dns", node, fmt.Sprintf("%s does not answer for %s at %s by %s", node, name, addr, strings.ToUpper(network)),
				"if it is up, open port 53 for UDP and TCP in its firewall and in the provider's")
		}
	}
	return passed("dns", node, fmt.Sprintf("%s answers for %s as %s", node, name, server))
}

// listDomains returns the sites' hosts in order, or none if there is no second server that they could lead to.
func (d *Doctor) listDomains(status api.Status) (hosts []string) {
	if len(status.ListNameServers()) < 2 {
		return nil
	}
	for app := range d.opts.Joiner.Cluster.State().Apps.Pointers() {
		hosts = append(hosts, app.Web.Hosts...)
	}
	hosts = slices.DeleteFunc(hosts, func(host string) bool { return !dns.IsDomain(host) })
	slices.Sort(hosts)
	return slices.Compact(hosts)
}

func noteUncheckedHosts(hosts []string) []api.Check {
	if len(hosts) <= maxCheckedHosts {
		return nil
	}
	unchecked := api.JoinFirst(hosts[maxCheckedHosts:], 3, "meshnode status -json")
	text := fmt.Sprintf("only %d hosts are checked for plain address records, and not %s", maxCheckedHosts, unchecked)
	return []api.Check{inconclusive("dns", "", text)}
}

// findPlainRecords names the sites whose records lead to several servers' own addresses, or to one of several.
func findPlainRecords(ctx context.Context, name string, hosts []string, status api.Status) []api.Warning {
	own := status.ListNameServers()
	var plain []string
	records := dns.FindPlainRecords(ctx, hosts[:min(len(hosts), maxCheckedHosts)], name)
	for _, host := range slices.Sorted(maps.Keys(records)) {
		leadsToServer := slices.ContainsFunc(records[host], func(addr netip.Addr) bool { return findOwner(own, addr) != "" })
		if leadsToServer {
			plain = append(plain, host)
		}
	}
	if len(plain) == 0 {
		return nil
	}
	remedy := "unless a job keeps them up to date, let the cluster answer DNS: meshnode set dns=" + dns.SuggestName(plain[0])
	if name != "" {
		remedy = "at your DNS provider, replace them with: " + joinRecords(dns.FormatAlias(plain[0], name))
	}
	return []api.Warning{findings.PlainRecords.New(findings.Subject(plain[0]), strings.Join(plain, ", "), remedy)}
}
