package web

import (
	"net/netip"
	"testing"
)

func TestRedirectLoopIsReported(t *testing.T) {
	proxy := netip.MustParseAddrPort("192.0.2.1:5")
	for headers, want := range map[string]bool{"": false, "X-Forwarded-Proto: http\r\n": false, "X-Forwarded-Proto: https\r\n": true,
		"CF-Visitor: {\"scheme\":\"https\"}\r\n": true, "Forwarded: for=192.0.2.2;proto=HTTPS\r\n": true} {
		s, reported := canaryShard(), false
		s.engine.opts.TLSPort = func(string) int { return 443 }
		s.engine.opts.OnRedirectLoop = func(app string, from netip.Addr) { reported = app == "shop" && from == proxy.Addr() }
		s.engine.SetTable(NewTable([]Route{{Hosts: []string{"shop.test"}, Site: &Site{App: "shop", Secure: true}}}))
		route, _ := clientOn(s, &Incoming{Client: proxy}).routeRequest(requestWith(t, headers))
		if route.reply == nil || reported != want {
			t.Errorf("%q: reply %v, reported %v", headers, route.reply, reported)
		}
	}
}
