package dns

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"path"
	"slices"
	"strings"
	"sync"
)

// IsPublic reports whether the internet can have a route to an address.
func IsPublic(ip netip.Addr) bool {
	shared := netip.MustParsePrefix("100.64.0.0/10") // RFC 6598; Tailscale uses it
	return ip.IsGlobalUnicast() && !ip.IsPrivate() && !shared.Contains(ip)
}

// IsDomain reports whether a site's host is a name for which a DNS provider could have an address (RFC 6761, 6762).
func IsDomain(host string) bool {
	_, err := netip.ParseAddr(host)
	return err != nil && !strings.Contains(host, "*") && !slices.Contains([]string{"", ".localhost", ".local", ".test"}, path.Ext(host))
}

// Resolve returns a name's addresses in order. That it has none is no error.
func Resolve(ctx context.Context, resolver *net.Resolver, name string) ([]netip.Addr, error) {
	ctx, cancel := context.WithTimeout(ctx, lookupLimit)
	defer cancel()
	found, err := resolver.LookupNetIP(ctx, "ip", name)
	if failure, ok := errors.AsType[*net.DNSError](err); ok && failure.IsNotFound {
		return nil, nil
	}
	for i, ip := range found {
		found[i] = ip.Unmap()
	}
	slices.SortFunc(found, netip.Addr.Compare)
	return slices.Compact(found), err
}

// findAddresses leaves aliases and delegated names to the system's resolver.
func findAddresses(ctx context.Context, name string) ([]netip.Addr, error) {
	zone := name
	if strings.Count(name, ".") > 2 { // a question about the name itself would have the resolver remember that it is missing
		_, zone, _ = strings.Cut(name, ".")
	}
	if servers := findNameServers(ctx, zone); len(servers) > 0 {
		resolver := newResolver(servers[0])
		found, err := Resolve(ctx, resolver, name)
		if len(found) > 0 {
			return found, nil
		} else if err == nil {
			if _, err := lookUp(ctx, resolver.LookupCNAME, name); err != nil {
				return nil, nil //nolint:nilerr // it is no alias either
			}
		}
	}
	return Resolve(ctx, net.DefaultResolver, name)
}

// FindAll returns the addresses of those hosts for which an answer comes within a few seconds.
func FindAll(ctx context.Context, hosts []string) map[string][]netip.Addr {
	const atOnce = 8
	ctx, cancel := context.WithTimeout(ctx, 2*lookupLimit)
	defer cancel()
	var mu sync.Mutex
	var running sync.WaitGroup
	all := map[string][]netip.Addr{}
	for some := range slices.Chunk(hosts, len(hosts)/atOnce+1) {
		running.Go(func() {
			for _, host := range some {
				if found, err := findAddresses(ctx, host+"."); err == nil {
					mu.Lock()
					all[host] = found
					mu.Unlock()
				}
			}
		})
	}
	running.Wait()
	return all
}
