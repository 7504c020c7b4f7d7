package web

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	"meshnode/balancer/proxy/relay"
)

func TestRouteAppliesTheSettingsOfASite(t *testing.T) {
	const tls = "https://shop.test:8443"
	shown := func(authorities string) (string, bool) { return "cert", authorities == "ours" }
	full := func(netip.Addr) func() { return nil }
	usedUp := NewLimit(1, time.Hour)
	client := netip.MustParseAddrPort("127.0.0.1:1")
	usedUp.Take(client.Addr(), time.Now())
	secure := Arrival{Secure: true, Name: "shop.test", Proves: shown}
	for name, c := range map[string]struct {
		site         Site
		from         Arrival
		method, more string
		want         string
	}{
		"redirect":          {Site{Secure: true}, Arrival{}, "GET", "", "301 " + tls + "/"},
		"redirect of a put": {Site{Secure: true}, Arrival{}, "PUT", "", "308 " + tls + "/"},
		"secure already":    {Site{Secure: true}, secure, "GET", "", "served"},
		"own port":          {Site{Secure: true, Edge: Edge{Enter: full}}, Arrival{App: "shop"}, "GET", "", "served"},
		"largest body":      {Site{MaxBody: 5}, Arrival{}, "PUT", "Content-Length: 5\r\n", "served"},
		"body too large":    {Site{MaxBody: 5}, Arrival{}, "PUT", "Content-Length: 6\r\n", "body_too_large"},
		"stopped":           {Site{Edge: Edge{Stopped: true}}, Arrival{}, "GET", "", "no_worker"},
		"gate":              {Site{Edge: Edge{Enter: full}}, Arrival{}, "GET", "", "connection_limit"},
		"rate":              {Site{Edge: Edge{Limit: usedUp}}, Arrival{}, "GET", "", "429 "},
		"certificate":       {Site{Edge: Edge{Clients: "ours"}}, secure, "GET", "", "servedcert"},
		"other authority":   {Site{Edge: Edge{Clients: "theirs"}}, secure, "GET", "", "client_certificate"},
		"without TLS":       {Site{Edge: Edge{Clients: "ours"}}, Arrival{}, "GET", "", "301 " + tls + "/"},
		"other name":        {Site{Edge: Edge{Clients: "ours"}}, Arrival{Secure: true, Proves: shown}, "GET", "", "wrong_connection"},
		"workers with TLS":  {Site{Edge: Edge{Workers: TLS}}, secure, "GET", "", "wrong_connection"},
		"last hop":          {Site{}, Arrival{}, "OPTIONS", "Max-Forwards: 0\r\n", "200 "},
		"one more hop":      {Site{}, Arrival{}, "OPTIONS", "Max-Forwards: 1\r\n", "served0"},
	} {
		s := canaryShard()
		s.e.o.Secure = func(string) int { return 8443 }
		c.site.App, c.from.Client = "shop", client
		s.e.SetTable(NewTable([]Route{{Hosts: []string{"shop.test"}, Site: &c.site}}))
		r := requestWith(t, c.more)
		r.Method = []byte(c.method)
		m, why := clientOn(s, &c.from).route(r)
		got := "served" + m.cert + string(field(&r.Head, "max-forwards"))
		if why != nil {
			got = causeOf(why.Status, why.Why)
		} else if m.reply != nil {
			got = fmt.Sprint(m.reply.status, " ", m.reply.location)
		}
		if limited := s.e.Stats().Limited; got != c.want || (limited == 1) != (name == "rate") {
			t.Errorf("%s: got %q and %d limited, want %q", name, got, limited, c.want)
		}
	}
}

func clientOn(s *shard, a *Arrival) *client { return &client{s: s, arrival: a, tcp: new(relay.Socket)} }
