package web

import (
	"crypto/sha256"
	"net/netip"
	"testing"

	"golang.org/x/sys/unix"

	"meshnode/balancer/proxy/relay"
	"meshnode/balancer/proxy/web/http1"
)

// BenchmarkDirectives is the processor time for the heads of a request and its answer, of a site with five directives and of one without. The rest of a request costs some 20 us.
func BenchmarkDirectives(b *testing.B) {
	guard := NewGuard("x", map[string]string{"ann": "secret"}, func(string, string) bool { return false })
	guard.right["ann"] = sha256.Sum256([]byte("secret"))
	answers := NewChanges([]Change{{Name: "X-Frame-Options", Value: "DENY"}, {Name: "X-Powered-By"}})
	five := &Rules{Guard: guard, Answers: answers, Errors: answers, Requests: NewChanges([]Change{{Name: "X-Tenant", Value: "eu"}}), Access: NewAccess(nil, nets("203.0.113.0/24")),
		Redirects: NewRedirects([]Redirect{{Path: "/old", Below: true, To: "/new/*", Code: 301}})}
	ask := []byte("GET / HTTP/1.1\r\nHost: shop.test\r\n" + basic("ann:secret") + "\r\n")
	said := []byte("HTTP/1.1 200 OK\r\nServer: nginx\r\nDate: Mon, 21 Dec 2026 22:20:19 GMT\r\nContent-Type: text/plain\r\nContent-Length: 3\r\n\r\n")
	for name, rules := range map[string]*Rules{"none": nil, "five": five} {
		b.Run(name, func(b *testing.B) {
			e := &Engine{}
			e.table.Store(NewTable([]Route{{Hosts: []string{"shop.test"}, Site: &Site{App: "shop", Rules: rules}}}))
			c := &client{s: &shard{e: e}, tcp: new(relay.Socket), arrival: &Arrival{Client: netip.MustParseAddrPort("127.0.0.1:4711")}}
			var request http1.Request
			var a http1.Answer
			var out []byte
			up, begun := &upstream{}, processorTime()
			for b.Loop() {
				_ = request.Read(ask)
				m, why := c.route(&request)
				if why != nil || m.reply != nil || m.doubt {
					b.Fatal("the request is not passed on")
				}
				_ = a.Read(said, false)
				if rules == nil {
					out = request.Append(out[:0], c.drops, func(b []byte) []byte { return c.appendForwarded(b, &m.origin) })
				} else {
					out = c.changed(out[:0], &request, &m)
					rules.answered(up, &a, nil)
				}
				out = a.Append(out[:0], 1, false, nothing)
			}
			b.ReportMetric(float64(processorTime()-begun)/float64(b.N), "cpu-ns/op")
		})
	}
}

func processorTime() int64 {
	var ts unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_PROCESS_CPUTIME_ID, &ts)
	return ts.Nano()
}
