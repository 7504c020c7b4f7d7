package nameserver

import (
	"fmt"
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"
)

func startServer(t *testing.T, zone Zone) (*Server, netip.AddrPort) {
	t.Helper()
	s, local := NewServer("web-1", func() [][]byte { return [][]byte{[]byte("key")} }), netip.MustParseAddr("127.0.0.1")
	s.port = 0
	t.Cleanup(s.Close)
	var err error
	for range 10 { // the kernel chooses the UDP port, which another test may hold for TCP
		err = s.Publish(zone, []netip.Addr{local})
		if err == nil {
			return s, netip.MustParseAddrPort(s.listeners[local].udp.LocalAddr().String())
		}
	}
	t.Fatal(err)
	return nil, netip.AddrPort{}
}

func newZone(servers int) Zone {
	zone := Zone{Name: "mesh.example.com", Own: State{Score: 513, Apps: 7, Index: 1 << 40, IsWell: true}}
	for i := range servers {
		addrs := []netip.Addr{netip.MustParseAddr(fmt.Sprint("192.0.2.", i+1)), netip.MustParseAddr(fmt.Sprint("2001:db8::", i+1))}
		zone.Addrs, zone.Servers = append(zone.Addrs, addrs...), append(zone.Servers, Host{fmt.Sprint("ns-", i), addrs})
	}
	return zone
}

func TestAnswers(t *testing.T) {
	_, addr := startServer(t, newZone(17))
	for _, c := range []struct {
		name           string
		recordType     uint16
		rcode, answers int
	}{
		{"mesh.example.com", dns.TypeA, dns.RcodeSuccess, 8},
		{"MeSh.eXample.COM", dns.TypeAAAA, dns.RcodeSuccess, 8},
		{"mesh.example.com", dns.TypeANY, dns.RcodeSuccess, 8},
		{"mesh.example.com", dns.TypeSOA, dns.RcodeSuccess, 1},
		{"mesh.example.com", dns.TypeNS, dns.RcodeSuccess, 4},
		{"mesh.example.com", dns.TypeCAA, dns.RcodeSuccess, 0},
		{"mesh.example.com", dns.TypeHTTPS, dns.RcodeSuccess, 0},
		{"NS-2.mesh.example.com", dns.TypeA, dns.RcodeSuccess, 1},
		{"www.mesh.example.com", dns.TypeA, dns.RcodeNameError, 0},
		{"mesh.example.com", dns.TypeAXFR, dns.RcodeRefused, 0},
		{"example.com", dns.TypeA, dns.RcodeRefused, 0},
		{"othermesh.example.com", dns.TypeA, dns.RcodeRefused, 0},
	} {
		for _, network := range []string{"udp", "tcp"} {
			got, _, err := (&dns.Client{Net: network}).Exchange(new(dns.Msg).SetQuestion(c.name+".", c.recordType), addr.String())
			if err != nil {
				t.Fatal(err)
			}
			isOurs := c.rcode != dns.RcodeRefused
			hasSOA := len(got.Ns) == 1 && got.Ns[0].Header().Rrtype == dns.TypeSOA
			if got.Rcode != c.rcode || len(got.Answer) != c.answers || got.Authoritative != isOurs ||
				hasSOA != (isOurs && c.answers == 0) ||
				got.Truncated || got.RecursionAvailable || got.Question[0].Name != c.name+"." {
				t.Errorf("%s, %s by %s:\n%s", c.name, dns.TypeToString[c.recordType], network, got)
			}
		}
	}
}

func TestUnusualQueries(t *testing.T) {
	s, _ := startServer(t, newZone(3))
	const noReply = -1
	for name, c := range map[string]struct {
		change func(*dns.Msg)
		rcode  int
	}{
		"a response":   {func(m *dns.Msg) { m.Response = true }, noReply},
		"no question":  {func(m *dns.Msg) { m.Question = nil }, dns.RcodeFormatError},
		"an update":    {func(m *dns.Msg) { m.Opcode = dns.OpcodeUpdate }, dns.RcodeNotImplemented},
		"class CHAOS":  {func(m *dns.Msg) { m.Question[0].Qclass = dns.ClassCHAOS }, dns.RcodeRefused},
		"a newer EDNS": {func(m *dns.Msg) { m.SetEdns0(4096, false).IsEdns0().SetVersion(1) }, dns.RcodeBadVers},
		"a tiny EDNS":  {func(m *dns.Msg) { m.SetEdns0(1, true) }, dns.RcodeSuccess},
	} {
		query := new(dns.Msg).SetQuestion("mesh.example.com.", dns.TypeA)
		c.change(query)
		packet, err := query.Pack()
		if err != nil {
			t.Fatal(err)
		}
		got := dns.Msg{MsgHdr: dns.MsgHdr{Rcode: noReply}}
		_ = got.Unpack(s.respond(packet, true, answerFully)) // without a reply it stays as it is
		if got.Rcode != c.rcode || got.Truncated {
			t.Errorf("%s:\n%s", name, &got)
		}
	}
}

