package advertise

import (
	"net/netip"
	"strings"
	"testing"
)

// parseHost reads addresses such as "eth0=10.0.0.1/24,default".
func parseHost(text string) Host {
	var h Host
	for field := range strings.FieldsSeq(text) {
		name, rest, _ := strings.Cut(field, "=")
		prefix, mark, _ := strings.Cut(rest, ",")
		h = append(h, Address{Prefix: netip.MustParsePrefix(prefix), Interface: name,
			Default: mark == "default", Expiring: mark == "expiring"})
	}
	return h
}

// parseIP returns the zero value for "".
func parseIP(text string) netip.Addr {
	ip, _ := netip.ParseAddr(text)
	return ip
}

func TestChoose(t *testing.T) {
	const public, both = "eth0=192.0.2.3/24,default", "eth0=192.0.2.3/24,default tun0=100.64.0.3/32"
	for name, c := range map[string]struct {
		host, stored, from, to, want string
		fresh, newJoin               bool
	}{
		"no network":           {want: "127.0.0.1"},
		"private first":        {host: both, want: "100.64.0.3"},
		"default route first":  {host: "eth1=10.0.1.1/24 eth0=10.0.0.1/24,default", want: "10.0.0.1"},
		"no guest bridge":      {host: "docker0=172.17.0.1/16 " + public, want: "192.0.2.3"},
		"a bridge as uplink":   {host: "eth1=10.0.1.1/24 br-lan=10.0.0.1/24,default", want: "10.0.0.1"},
		"a route to a guest":   {host: "virbr0=10.9.0.1/24 " + public, from: "10.9.0.1", to: "10.9.0.7", want: "10.9.0.1"},
		"a floating source":    {host: public, from: "192.0.2.100", to: "192.0.2.1", want: "192.0.2.3"},
		"a temporary source":   {host: "eth0=fd00::a/64,expiring eth0=fd00::2/64", from: "fd00::a", to: "fd00::1", want: "fd00::2"},
		"a late tunnel":        {host: public, stored: "100.64.0.3", from: "192.0.2.3", to: "100.64.0.1", want: "100.64.0.3"},
		"a late route":         {host: both, stored: "100.64.0.3", from: "192.0.2.3", to: "100.64.0.1", want: "100.64.0.3"},
		"another lease":        {host: public, stored: "192.0.2.9", want: "192.0.2.3"},
		"the seed has moved":   {host: both, stored: "10.0.0.1", from: "192.0.2.3", to: "192.0.2.3", want: "192.0.2.3"},
		"another join address": {host: both, stored: "100.64.0.3", newJoin: true, from: "192.0.2.3", to: "192.0.2.1", want: "192.0.2.3"},
		"no member yet":        {host: public, stored: "100.64.0.3", fresh: true, want: "192.0.2.3"},
	} {
		got := parseHost(c.host).Choose(Startup{Stored: parseIP(c.stored), Member: !c.fresh, JoinChanged: c.newJoin,
			Routes: func() []Route { return []Route{{From: parseIP(c.from), To: parseIP(c.to)}} }})
		if got != parseIP(c.want) {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
	}
}
