package http1

import (
	"bytes"
	"fmt"
	"testing"

	"meshnode/balancer/web/http1/vectors"
)

const get = "GET /next HTTP/1.1\r\nHost: a\r\n\r\n"

func TestVectors(t *testing.T) {
	for _, v := range vectors.All() {
		t.Run(v.Name, func(t *testing.T) {
			for _, step := range []int{1, 7, 1 << 20} { // bytes per read
				got, after := parseInSteps([]byte(v.Bytes+get), step)
				if got != v.Want {
					t.Fatalf("%q in steps of %d, want %q", got, step, v.Want)
				}
				if next, _ := parseInSteps(after, step); len(v.Want) > 3 && next != "GET /next a " {
					t.Fatalf("%q behind it", next)
				}
			}
		})
	}
}

// parseInSteps parses the first request in b, step bytes at a time. It returns a summary (or the status of a refusal) and the remaining
// bytes.
func parseInSteps(b []byte, step int) (summary string, after []byte) {
	line, n := 0, 0
	for have := min(step, len(b)); n == 0; have = min(have+step, len(b)) {
		var refusal *StatusError
		if n, line, refusal = FindHeaderEnd(b[:have], line, MaxHeaderBytes); refusal != nil {
			return fmt.Sprint(refusal.Status), nil
		}
		if n == 0 && have == len(b) {
			return "more", nil
		}
	}
	var r Request
	if refusal := r.Parse(b[:n]); refusal != nil {
		return fmt.Sprint(refusal.Status), nil
	}
	b = b[n:]
	var data []byte
	switch r.Body {
	case FixedLength:
		data, b = b[:r.Size], b[r.Size:]
	case Chunked:
		var c ChunkDecoder
		for done := false; !done; {
			part := b[:min(step, len(b))]
			var rest []byte
			var refusal *StatusError
			if data, rest, done, refusal = c.Decode(data, part); refusal != nil {
				return fmt.Sprint(refusal.Status), nil
			}
			b = b[len(part)-len(rest):]
		}
	}
	return fmt.Sprintf("%s %s %s %s", r.Method, r.Target, bytes.ToLower(r.Host), data), b
}

// A client that offers cleartext HTTP/2, as Java's does by default, is served over HTTP/1.1, and the worker does not see the offer.
func TestUpgradeToHTTP2IsNotPassedOn(t *testing.T) {
	for offer, want := range map[string]string{"h2c": "", "H2C": "", "websocket, h2c": "", "websocket": "Connection: Upgrade\r\nUpgrade: websocket\r\n"} {
		b := []byte("GET / HTTP/1.1\r\nHost: a\r\nConnection: Upgrade, HTTP2-Settings\r\nHTTP2-Settings: AAMA\r\nUpgrade: " + offer + "\r\n\r\n")
		var r Request
		if refusal := r.Parse(b); refusal != nil {
			t.Fatal(refusal)
		}
		got := r.Append(nil, func([]byte) bool { return false }, func(b []byte) []byte { return b })
		if string(got) != "GET / HTTP/1.1\r\nHost: a\r\n"+want+"\r\n" {
			t.Errorf("%s: %q", offer, got)
		}
	}
}

// FuzzRequest checks that a forwarded request parses to the same request again.
func FuzzRequest(f *testing.F) {
	for _, v := range vectors.All() {
		if len(v.Bytes) < 2000 {
			f.Add([]byte(v.Bytes))
		}
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		n, _, refusal := FindHeaderEnd(b, 0, MaxHeaderBytes)
		if n == 0 || refusal != nil {
			return
		}
		var r, again Request
		if r.Parse(b[:n]) != nil {
			return
		}
		out := r.Append(nil, func([]byte) bool { return false }, func(b []byte) []byte { return b })
		m, _, refusal := FindHeaderEnd(out, 0, MaxHeaderBytes)
		if m != len(out) || refusal != nil {
			t.Fatalf("%q becomes %q, which ends at %d: %v", b[:n], out, m, refusal)
		}
		if refusal := again.Parse(out); refusal != nil {
			t.Fatalf("%q becomes %q: %v", b[:n], out, refusal)
		}
		if !bytes.Equal(r.Method, again.Method) ||
			!bytes.Equal(r.Target, again.Target) ||
			!bytes.Equal(r.Host, again.Host) ||
			r.Body != again.Body ||
			r.Size != again.Size {
			t.Fatalf("%q becomes %q", b[:n], out)
		}
	})
}

// FuzzChunks checks that a chunked body decodes the same however it is split, and that nothing past its end is consumed.
func FuzzChunks(f *testing.F) {
	f.Add([]byte("1;a=b\r\nx\r\n0\r\nT: v\r\n\r\nGET"), 1)
	f.Add([]byte("a\r\n0123456789\r\n0\r\n\r\n"), 3)
	f.Fuzz(func(t *testing.T, b []byte, step int) {
		var whole, parts ChunkDecoder
		data, after, done, refusal := whole.Decode(nil, b)
		step = max(step, 1)
		var got []byte
		rest, ended, bad := b, false, false
		for len(rest) > 0 && !ended && !bad {
			part := rest[:min(step, len(rest))]
			var left []byte
			var reason *StatusError
			got, left, ended, reason = parts.Decode(got, part)
			bad = reason != nil
			rest = rest[len(part)-len(left):]
		}
		if bad != (refusal != nil) ||
			ended != done ||
			(refusal == nil && !bytes.Equal(got, data)) ||
			(done && !bytes.Equal(rest, after)) {
			t.Fatalf("%q: %q %v %v at once, %q %v %v in steps of %d", b, data, done, refusal, got, ended, bad, step)
		}
	})
}
