package internet

import (
	"net"
	"strings"
	"sync"
	"testing"

	"github.com/miekg/dns"

	"meshnode/e2e/lab"
)

const providerZone = "example.com."

// Provider is the name server of the root and of example.com.
type Provider struct {
	t *testing.T

	mu      sync.Mutex // guards records
	records []dns.RR
}

func startProvider(t *testing.T, l *lab.Lab) *Provider {
	t.Helper()
	p := &Provider{t: t}
	p.Add(". NS ns.example.com\nexample.com NS ns.example.com\nns.example.com A " + l.PublicClientIP())
	var packets net.PacketConn
	var streams net.Listener
	err := l.Inside(func() (err error) {
		packets, err = net.ListenPacket("udp", l.PublicClientIP()+":53")
		if err != nil {
			return err
		}
		streams, err = net.Listen("tcp", l.PublicClientIP()+":53")
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = packets.Close(), streams.Close() })
	for _, server := range []*dns.Server{{PacketConn: packets, Handler: p}, {Listener: streams, Handler: p}} {
		go func() { _ = server.ActivateAndServe() }() // it ends with its socket
	}
	return p
}

// Add adds each line that has the form "NAME TYPE VALUE", as meshnode prints records. It returns their number.
func (p *Provider) Add(text string) (count int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for line := range strings.Lines(text) {
		words := strings.Fields(line)
		if len(words) != 3 || dns.StringToType[words[1]] == 0 {
			continue
		}
		record, err := dns.NewRR(words[0] + " 3600 IN " + words[1] + " " + words[2])
		if err != nil {
			p.t.Fatal(err)
		}
		p.records, count = append(p.records, record), count+1
	}
	return count
}

// ServeDNS implements dns.Handler.
func (p *Provider) ServeDNS(w dns.ResponseWriter, query *dns.Msg) {
	p.mu.Lock()
	defer p.mu.Unlock()
	response, question := new(dns.Msg).SetReply(query), query.Question[0]
	exists := false
	for _, record := range p.records {
		h := record.Header()
		isDelegation := h.Rrtype == dns.TypeNS && h.Name != providerZone && h.Name != "."
		exists = exists || dns.IsSubDomain(question.Name, h.Name)
		switch {
		case isDelegation && dns.IsSubDomain(h.Name, question.Name):
			response.Ns = append(response.Ns, record)
		case strings.EqualFold(h.Name, question.Name) && (h.Rrtype == question.Qtype || h.Rrtype == dns.TypeCNAME):
			response.Answer = append(response.Answer, record)
		}
	}
	response.Authoritative = len(response.Ns) == 0
	if response.Authoritative && len(response.Answer) == 0 {
		response.Ns = []dns.RR{newSOA(question.Name)}
	}
	if response.Authoritative && !exists {
		response.Rcode = dns.RcodeNameError
	}
	if question.Qtype == dns.TypeNS && len(response.Answer) > 0 {
		response.Extra = append(response.Extra, p.records[2]) // the provider's own address
	}
	if query.IsEdns0() != nil {
		response.SetEdns0(1232, false)
	}
	_ = w.WriteMsg(response) // the resolver asks again
}

// newSOA lets resolvers forget a missing record after a second.
func newSOA(name string) dns.RR {
	zone := "."
	if dns.IsSubDomain(providerZone, name) {
		zone = providerZone
	}
	return &dns.SOA{Hdr: dns.RR_Header{Name: zone, Rrtype: dns.TypeSOA, Class: dns.ClassINET, Ttl: 1}, Ns: "ns." + providerZone,
		Mbox: "hostmaster." + providerZone, Serial: 1, Minttl: 1}
}
