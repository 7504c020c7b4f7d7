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
	lookupLimit = 3 * time.Second // for one question, so that a dead name server does not use up the wait
	maxAliases  = 8               // CNAMEs in a row
)

// IsPropagated reports whether all name servers that answer have a TXT record. The CA may ask any of them. A name ends
// with a dot.
func IsPropagated(ctx context.Context, name, value string) bool {
	return isPropagated(ctx, name, value, 0)
}

func isPropagated(ctx context.Context, name, value string, aliases int) bool {
	answered := false
	for _, server := range findNameServers(ctx, name) {
		resolver := newResolver(server)
		values, err := lookUp(ctx, resolver.LookupTXT, name)
		if slices.Contains(values, value) {
			answered = true
			continue
		}
		if failure := new(net.DNSError); errors.As(err, &failure) && !failure.IsNotFound {
			continue // it could not be asked
		}
		target, err := lookUp(ctx, resolver.LookupCNAME, name)
		return err == nil && !strings.EqualFold(target, name) && aliases < maxAliases && isPropagated(ctx, target, value, aliases+1)
	}
	if answered {
		return true
	}
	// A firewall may allow only the system's resolver. That comes last, because it caches a no.
	values, _ := lookUp(ctx, net.DefaultResolver.LookupTXT, name)
	return slices.Contains(values, value)
}

// findNameServers returns those of the closest zone that has the name.
func findNameServers(ctx context.Context, name string) []*net.NS {
	for ; strings.Count(name, ".") > 1; _, name, _ = strings.Cut(name, ".") {
		if servers, _ := lookUp(ctx, net.DefaultResolver.LookupNS, name); len(servers) > 0 {
			return servers
		}
	}
	return nil
}

func lookUp[T any](ctx context.Context, ask func(context.Context, string) (T, error), name string) (T, error) {
	ctx, cancel := context.WithTimeout(ctx, lookupLimit)
	defer cancel()
	return ask(ctx, name)
}

func newResolver(server *net.NS) *net.Resolver {
	return &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
		var dialer net.Dialer
		dialer.SetMultipathTCP(false)
		return dialer.DialContext(ctx, network, net.JoinHostPort(server.Host, "53"))
	}}
}
