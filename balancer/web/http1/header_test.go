package http1

import (
	"strings"
	"testing"
)

func TestHeadLimits(t *testing.T) {
	const first = "GET / HTTP/1.1\r\nHost: a\r\n"
	for _, c := range []struct {
		head string
		want int
	}{
		{first + strings.Repeat("A: b\r\n", MaxHeaders-1) + "\r\n", 0},
		{first + strings.Repeat("A: b\r\n", MaxHeaders) + "\r\n", 431},
		{first + "A: " + strings.Repeat("b", MaxHeaderBytes-len(first)-7) + "\r\n\r\n", 0},
		{first + "A: " + strings.Repeat("b", MaxHeaderBytes-len(first)-4) + "\r\n\r\n", 431},
		{"GET /" + strings.Repeat("a", MaxHeaderBytes), 414},
		{first + "Content-Length: " + strings.Repeat("9", 18) + "\r\n\r\n", 0},
		{first + "Content-Length: " + strings.Repeat("9", 19) + "\r\n\r\n", 400},
		{"GET / HTTP/1.1\r\nHost: [::1]:65535\r\n\r\n", 0},
		{"GET / HTTP/1.1\r\nHost: a:100000\r\n\r\n", 400},
		{"GET / HTTP/1.1\r\nHost: []\r\n\r\n", 400},
		{"GET / HTTP/1.1\r\nHost: [g]\r\n\r\n", 400},
		{"GET http:///a HTTP/1.1\r\nHost: a\r\n\r\n", 400},
	} {
		n, _, refusal := FindHeaderEnd([]byte(c.head), 0, MaxHeaderBytes)
		if refusal == nil {
			refusal = new(Request).Parse([]byte(c.head[:n]))
		}
		if (refusal == nil) != (c.want == 0) || (refusal != nil && refusal.Status != c.want) {
			t.Errorf("%.60q of %d bytes: got %v, want the status %d", c.head, len(c.head), refusal, c.want)
		}
	}
}

func TestRequestIsSentOn(t *testing.T) {
	var r Request // reused, as in the engine
	for _, c := range [][2]string{
		{"GET https://b?q HTTP/1.1|Host: a|TE: gzip, trailers|", "GET /?q HTTP/1.1|Host: b|Connection: TE|TE: trailers|"},
		{"OPTIONS http://b HTTP/1.1|Host: a|", "OPTIONS * HTTP/1.1|Host: b|"},
		{"GET http://b HTTP/1.1|Host: a|A_B: c|Upgrade: x|", "GET / HTTP/1.1|Host: b|"},
		{"PUT / HTTP/1.0|Host: a|Expect: 100-continue|Content-Length: 1|", "PUT / HTTP/1.1|Host: a|Content-Length: 1|"},
		{"GET / HTTP/1.1|Host: a|Connection: x, cookie, authorization|X: 1|Cookie: c|Authorization: d|",
			"GET / HTTP/1.1|Host: a|Cookie: c|Authorization: d|"},
		{"GET / HTTP/1.1|Host: a|X: 1|Keep-Alive: 1|Proxy-Connection: 1|", "GET / HTTP/1.1|Host: a|X: 1|"},
	} {
		if refusal := r.Parse([]byte(strings.ReplaceAll(c[0]+"|", "|", "\r\n"))); refusal != nil {
			t.Fatal(refusal)
		}
		got := r.Append(nil, func([]byte) bool { return false }, func(b []byte) []byte { return b })
		if string(got) != strings.ReplaceAll(c[1]+"|", "|", "\r\n") || r.HTTPS != strings.Contains(c[0], "https") {
			t.Errorf("got %q with HTTPS = %v, want %q", got, r.HTTPS, c[1])
		}
	}
}

func TestAnswerTellsOfItsConnection(t *testing.T) {
	var a Response
	for _, c := range []struct {
		head        string
		hint        int
		dated, ends bool
	}{
		{"HTTP/1.1 204 |Date: x|Keep-Alive: max=9, timeout=5", 5, true, false},
		{"HTTP/1.1 200 |Connection: close|Content-Length: 1, 1", 0, false, true},
		{"HTTP/1.1 200 |Keep-Alive: timeout=x", 0, false, true},
		{"HTTP/1.0 200 |Content-Length: 1", 0, false, true},
		{"HTTP/1.0 200 |Content-Length: 1|Connection: keep-alive", 0, false, false},
	} {
		refusal := a.Parse([]byte(strings.ReplaceAll(c.head+"||", "|", "\r\n")), false)
		if refusal != nil ||
			a.IdleSeconds != c.hint ||
			a.HasDate != c.dated ||
			a.Close != c.ends {
			t.Errorf("%+v: got %v, hint %d, dated %v, ends %v", c, refusal, a.IdleSeconds, a.HasDate, a.Close)
		}
	}
}

func TestOnlyReadingMethodsAreSafe(t *testing.T) {
	for method, want := range map[string]bool{"GET": true, "HEAD": true, "OPTIONS": true, "PUT": false, "DELETE": false,
		"POST": false, "PATCH": false} {
		if got := (&Request{Method: []byte(method)}).IsSafe(); got != want {
			t.Errorf("%s: got %v, want %v", method, got, want)
		}
	}
}