func FuzzQueries(f *testing.F) {
	s := NewServer("web-1", func() [][]byte { return nil })
	_ = s.Publish(newZone(17), nil) // it opens nothing
	for _, recordType := range []uint16{dns.TypeA, dns.TypeNS} {
		packet, _ := new(dns.Msg).SetQuestion("mesh.example.com.", recordType).SetEdns0(4096, true).Pack() // it is valid
		f.Add(packet)
	}
	f.Fuzz(func(t *testing.T, packet []byte) {
		response := s.respond(packet, true, answerFully)
		if len(response) > maxPacketSize {
			t.Errorf("%d bytes get %d", len(packet), len(response))
		}
	})
}

func TestProbeProvesWhoAnswers(t *testing.T) {
	_, addr := startServer(t, newZone(1))
	keys := [][]byte{[]byte("next"), []byte("key")}
	state, err := probeAt(t.Context(), addr, "mesh.example.com", "web-1", keys)
	if err != nil || state != (State{Score: 513, Apps: 7, Index: 1 << 40, IsWell: true}) {
		t.Errorf("got %+v, %v", state, err)
	}
	_, otherServer := probeAt(t.Context(), addr, "mesh.example.com", "web-2", keys)
	_, otherCluster := probeAt(t.Context(), addr, "mesh.example.com", "web-1", keys[:1])
	if otherServer == nil || otherCluster == nil {
		t.Errorf("another server: %v; another cluster: %v", otherServer, otherCluster)
	}
}

func TestFloodLimitsOnlyItsOwnClient(t *testing.T) {
	var l limiter
	now, counts := time.Unix(1000, 0), make(map[treatment]int)
	for i := range 10000 {
		counts[l.admit(netip.MustParseAddr(fmt.Sprintf("2001:db8::%x", i)), now)]++
	}
	others := 0
	for i := range 100 {
		if l.admit(netip.AddrFrom4([4]byte{192, 0, 2, byte(i)}), now) == answerFully {
			others++
		}
	}
	isForgiven := l.admit(netip.MustParseAddr("2001:db8::1"), now.Add(time.Second)) == answerFully
	if counts[answerFully] != 100 ||
		counts[askForTCP] != 400 ||
		others < 95 ||
		!isForgiven {
		t.Errorf("the flood gets %v, and %d of 100 others are answered; after a second: %v", counts, others, isForgiven)
	}
}

func TestLimitedQueryGetsNoLargerReply(t *testing.T) {
	s, _ := startServer(t, newZone(17))
	query, _ := new(dns.Msg).SetQuestion("mesh.example.com.", dns.TypeNS).SetEdns0(4096, false).Pack() // it is valid
	reply := s.respond(query, true, askForTCP)
	var got dns.Msg
	err := got.Unpack(reply)
	if err != nil || !got.Truncated || len(reply) > len(query) {
		t.Errorf("%d bytes get %d: %v\n%s", len(query), len(reply), err, &got)
	}
}

func TestPortInUseIsReportedAndTriedAgain(t *testing.T) {
	first, addr := startServer(t, newZone(1))
	s := NewServer("web-2", first.keys)
	s.port = addr.Port()
	defer s.Close()
	err := s.Publish(newZone(1), []netip.Addr{addr.Addr()})
	if err == nil || !strings.Contains(err.Error(), "in use") {
		t.Fatal(err)
	}
	idle, err := net.Dial("tcp", addr.String())
	if err != nil {
		t.Fatal(err)
	}
	defer idle.Close()
	first.Close()
	err = s.Publish(newZone(1), []netip.Addr{addr.Addr()})
	if err != nil {
		t.Error(err)
	}
}
