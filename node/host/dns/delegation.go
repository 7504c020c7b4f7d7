package dns

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"

	"golang.org/x/net/dns/dnsmessage"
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
		var response dnsmessage.Message
		response, err = askForNameServers(ctx, server.Host, name+".")
		if err == nil {
			return readDelegation(ctx, name+".", response)
		}
	}
	return nil, err
}

// askForNameServers sends its own query, because Go's resolver takes a referral for an error.
func askForNameServers(ctx context.Context, server, name string) (response dnsmessage.Message, err error) {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	questionName, err := dnsmessage.NewName(name)
	if err != nil {
		return response, err
	}
	query := dnsmessage.Message{Header: dnsmessage.Header{ID: uint16(rand.Uint32())},
		Questions: []dnsmessage.Question{{Name: questionName, Type: dnsmessage.TypeNS, Class: dnsmessage.ClassINET}}}
	packet, err := query.Pack()
	if err != nil {
		return response, err
	}
	conn, err := newResolver(&net.NS{Host: server}).Dial(ctx, "udp", "")
	if err != nil {
		return response, err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	_, _ = conn.Write(packet) // an error recurs in the read
	packet = make([]byte, 512)
	size, err := conn.Read(packet)
	if err != nil {
		return response, fmt.Errorf("%s does not answer", server)
	}
	err = response.Unpack(packet[:size])
	if err != nil || response.ID != query.ID || response.RCode != dnsmessage.RCodeSuccess && response.RCode != dnsmessage.RCodeNameError {
		return response, fmt.Errorf("%s gives no valid answer", server)
	}
	return response, nil
}

// readDelegation takes the addresses that came with a referral, and looks up the others.
func readDelegation(ctx context.Context, name string, response dnsmessage.Message) ([]NameServer, error) {
	var servers []NameServer
	for _, record := range slices.Concat(response.Answers, response.Authorities) {
		ns, isNS := record.Body.(*dnsmessage.NSResource)
		if isNS && strings.EqualFold(record.Header.Name.String(), name) {
			servers = append(servers, NameServer{strings.TrimSuffix(ns.NS.String(), "."), listAddresses(response.Additionals, ns.NS)})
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

func listAddresses(records []dnsmessage.Resource, name dnsmessage.Name) (addrs []netip.Addr) {
	for _, record := range records {
		if !strings.EqualFold(record.Header.Name.String(), name.String()) {
			continue
		}
		switch body := record.Body.(type) {
		case *dnsmessage.AResource:
			addrs = append(addrs, netip.AddrFrom4(body.A))
		case *dnsmessage.AAAAResource:
			addrs = append(addrs, netip.AddrFrom16(body.AAAA))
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
