package web

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
)

func TestWhatAProxyTells(t *testing.T) {
	trusted := []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}
	id := strings.Repeat("i", maxRequestIDLen)
	for lines, want := range map[string]string{
		"X-Forwarded-For: 192.0.2.1, 192.0.2.2, 127.0.0.2":                     "192.0.2.2 shop 80",
		"X-Forwarded-For: 192.0.2.1|X-Forwarded-For: 192.0.2.2":                "192.0.2.2 shop 80",
		"X-Forwarded-For: [2001:db8::1]|X-Forwarded-For: 127.0.0.2:5":          "2001:db8::1 shop 80",
		"X-Forwarded-For: 192.0.2.1, unknown":                                  "127.0.0.1 shop 80",
		"X-Forwarded-For: 192.0.2.1|Forwarded: for=192.0.2.2;proto=https":      "192.0.2.1 shop 80",
		"X-Forwarded-Proto: HTTPS , http|X-Forwarded-Host: [::1]":              "127.0.0.1 [::1] 443",
		"X-Forwarded-Host: h:81|X-Forwarded-Port: 65535":                       "127.0.0.1 h:81 65535",
		"X-Forwarded-Host: h:81|X-Forwarded-Port: 100000":                      "127.0.0.1 h:81 81",
		"X-Forwarded-Host:|X-Forwarded-Prefix: /p|X-Request-Id: " + id:         "127.0.0.1 shop 80/p" + id,
		"X-Request-Id: i" + id:                                                 "127.0.0.1 shop 80",
		`Forwarded: for=192.0.2.1;proto=https;host="a,b", for=127.0.0.2`:       "192.0.2.1 a,b 443",
		"Forwarded: for=192.0.2.1;proto=https|Forwarded: for=192.0.2.2;host=h": "192.0.2.2 h 80",
		"Forwarded: for=192.0.2.1, for=unknown":                                "127.0.0.1 shop 80",
	} {
		for from, want := range map[string]string{"[::ffff:127.0.0.1]:1": want, "192.0.2.9:1": "192.0.2.9 shop 80"} {
			w := origin{client: netip.MustParseAddrPort(from), host: []byte("shop")}
			w.applyProxyHeaders(requestWith(t, strings.ReplaceAll(lines, "|", "\r\n")+"\r\n"), trusted)
			if got := fmt.Sprintf("%v %s %s%s%s", w.client.Addr().Unmap(), w.host, w.requestedPort(), w.prefix, w.id); got != want {
				t.Errorf("%q from %s: got %q, want %q", lines, from, got, want)
			}
		}
	}
}
