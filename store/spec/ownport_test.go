package spec

import (
	"slices"
	"strings"
	"testing"
)

func TestBypass(t *testing.T) {
	site := func(change func(*Web)) Web {
		w := Web{Hosts: []string{"a.test"}, Locations: map[string]Location{"/admin": {Rules: Rules{Deny: []string{AllClients}}}}}
		change(&w)
		return w
	}
	guarded, open := site(func(*Web) {}), []string{":3000"}
	for name, c := range map[string]struct {
		web    Web
		listen []string
		bind   string
		want   string
	}{
		"addresses": {guarded, []string{":3000", "127.0.0.1:8081", "localhost:1", "[::1]:2", "10.0.0.1:81", ":80", ":53/udp"}, "",
			"port :3000, 10.0.0.1:81 is open to the network, and clients there bypass deny"},
		"loopback by -app-bind": {guarded, open, "127.0.0.2", ""},
		"no guard":              {site(func(w *Web) { w.Locations = nil }), open, "", ""},
		"closed":                {site(func(w *Web) { w.OwnPortClosed = true }), open, "", ""},
		"protocol http":         {site(func(w *Web) { w.Protocol = ProtocolHTTP }), open, "", ""},
		"client_ca":             {site(func(w *Web) { w.Protocol, w.ClientCA = ProtocolHTTP, "a CA" }), open, "", "bypass client_ca"},
	} {
		got := App{Listen: c.listen, Care: Care{Web: c.web}}.DescribeBypass(c.bind, "80", false)
		if !strings.HasSuffix(got, c.want) || (c.want == "" && got != "") {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}

func TestAddressesOfAClosedPort(t *testing.T) {
	app := App{Listen: []string{":3000", "10.0.0.1:81", "[::1]:2", ":53/udp"}, Care: Care{Web: Web{OwnPortClosed: true}}}
	if got := app.Addresses(); !slices.Equal(got, []string{"127.0.0.1:3000", "127.0.0.1:81", "[::1]:2", ":53/udp"}) {
		t.Error(got)
	}
}
