package certs

import (
	"context"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/caddyserver/certmagic"

	"meshnode/mesh"
	"meshnode/node/host/dns"
	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

// waitingPrefix begins the names of the secrets that say why an added host's DNS records do not lead here.
const waitingPrefix = spec.HostSecretPrefix + "dns/"

const (
	maxLookupDelay = 10 * time.Minute
	// lookupsPerAge spaces the lookups of a waiting host by this fraction of the time since it was added.
	lookupsPerAge = 20
)

// Reasons why DNS records do not lead here.
const (
	reasonNoAnswer  = "its name servers do not answer"
	reasonNoAddress = "it has no address yet"
	reasonLeadsTo   = "it leads to "
)

// filterLeadingHere returns the added hosts whose DNS records lead to the cluster. The others wait, and the CA never hears of them.
func (m *orderManager) filterLeadingHere(ctx context.Context, c *spec.Cluster, hosts []*hostState) (leading []*hostState) {
	var names []string
	entrances := make(map[string][]string) // by app
	for _, h := range hosts {
		if _, isKnown := entrances[h.added.App]; !isKnown {
			entrances[h.added.App] = m.term.listEntrances(c, c.SiteOf(h.added.App))
		}
		names = append(append(names, h.host), entrances[h.added.App]...)
	}
	records := m.term.lookUpAll(ctx, names)
	if ctx.Err() != nil {
		return nil
	}
	servers := m.term.listServerAddresses(c)
	for _, h := range hosts {
		own := slices.Clone(servers)
		for _, name := range entrances[h.added.App] {
			own = append(own, records[name]...)
		}
		if c.Setting(spec.SettingCA) == certmagic.LetsEncryptProductionCA { // it reaches no private address
			own = slices.DeleteFunc(own, func(addr netip.Addr) bool { return !dns.IsPublic(addr) })
		}
		found, hasAnswer := records[h.host]
		m.recordLookup(ctx, h, judgeRecords(found, hasAnswer, own))
		if h.leadsHere {
			leading = append(leading, h)
		}
	}
	return leading
}

// judgeRecords returns "" if all addresses are the cluster's. One other address is enough to fail, since the CA may pick that one.
func judgeRecords(found []netip.Addr, hasAnswer bool, own []netip.Addr) (reason string) {
	if !hasAnswer {
		return reasonNoAnswer
	}
	if len(found) == 0 {
		return reasonNoAddress
	}
	foreign := slices.DeleteFunc(slices.Clone(found), func(addr netip.Addr) bool { return slices.Contains(own, addr) })
	if len(foreign) == 0 {
		return ""
	}
	return reasonLeadsTo + foreign[0].String() + ", which is not this cluster"
}

// recordLookup schedules the next lookup of a host that waits, and tells the other servers why it does.
func (m *orderManager) recordLookup(ctx context.Context, h *hostState, reason string) {
	h.leadsHere = reason == ""
	if !h.leadsHere {
		age := time.Since(time.Unix(h.added.Time, 0))
		h.next = time.Now().Add(min(max(age/lookupsPerAge, dnsPollInterval), maxLookupDelay))
	}
	stored := m.term.loadText(m.term.vault.cluster.State(), waitingPrefix+h.host)
	if stored == reason {
		return
	}
	if stored != "" && reason != "" {
		h.reasonChanges++
		if h.reasonChanges > maxRecordChanges { // rotating addresses would cost a commit for each lookup
			return
		}
	}
	m.term.saveText(ctx, waitingPrefix+h.host, reason)
}

// lookUpAll gives each name its own lookup, so that a dead name server costs no other name its answer. It omits names without one.
func (t *Terminator) lookUpAll(ctx context.Context, names []string) map[string][]netip.Addr {
	names = slices.Compact(slices.Sorted(slices.Values(names)))
	results := make([]map[string][]netip.Addr, len(names))
	var wg sync.WaitGroup
	for i, name := range names {
		wg.Go(func() { results[i] = t.findAddresses(ctx, []string{name}) })
	}
	wg.Wait()
	records := make(map[string][]netip.Addr)
	for i, name := range names {
		if found, hasAnswer := results[i][name]; hasAnswer {
			records[name] = found
		}
	}
	return records
}

// listEntrances returns the names that lead to a site, best first: the cluster's own, and the site's first host with a certificate. Behind
// NAT or a load balancer, their addresses are the only sign of where visitors arrive.
func (t *Terminator) listEntrances(c *spec.Cluster, site spec.Site) (names []string) {
	if name := c.Setting(spec.SettingDNS); name != "" {
		names = append(names, name)
	}
	for _, host := range site.App.Web.Hosts {
		if dns.IsDomain(host) && t.HasCertificate(host) {
			return append(names, host)
		}
	}
	return names
}

// listServerAddresses returns all addresses that the servers know themselves by.
func (t *Terminator) listServerAddresses(c *spec.Cluster) (addrs []netip.Addr) {
	for _, floating := range c.FloatingAddresses() {
		addrs = append(addrs, floating.IP)
	}
	for _, m := range t.vault.cluster.Members() {
		if m.Status == mesh.Left {
			continue
		}
		peer, _ := netip.ParseAddrPort(m.Addr) // an invalid one is dropped below
		for _, text := range append([]string{peer.Addr().String(), m.Tags["ipv4"], m.Tags["ipv6"]}, m.PublicIPs...) {
			addr, err := netip.ParseAddr(text)
			if err == nil {
				addrs = append(addrs, addr)
			}
		}
	}
	return addrs
}

// recommendAddresses returns the values for a bare domain's A records: the floating addresses, or those of the permanent servers.
func (t *Terminator) recommendAddresses(c *spec.Cluster) []string {
	var floating, permanent []netip.Addr
	for _, address := range c.FloatingAddresses() {
		floating = append(floating, address.IP)
	}
	for _, m := range t.vault.cluster.Members() {
		if m.Status != mesh.Left && !m.IsTemporary() {
			permanent = append(permanent, api.ListPublicAddresses(m.Tags, m.PublicIPs)...)
		}
	}
	for _, group := range [][]netip.Addr{floating, permanent} {
		var texts []string
		for _, addr := range group {
			if addr.Is4() && dns.IsPublic(addr) {
				texts = append(texts, addr.String())
			}
		}
		if len(texts) > 0 {
			return slices.Sorted(slices.Values(texts))
		}
	}
	return nil
}

// dnsAdvice is the DNS records that lead a domain to one site.
type dnsAdvice struct {
	target    string // empty if no name is known to lead there
	addresses []string
}

func (t *Terminator) newDNSAdvice(c *spec.Cluster, site spec.Site) dnsAdvice {
	advice := dnsAdvice{addresses: t.recommendAddresses(c)}
	if names := t.listEntrances(c, site); len(names) > 0 {
		advice.target = names[0]
	}
	return advice
}

// addTo completes a host that waits with the records that it needs.
func (a dnsAdvice) addTo(host *api.Host) {
	switch {
	case a.target != "" && !dns.IsBareDomain(host.Name):
		host.CNAME = a.target
		host.Lacks += "; it needs a CNAME record to " + a.target
	case len(a.addresses) > 0:
		host.Addresses = a.addresses
		host.Lacks += "; it needs A records for " + strings.Join(a.addresses, ", ")
	case a.target != "":
		host.Lacks += "; it needs the same addresses as " + a.target
	default:
		host.Lacks += "; it needs the addresses of these servers"
	}
}
