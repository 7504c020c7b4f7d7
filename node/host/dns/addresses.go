package dns

import (
	"context"
	"errors"
	"maps"
	"net"
	"net/netip"
	"path"
	"slices"
	"strings"
	"sync"
)

// IsPublic reports whether ip is routable on the internet.
func IsPublic(ip netip.Addr) bool {
	shared := netip.MustParsePrefix("100.64.0.0/10") // RFC 6598; Tailscale uses it
	return ip.IsGlobalUnicast() && !ip.IsPrivate() && !shared.Contains(ip)
}

// IsDomain reports whether host could have a public DNS record: it is not an IP address, wildcard or local name (RFC 6761, 6762).
func IsDomain(host string) bool {
	_, err := netip.ParseAddr(host)
	return err != nil && !strings.Contains(host, "*") && !slices.Contains([]string{"", ".localhost", ".local", ".test"}, path.Ext(host))
}

// Resolve returns the sorted addresses of name. A name without addresses is not an error.
func Resolve(ctx context.Context, resolver *net.Resolver, name string) ([]netip.Addr, error) {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	found, err := resolver.LookupNetIP(ctx, "ip", name)
	if dnsErr, ok := errors.AsType[*net.DNSError](err); ok && dnsErr.IsNotFound {
		return nil, nil
	}
	for i, ip := range found {
		found[i] = ip.Unmap()
	}
	slices.SortFunc(found, netip.Addr.Compare)
	return slices.Compact(found), err
}

// findAddresses queries the zone's name server, and falls back to the system resolver for CNAMEs and delegated names.
func findAddresses(ctx context.Context, name string) ([]netip.Addr, error) {
	zone := name
	if strings.Count(name, ".") > 2 { // a subdomain: use its parent, or the resolver could cache the name as missing
		_, zone, _ = strings.Cut(name, ".")
	}
	if servers := findClosestNameServers(ctx, zone); len(servers) > 0 {
		resolver := newResolver(servers[0])
		found, err := Resolve(ctx, resolver, name)
		if len(found) > 0 {
			return found, nil
		} else if err == nil {
			if _, err := lookupWithTimeout(ctx, resolver.LookupCNAME, name); err != nil {
				return nil, nil //nolint:nilerr // a name that cannot be resolved is not an alias
			}
		}
	}
	return Resolve(ctx, net.DefaultResolver, name)
}

// FindAll returns the addresses of each host. It omits hosts whose lookup fails or takes more than a few seconds.
func FindAll(ctx context.Context, hosts []string) map[string][]netip.Addr {
	const concurrency = 8
	ctx, cancel := context.WithTimeout(ctx, 2*lookupTimeout)
	defer cancel()
	var mu sync.Mutex
	var wg sync.WaitGroup
	all := map[string][]netip.Addr{}
	for batch := range slices.Chunk(hosts, len(hosts)/concurrency+1) {
		wg.Go(func() {
			for _, host := range batch {
				if found, err := findAddresses(ctx, host+"."); err == nil {
					mu.Lock()
					all[host] = found
					mu.Unlock()
				}
			}
		})
	}
	wg.Wait()
	return all
}

// FindPlainRecords is FindAll without the hosts that may lead through the cluster's own name, if it has one.
func FindPlainRecords(ctx context.Context, hosts []string, clusterName string) map[string][]netip.Addr {
	// A flattened alias of a bare domain looks like plain records.
	records := FindAll(ctx,
		slices.DeleteFunc(slices.Clone(hosts), func(host string) bool { return clusterName != "" && IsBareDomain(host) }))
	maps.DeleteFunc(records, func(host string, _ []netip.Addr) bool {
		return (clusterName != "" && IsAliasOf(ctx, host, clusterName)) || ctx.Err() != nil
	})
	return records
}
