package web

import (
	"crypto/sha256"
	"net/netip"
	"testing"

	"golang.org/x/sys/unix"

	"meshnode/balancer/relay"
	"meshnode/balancer/web/http1"
)

// BenchmarkDirectives measures the CPU time for the headers of a request and its response, with five directives and with none. The rest of
// a request costs about 20 us.
func BenchmarkDirectives(b *testing.B) {
	guard := NewBasicAuth("x", map[string]string{"ann": "secret"}, func(string, string) bool { return false })
	guard.accepted["ann"] = sha256.Sum256([]byte("secret"))
	changes := NewHeaderEdits([]HeaderEdit{{Name: "X-Frame-Options", Value: "DENY"}, {Name: "X-Powered-By"}})
	five := &Rules{Auth: guard, ResponseHeaders: changes, ErrorHeaders: changes,
		RequestHeaders: NewHeaderEdits([]HeaderEdit{{Name: "X-Tenant", Value: "eu"}}),
		Access:         NewAccess(nil, nets("203.0.113.0/24")),
		Redirects:      NewRedirects([]Redirect{{Path: "/old", Below: true, To: "/new/*", Code: 301}})}
	rawRequest := []byte("GET / HTTP/1.1\r\nHost: shop.test\r\n" + basicAuth("ann:secret") + "\r\n")
	rawResponse := []byte("HTTP/1.1 200 OK\r\nServer: nginx\r\nDate: Mon, 21 Dec 2026 22:20:19 GMT\r\nContent-Type: text/plain\r\n" +
		"Content-Length: 3\r\n\r\n")
	for name, rules := range map[string]*Rules{"none": nil, "five": five} {
		b.Run(name, func(b *testing.B) {
			e := &Engine{}
			e.table.Store(NewTable([]Route{{Hosts: []string{"shop.test"}, Site: &Site{App: "shop", Rules: rules}}}))
			c := &client{shard: &shard{engine: e}, tcp: new(relay.Socket),
				conn: &Incoming{Client: netip.MustParseAddrPort("127.0.0.1:4711")}}
			var request http1.Request
			var a http1.Response
			var out []byte
			up, begun := &upstream{}, cpuTime()
			for b.Loop() {
				_ = request.Parse(rawRequest)
				m, refusal := c.routeRequest(&request)
				if refusal != nil || m.reply != nil || m.needsAuth {
					b.Fatal("the request is not passed on")
				}
				_ = a.Parse(rawResponse, false)
				if rules == nil {
					out = request.Append(out[:0], c.shouldDropHeader, func(b []byte) []byte { return c.appendForwarded(b, &m.origin) })
				} else {
					out = c.appendRequest(out[:0], &request, &m)
					rules.applyToResponse(up, &a, nil)
				}
				out = a.Append(out[:0], 1, false, noExtraHeaders)
			}
			b.ReportMetric(float64(cpuTime()-begun)/float64(b.N), "cpu-ns/op")
		})
	}
}

func cpuTime() int64 {
	var ts unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_PROCESS_CPUTIME_ID, &ts)
	return ts.Nano()
}
