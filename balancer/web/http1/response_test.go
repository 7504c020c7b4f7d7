package http1

import (
	"strings"
	"testing"
)

func TestAnswers(t *testing.T) {
	cookies := "HTTP/1.1 200 OK\r\n" + strings.Repeat("Set-Cookie: a=b\r\n", 300) + "Content-Length: 0\r\n\r\n"
	for _, c := range []struct {
		name, input string
		head        bool
		minor       byte
		want        string // as forwarded; empty = 502
	}{
		{"length", "HTTP/1.1 200 OK\r\nContent-Length: 5\r\nConnection: keep-alive\r\nKeep-Alive: timeout=5\r\n\r\n", false, 1, "HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\n"},
		{"no length", "HTTP/1.1 200 OK\r\nX: a\r\n\r\n", false, 1, "HTTP/1.1 200 OK\r\nX: a\r\nTransfer-Encoding: chunked\r\n\r\n"},
		{"no length, HTTP/1.0", "HTTP/1.0 200 OK\r\n\r\n", false, 0, "HTTP/1.1 200 OK\r\nConnection: keep-alive\r\n\r\n"},
		{"head", "HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\n", true, 1, "HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\n"},
		{"not modified", "HTTP/1.1 304 Not Modified\r\nETag: a\r\n\r\n", false, 1, "HTTP/1.1 304 Not Modified\r\nETag: a\r\n\r\n"},
		{"no reason", "HTTP/1.1 204\r\n\r\n", false, 1, "HTTP/1.1 204 \r\n\r\n"},
		{"hint", "HTTP/1.1 103 Early Hints\r\nLink: </a>\r\n\r\n", false, 1, "HTTP/1.1 103 Early Hints\r\nLink: </a>\r\n\r\n"},
		{"for the connection alone", "HTTP/1.1 200 OK\r\nConnection: x-own\r\nX-Own: 1\r\nContent-Length: 0\r\n\r\n", false, 1, "HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n"},
		{"more fields than a request may have", cookies, false, 1, cookies},
		{"length and chunks", "HTTP/1.1 200 OK\r\nContent-Length: 5\r\nTransfer-Encoding: chunked\r\n\r\n", false, 1, ""},
		{"folded", "HTTP/1.1 200 OK\r\nX: a\r\n b\r\n\r\n", false, 1, ""},
		{"another protocol", "SSH-2.0-OpenSSH_9\r\n\r\n", false, 1, ""},
		{"no status", "HTTP/1.1 2x0 OK\r\n\r\n", false, 1, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			var a Response
			got := ""
			if refusal := a.Parse([]byte(c.input), c.head); refusal == nil {
				got = string(a.Append(nil, c.minor, false, func(b []byte) []byte { return b }))
			} else if refusal.Status != 502 {
				t.Error(refusal.Status, refusal)
			}
			if got != c.want {
				t.Errorf("%q, want %q", got, c.want)
			}
		})
	}
}
