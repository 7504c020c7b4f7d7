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
		{first + strings.Repeat("A: b\r\n", MaxFields-1) + "\r\n", 0},
		{first + strings.Repeat("A: b\r\n", MaxFields) + "\r\n", 431},
		{first + "A: " + strings.Repeat("b", MaxHead-len(first)-7) + "\r\n\r\n", 0},
		{first + "A: " + strings.Repeat("b", MaxHead-len(first)-4) + "\r\n\r\n", 431},
		{"GET /" + strings.Repeat("a", MaxHead), 414},
		{first + "Content-Length: " + strings.Repeat("9", 18) + "\r\n\r\n", 0},
		{first + "Content-Length: " + strings.Repeat("9", 19) + "\r\n\r\n", 400},
		{"GET / HTTP/1.1\r\nHost: [::1]:65535\r\n\r\n", 0},
		{"GET / HTTP/1.1\r\nHost: a:100000\r\n\r\n", 400},
		{"GET / HTTP/1.1\r\nHost: []\r\n\r\n", 400},
		{"GET / HTTP/1.1\r\nHost: [g]\r\n\r\n", 400},
		{"GET http:///a HTTP/1.1\r\nHost: a\r\n\r\n", 400},
	} {
		n, _, why := End([]byte(c.head), 0, MaxHead)
		if why == nil {
			why = new(Request).Read([]byte(c.head[:n]))
		}
		if (why == nil) != (c.want == 0) || why != nil && why.Status != c.want {
			t.Errorf("%.60q of %d bytes: got %v, want the status %d", c.head, len(c.head), why, c.want)
		}
	}
}

func TestRequestIsSentOn(t *testing.T) {
	var r Request // one for all, as in the engine
	for _, c := range [][2]string{
		{"GET https://b?q HTTP/1.1|Host: a|TE: gzip, trailers|", "GET /?q HTTP/1.1|Host: b|Connection: TE|TE: trailers|"},
		{"OPTIONS http://b HTTP/1.1|Host: a|", "OPTIONS * HTTP/1.1|Host: b|"},
		{"GET http://b HTTP/1.1|Host: a|A_B: c|Upgrade: x|", "GET / HTTP/1.1|Host: b|"},
		{"PUT / HTTP/1.0|Host: a|Expect: 100-continue|Content-Length: 1|", "PUT / HTTP/1.1|Host: a|Content-Length: 1|"},
		{"GET / HTTP/1.1|Host: a|Connection: x, cookie, authorization|X: 1|Cookie: c|Authorization: d|",
			"GET / HTTP/1.1|Host: a|Cookie: c|Authorization: d|"},
		{"GET / HTTP/1.1|Host: a|X: 1|Keep-Alive: 1|Proxy-Connection: 1|", "GET / HTTP/1.1|Host: a|X: 1|"},
	} {
		if why := r.Read([]byte(strings.ReplaceAll(c[0]+"|", "|", "\r\n"))); why != nil {
			t.Fatal(why)
		}
		got := r.Append(nil, func([]byte) bool { return false }, func(b []byte) []byte { return b })
		if string(got) != strings.ReplaceAll(c[1]+"|", "|", "\r\n") || r.HTTPS != strings.Contains(c[0], "https") {
			t.Errorf("got %q with HTTPS = %v, want %q", got, r.HTTPS, c[1])
		}
	}
}

func TestAnswerTellsOfItsConnection(t *testing.T) {
	var a Answer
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
		why := a.Read([]byte(strings.ReplaceAll(c.head+"||", "|", "\r\n")), false)
		if why != nil || a.Hint != c.hint || a.Dated != c.dated || a.Ends != c.ends {
			t.Errorf("%+v: got %v, hint %d, dated %v, ends %v", c, why, a.Hint, a.Dated, a.Ends)
		}
	}
}

func TestOnlyIdempotentMethodsAreSafe(t *testing.T) {
	for method, want := range map[string]bool{"GET": true, "HEAD": true, "OPTIONS": true, "PUT": true, "DELETE": true,
		"POST": false, "PATCH": false} {
		if got := (&Request{Method: []byte(method)}).Safe(); got != want {
			t.Errorf("%s: got %v, want %v", method, got, want)
		}
	}
}
