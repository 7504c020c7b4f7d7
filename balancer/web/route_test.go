package web

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	"meshnode/balancer/relay"
)

func TestRouteAppliesTheSettingsOfASite(t *testing.T) {
	const tls = "https://shop.test:8443"
	chain := [][]byte{[]byte("cert")}
	full := func(netip.Addr) func() { return nil }
	usedUp := NewRateLimit(1, time.Hour)
	client := netip.MustParseAddrPort("127.0.0.1:1")
	usedUp.Take(client.Addr(), time.Now())
	secure := Incoming{Secure: true, ServerName: "shop.test", ClientCerts: chain}
	for name, c := range map[string]struct {
		site            Site
		from            Incoming
		method, headers string
		want            string
	}{
		"redirect":          {Site{Secure: true}, Incoming{}, "GET", "", "301 " + tls + "/"},
		"redirect of a put": {Site{Secure: true}, Incoming{}, "PUT", "", "308 " + tls + "/"},
		"secure already":    {Site{Secure: true}, secure, "GET", "", "served"},
		"own port":          {Site{Secure: true, Policy: Policy{AcquireConn: full}}, Incoming{App: "shop"}, "GET", "", "served"},
		"largest body":      {Site{MaxBody: 5}, Incoming{}, "PUT", "Content-Length: 5\r\n", "served"},
		"body too large":    {Site{MaxBody: 5}, Incoming{}, "PUT", "Content-Length: 6\r\n", "body_too_large"},
		"stopped":           {Site{Policy: Policy{Stopped: true}}, Incoming{}, "GET", "", "no_worker"},
		"gate":              {Site{Policy: Policy{AcquireConn: full}}, Incoming{}, "GET", "", "connection_limit"},
		"rate":              {Site{Policy: Policy{Limit: usedUp}}, Incoming{}, "GET", "", "429 "},
		"certificate":       {Site{Policy: Policy{ClientCAs: "ours"}}, secure, "GET", "", "servedcert"},
		"other authority":   {Site{Policy: Policy{ClientCAs: "theirs"}}, secure, "GET", "", "client_certificate"},
		"without TLS":       {Site{Policy: Policy{ClientCAs: "ours"}}, Incoming{}, "GET", "", "301 " + tls + "/"},
		"other name": {Site{Policy: Policy{ClientCAs: "ours"}}, Incoming{Secure: true, ClientCerts: chain}, "GET", "",
			"wrong_connection"},
		"workers with TLS": {Site{Policy: Policy{Protocol: TLS}}, secure, "GET", "", "wrong_connection"},
		"last hop":         {Site{}, Incoming{}, "OPTIONS", "Max-Forwards: 0\r\n", "200 "},
		"one more hop":     {Site{}, Incoming{}, "OPTIONS", "Max-Forwards: 1\r\n", "served0"},
	} {
		s := canaryShard()
		s.engine.opts.TLSPort = func(string) int { return 8443 }
		s.engine.opts.VerifyCert = func(chain [][]byte, authorities string) (string, bool) {
			return string(chain[0]), authorities == "ours"
		}
		c.site.App, c.from.Client = "shop", client
		s.engine.SetTable(NewTable([]Route{{Hosts: []string{"shop.test"}, Site: &c.site}}))
		r := requestWith(t, c.headers)
		r.Method = []byte(c.method)
		m, refusal := clientOn(s, &c.from).routeRequest(r)
		got := "served" + m.cert + string(getHeader(&r.Message, "max-forwards"))
		if refusal != nil {
			got = causeOf(refusal.Status, refusal.Reason)
		} else if m.reply != nil {
			got = fmt.Sprint(m.reply.status, " ", m.reply.location)
		}
		if limited := s.engine.Stats().Limited; got != c.want || (limited == 1) != (name == "rate") {
			t.Errorf("%s: got %q and %d limited, want %q", name, got, limited, c.want)
		}
	}
}

func clientOn(s *shard, a *Incoming) *client {
	return &client{shard: s, conn: a, tcp: new(relay.Socket)}
}
