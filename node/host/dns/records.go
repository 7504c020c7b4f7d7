package dns

import (
	"fmt"
	"net/netip"
	"strings"

	"golang.org/x/net/publicsuffix"
)

// maxNameServers is how many servers a delegation should name. More would only be more records to keep.
const maxNameServers = 4

// ProxyHint goes with the addresses of name servers. Cloudflare answers with its own addresses for a record that it proxies.
const ProxyHint = `at Cloudflare, a name server's address must be "DNS only", not proxied`

// SuggestName returns a name for the cluster, in the domain of one of its sites.
func SuggestName(host string) string {
	domain, err := publicsuffix.EffectiveTLDPlusOne(host)
	if err != nil {
		domain = host
	}
	return "mesh." + domain
}

// IsBareDomain reports whether host is a registered domain, which cannot have a CNAME record (RFC 1034, 3.6.2).
func IsBareDomain(host string) bool {
	domain, _ := publicsuffix.EffectiveTLDPlusOne(host) // on an error it is empty
	return domain == host
}

// FormatAddress returns the A or AAAA record of host, as a line for the user.
func FormatAddress(host string, addr netip.Addr) string {
	if addr.Is4() {
		return fmt.Sprintf("  %s  A  %s", host, addr)
	}
	return fmt.Sprintf("  %s  AAAA  %s", host, addr)
}

// FormatAlias returns the record that leads host to the cluster's name.
func FormatAlias(host, name string) string {
	if IsBareDomain(host) {
		return fmt.Sprintf("  %s  ALIAS  %s  (a bare domain has no CNAME: it needs your provider's ALIAS, ANAME or CNAME flattening; "+
			"Route 53 has none that leads there, so give it A records and redirect it to www)", host, name)
	}
	return fmt.Sprintf("  %s  CNAME  %s", host, name)
}

// FormatDelegation returns the records that make the first of addrs the name servers of name. Their names are beside it, because few
// providers take records below a delegation.
func FormatDelegation(name string, addrs []netip.Addr) string {
	label, parent, _ := strings.Cut(name, ".")
	var delegations, addresses []string
	for i, addr := range addrs[:min(len(addrs), maxNameServers)] {
		server := fmt.Sprintf("%s-ns%d.%s", label, i+1, parent)
		delegations, addresses = append(delegations, fmt.Sprintf("  %s  NS  %s", name, server)),
			append(addresses, FormatAddress(server, addr))
	}
	return strings.Join(append(delegations, addresses...), "\n")
}
