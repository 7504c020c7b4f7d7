package nameserver

import (
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/miekg/dns"
)

const (
	// TTL is for how long resolvers keep any answer, also a negative one. Every planned stop waits for it, on top of a browser's minute.
	TTL = 5 * time.Second
	// An answer names at most so many servers, so that it stays small.
	maxAddresses, maxNameServers = 8, 4
	// maxPacketSize is the size that needs no fragments on any path (DNS Flag Day 2020).
	maxPacketSize = 1232
)

// Zone is all that the server answers.
type Zone struct {
	Name    string       // in lower case, without the final dot
	Addrs   []netip.Addr // of the servers that should get visitors
	Servers []Host       // the name servers that answer now, this one first
	Own     State
}

// Host is a name server. Its name is Label below the zone's.
type Host struct {
	Label string
	Addrs []netip.Addr
}

// answer returns the response to a query with one question, without EDNS.
func (z *Zone) answer(query *dns.Msg) *dns.Msg {
	response, question, apex := new(dns.Msg).SetReply(query), query.Question[0], z.Name+"."
	name := strings.ToLower(question.Name)
	isTransfer := question.Qtype == dns.TypeAXFR || question.Qtype == dns.TypeIXFR
	if question.Qclass != dns.ClassINET || isTransfer || !dns.IsSubDomain(apex, name) {
		return response.SetRcode(query, dns.RcodeRefused)
	}
	response.Authoritative, response.Compress = true, true
	i := slices.IndexFunc(z.Servers, func(h Host) bool { return z.nameHost(h) == name })
	switch {
	case i >= 0:
		response.Answer = listAddressRecords(question.Name, question.Qtype, z.Servers[i].Addrs)
	case name != apex:
		response.Rcode = dns.RcodeNameError
	case question.Qtype == dns.TypeSOA:
		response.Answer = []dns.RR{z.newSOA(question.Name)}
	case question.Qtype == dns.TypeNS:
		z.addNameServers(response, question.Name)
	default:
		response.Answer = listAddressRecords(question.Name, question.Qtype, z.Addrs)
	}
	if len(response.Answer) == 0 { // resolvers cache a negative answer by its SOA record (RFC 2308, 3)
		response.Ns = []dns.RR{z.newSOA(apex)}
	}
	return response
}

func (z *Zone) nameHost(h Host) string { return h.Label + "." + z.Name + "." }

func newHeader(name string, recordType uint16) dns.RR_Header {
	return dns.RR_Header{Name: name, Rrtype: recordType, Class: dns.ClassINET, Ttl: uint32(TTL.Seconds())}
}

// newSOA has a fixed serial number and usual timers, because no secondary server copies the zone.
func (z *Zone) newSOA(name string) dns.RR {
	return &dns.SOA{Hdr: newHeader(name, dns.TypeSOA), Ns: z.Name + ".", Mbox: "hostmaster." + z.Name + ".",
		Serial: 1, Refresh: 3600, Retry: 600, Expire: 1209600, Minttl: uint32(TTL.Seconds())}
}

// addNameServers gives names within the zone. The parent's names are not known here, and a new server has none there.
func (z *Zone) addNameServers(response *dns.Msg, name string) {
	for _, h := range z.Servers {
		if len(h.Addrs) == 0 || len(response.Answer) == maxNameServers {
			continue
		}
		response.Answer = append(response.Answer, &dns.NS{Hdr: newHeader(name, dns.TypeNS), Ns: z.nameHost(h)})
		response.Extra = slices.Concat(response.Extra, listAddressRecords(z.nameHost(h), dns.TypeA, h.Addrs),
			listAddressRecords(z.nameHost(h), dns.TypeAAAA, h.Addrs))
	}
}

// listAddressRecords shuffles them, because most clients take the first. ANY gets one type only (RFC 8482, 4.1).
func listAddressRecords(name string, recordType uint16, addrs []netip.Addr) (records []dns.RR) {
	for _, addr := range addrs {
		switch {
		case addr.Is4() && (recordType == dns.TypeA || recordType == dns.TypeANY):
			records = append(records, &dns.A{Hdr: newHeader(name, dns.TypeA), A: addr.AsSlice()})
		case addr.Is6() && recordType == dns.TypeAAAA:
			records = append(records, &dns.AAAA{Hdr: newHeader(name, dns.TypeAAAA), AAAA: addr.AsSlice()})
		}
	}
	rand.Shuffle(len(records), func(i, j int) { records[i], records[j] = records[j], records[i] })
	return records[:min(len(records), maxAddresses)]
}
