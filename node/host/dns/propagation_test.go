package dns

import (
	"context"
	"encoding/binary"
	"net"
	"testing"

	"golang.org/x/net/dns/dnsmessage"
)

// resolveInMemory replaces the default resolver with a fake that has these records, and follows their CNAMEs.
func resolveInMemory(t *testing.T, records ...dnsmessage.Resource) {
	t.Helper()
	before := net.DefaultResolver
	t.Cleanup(func() { net.DefaultResolver = before })
	net.DefaultResolver = &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
		client, server := net.Pipe()
		go answerQuery(server, records)
		return client, nil
	}}
}

// answerQuery speaks DNS as over TCP. After an error, the lookup fails.
func answerQuery(conn net.Conn, records []dnsmessage.Resource) {
	defer conn.Close()
	packet := make([]byte, 512)
	size, _ := conn.Read(packet)
	var message dnsmessage.Message
	if size < 2 || message.Unpack(packet[2:size]) != nil {
		return
	}
	message.Response, message.RecursionAvailable, message.Additionals = true, true, nil
	question := message.Questions[0]
	for _, record := range records {
		alias, isAlias := record.Body.(*dnsmessage.CNAMEResource)
		if record.Header.Name != question.Name || (!isAlias && record.Header.Type != question.Type) {
			continue
		}
		message.Answers = append(message.Answers, record)
		if isAlias {
			question.Name = alias.CNAME
		}
	}
	packet, _ = message.Pack()
	_, _ = conn.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(packet))), packet...))
}

func newRecord(name string, kind dnsmessage.Type, body dnsmessage.ResourceBody) dnsmessage.Resource {
	header := dnsmessage.ResourceHeader{Name: dnsmessage.MustNewName(name), Type: kind, Class: dnsmessage.ClassINET}
	return dnsmessage.Resource{Header: header, Body: body}
}

func newDelegation(zone, server string) dnsmessage.Resource {
	return newRecord(zone, dnsmessage.TypeNS, &dnsmessage.NSResource{NS: dnsmessage.MustNewName(server)})
}

func TestNameServersAreThoseOfTheClosestZone(t *testing.T) {
	for zone, want := range map[string]int{"x.a.b.test.": 1, "b.test.": 1, "test.": 0} {
		resolveInMemory(t, newDelegation(zone, "ns.test."))
		if got := findClosestNameServers(t.Context(), "x.a.b.test."); len(got) != want {
			t.Errorf("zone %q: got %d servers, want %d", zone, len(got), want)
		}
	}
}

func TestAliasOfAZoneIsNoZone(t *testing.T) {
	alias := newRecord("shop.a.test.", dnsmessage.TypeCNAME, &dnsmessage.CNAMEResource{CNAME: dnsmessage.MustNewName("mesh.a.test.")})
	resolveInMemory(t, alias, newDelegation("mesh.a.test.", "cluster.test."), newDelegation("a.test.", "provider.test."))
	got := findClosestNameServers(t.Context(), "_acme-challenge.shop.a.test.")
	if len(got) != 1 || got[0].Host != "provider.test." {
		t.Errorf("got %d servers, and want only the provider's", len(got))
	}
}

func TestResolverDecidesWithoutNameServers(t *testing.T) {
	resolveInMemory(t, newRecord("a.test.", dnsmessage.TypeTXT, &dnsmessage.TXTResource{TXT: []string{"new"}}))
	for value, want := range map[string]bool{"new": true, "old": false} {
		if got := IsPropagated(t.Context(), "a.test.", value); got != want {
			t.Errorf("%s: got %v, want %v", value, got, want)
		}
	}
}
