package dns

import (
	"context"
	"errors"
	"net"
	"slices"
	"strings"
	"time"
)

const (
	lookupTimeout = 3 * time.Second // per query, so that a dead name server cannot use up the caller's time
	maxAliases    = 8               // CNAMEs in a row
)

// IsPropagated reports whether all reachable name servers have the TXT record, as a CA may query any of them. name must end in a dot.
func IsPropagated(ctx context.Context, name, value string) bool {
	return isPropagated(ctx, name, value, 0)
}

func isPropagated(ctx context.Context, name, value string, aliases int) bool {
	confirmed := false
	for _, server := range findClosestNameServers(ctx, name) {
		resolver := newResolver(server)
		values, err := lookupWithTimeout(ctx, resolver.LookupTXT, name)
		if slices.Contains(values, value) {
			confirmed = true
			continue
		}
		if dnsErr := new(net.DNSError); errors.As(err, &dnsErr) && !dnsErr.IsNotFound {
			continue // unreachable
		}
		target, err := lookupWithTimeout(ctx, resolver.LookupCNAME, name)
		return err == nil &&
			!strings.EqualFold(target, name) &&
			aliases < maxAliases &&
			isPropagated(ctx, target, value, aliases+1)
	}
	if confirmed {
		return true
	}
	// A firewall may allow only the system resolver. Try it last, because it caches negative responses.
	values, _ := lookupWithTimeout(ctx, net.DefaultResolver.LookupTXT, name)
	return slices.Contains(values, value)
}

func findClosestNameServers(ctx context.Context, name string) []*net.NS {
	for ; strings.Count(name, ".") > 1; _, name, _ = strings.Cut(name, ".") {
		servers, _ := lookupWithTimeout(ctx, net.DefaultResolver.LookupNS, name) // on an error there are none
		if len(servers) > 0 && !isAlias(ctx, name) {
			return servers
		}
	}
	return nil
}

// isAlias reports whether name has a CNAME record. It is then no zone, and a query for its name servers gets those of its target
// (RFC 1034, 3.6.2).
func isAlias(ctx context.Context, name string) bool {
	target, err := lookupWithTimeout(ctx, net.DefaultResolver.LookupCNAME, name)
	return err == nil && !strings.EqualFold(target, name)
}

func lookupWithTimeout[T any](ctx context.Context, lookup func(context.Context, string) (T, error), name string) (T, error) {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	return lookup(ctx, name)
}

func newResolver(server *net.NS) *net.Resolver {
	return &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
		var dialer net.Dialer
		dialer.SetMultipathTCP(false)
		return dialer.DialContext(ctx, network, net.JoinHostPort(server.Host, "53"))
	}}
}
