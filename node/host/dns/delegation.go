package dns

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"

	miekg "github.com/miekg/dns"
)

// NameServer is one NS record of a delegation, with the addresses of its target.
type NameServer struct {
	Name  string
	Addrs []netip.Addr
}

// FindDelegation asks the name servers of the parent zone to which servers they delegate name. The result is empty if they do not.
func FindDelegation(ctx context.Context, name string) ([]NameServer, error) {
	_, parent, _ := strings.Cut(name, ".")
	err := fmt.Errorf("no name server of %s is known", parent)
	for _, server := range findClosestNameServers(ctx, parent+".") {
		var response *miekg.Msg
		response, err = askForNameServers(ctx, server.Host, name+".")
		if err == nil {
			return readDelegation(ctx, name+".", response)
		}
	}
	return nil, err
}

// askForNameServers sends its own query, because Go's resolver takes a referral for an error.
func askForNameServers(ctx context.Context, server, name string) (*miekg.Msg, error) {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	conn, err := newResolver(&net.NS{Host: server}).Dial(ctx, "udp", "")
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	// The library heeds a context's deadline, but not its cancellation.
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	query := new(miekg.Msg).SetQuestion(name, miekg.TypeNS)
	query.RecursionDesired = false
	client := miekg.Client{Timeout: lookupTimeout}
	response, _, err := client.ExchangeWithConnContext(ctx, query, &miekg.Conn{Conn: conn})
	if err != nil {
		return nil, fmt.Errorf("%s does not answer", server)
	}
	if response.Rcode != miekg.RcodeSuccess && response.Rcode != miekg.RcodeNameError {
		return nil, fmt.Errorf("%s gives no valid answer", server)
	}
	return response, nil
}

// readDelegation takes the addresses that came with a referral, and looks up the others.
func readDelegation(ctx context.Context, name string, response *miekg.Msg) ([]NameServer, error) {
	var servers []NameServer
	for _, record := range slices.Concat(response.Answer, response.Ns) {
		ns, isNS := record.(*miekg.NS)
		if isNS && strings.EqualFold(ns.Hdr.Name, name) {
			servers = append(servers, NameServer{strings.TrimSuffix(ns.Ns, "."), listAddresses(response.Extra, ns.Ns)})
		}
	}
	errs := make([]error, len(servers))
	var wg sync.WaitGroup
	for i, s := range servers {
		if len(s.Addrs) == 0 {
			wg.Go(func() { servers[i].Addrs, errs[i] = Resolve(ctx, net.DefaultResolver, s.Name+".") })
		}
	}
	wg.Wait()
	slices.SortFunc(servers, func(a, b NameServer) int { return strings.Compare(a.Name, b.Name) })
	return servers, errors.Join(errs...)
}

func listAddresses(records []miekg.RR, name string) (addrs []netip.Addr) {
	for _, record := range records {
		if !strings.EqualFold(record.Header().Name, name) {
			continue
		}
		var ip net.IP
		switch record := record.(type) {
		case *miekg.A:
			ip = record.A.To4()
		case *miekg.AAAA:
			ip = record.AAAA
		}
		if addr, ok := netip.AddrFromSlice(ip); ok {
			addrs = append(addrs, addr)
		}
	}
	return addrs
}

// IsAuthority reports whether the server at addr answers for name by that network, "udp" or "tcp".
func IsAuthority(ctx context.Context, network string, addr netip.Addr, name string) bool {
	resolver := newResolver(&net.NS{Host: addr.String()})
	dial := resolver.Dial
	resolver.Dial = func(ctx context.Context, _, _ string) (net.Conn, error) { return dial(ctx, network, "") }
	servers, _ := lookupWithTimeout(ctx, resolver.LookupNS, name+".") // on an error there are none
	return len(servers) > 0
}

// IsAliasOf reports whether host is name, or leads to it by CNAME records.
func IsAliasOf(ctx context.Context, host, name string) bool {
	target, _ := lookupWithTimeout(ctx, net.DefaultResolver.LookupCNAME, host+".") // on an error it is empty
	return host == name || strings.EqualFold(target, name+".")
}
