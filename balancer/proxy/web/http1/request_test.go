package http1

import (
	"bytes"
	"fmt"
	"testing"

	"meshnode/balancer/proxy/web/http1/vectors"
)

const get = "GET /next HTTP/1.1\r\nHost: a\r\n\r\n"

func TestVectors(t *testing.T) {
	for _, v := range vectors.All() {
		t.Run(v.Name, func(t *testing.T) {
			for _, step := range []int{1, 7, 1 << 20} { // however it comes
				got, after := take([]byte(v.Bytes+get), step)
				if got != v.Want {
					t.Fatalf("%q in steps of %d, want %q", got, step, v.Want)
				}
				if next, _ := take(after, step); len(v.Want) > 3 && next != "GET /next a " {
					t.Fatalf("%q behind it", next)
				}
			}
		})
	}
}

// take reads the request that b begins with, which comes in steps of so many bytes, and tells what it is.
func take(b []byte, step int) (what string, after []byte) {
	line, n := 0, 0
	for have := min(step, len(b)); n == 0; have = min(have+step, len(b)) {
		var why *Refusal
		if n, line, why = End(b[:have], line, MaxHead); why != nil {
			return fmt.Sprint(why.Status), nil
		}
		if n == 0 && have == len(b) {
			return "more", nil
		}
	}
	var r Request
	if why := r.Read(b[:n]); why != nil {
		return fmt.Sprint(why.Status), nil
	}
	b = b[n:]
	var data []byte
	switch r.Body {
	case Length:
		data, b = b[:r.Size], b[r.Size:]
	case Chunked:
		var c Chunks
		for over := false; !over; {
			part := b[:min(step, len(b))]
			var rest []byte
			var why *Refusal
			if data, rest, over, why = c.Read(data, part); why != nil {
				return fmt.Sprint(why.Status), nil
			}
			b = b[len(part)-len(rest):]
		}
	}
	return fmt.Sprintf("%s %s %s %s", r.Method, r.Target, bytes.ToLower(r.Host), data), b
}

// A client that offers HTTP/2 in plain text, as Java's does by itself, is served in HTTP/1.1, and the worker hears nothing of it.
func TestUpgradeToHTTP2IsNotPassedOn(t *testing.T) {
	for offer, want := range map[string]string{"h2c": "", "H2C": "", "websocket, h2c": "", "websocket": "Connection: Upgrade\r\nUpgrade: websocket\r\n"} {
		b := []byte("GET / HTTP/1.1\r\nHost: a\r\nConnection: Upgrade, HTTP2-Settings\r\nHTTP2-Settings: AAMA\r\nUpgrade: " + offer + "\r\n\r\n")
		var r Request
		if why := r.Read(b); why != nil {
			t.Fatal(why)
		}
		got := r.Append(nil, func([]byte) bool { return false }, func(b []byte) []byte { return b })
		if string(got) != "GET / HTTP/1.1\r\nHost: a\r\n"+want+"\r\n" {
			t.Errorf("%s: %q", offer, got)
		}
	}
}

// FuzzRequest: what is sent on is read as the same request, by whoever reads it.
func FuzzRequest(f *testing.F) {
	for _, v := range vectors.All() {
		if len(v.Bytes) < 2000 {
			f.Add([]byte(v.Bytes))
		}
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		n, _, why := End(b, 0, MaxHead)
		if n == 0 || why != nil {
			return
		}
		var r, again Request
		if r.Read(b[:n]) != nil {
			return
		}
		out := r.Append(nil, func([]byte) bool { return false }, func(b []byte) []byte { return b })
		m, _, why := End(out, 0, MaxHead)
		if m != len(out) || why != nil {
			t.Fatalf("%q becomes %q, which ends at %d: %v", b[:n], out, m, why)
		}
		if why := again.Read(out); why != nil {
			t.Fatalf("%q becomes %q: %v", b[:n], out, why)
		}
		if !bytes.Equal(r.Method, again.Method) || !bytes.Equal(r.Target, again.Target) || !bytes.Equal(r.Host, again.Host) || r.Body != again.Body || r.Size != again.Size {
			t.Fatalf("%q becomes %q", b[:n], out)
		}
	})
}

// FuzzChunks: chunks are read alike however they come, and nothing is read beyond their end.
func FuzzChunks(f *testing.F) {
	f.Add([]byte("1;a=b\r\nx\r\n0\r\nT: v\r\n\r\nGET"), 1)
	f.Add([]byte("a\r\n0123456789\r\n0\r\n\r\n"), 3)
	f.Fuzz(func(t *testing.T, b []byte, step int) {
		var whole, parts Chunks
		data, after, over, why := whole.Read(nil, b)
		step = max(step, 1)
		var got []byte
		rest, ended, bad := b, false, false
		for len(rest) > 0 && !ended && !bad {
			part := rest[:min(step, len(rest))]
			var left []byte
			var reason *Refusal
			got, left, ended, reason = parts.Read(got, part)
			bad = reason != nil
			rest = rest[len(part)-len(left):]
		}
		if bad != (why != nil) || ended != over || why == nil && !bytes.Equal(got, data) || over && !bytes.Equal(rest, after) {
			t.Fatalf("%q: %q %v %v at once, %q %v %v in steps of %d", b, data, over, why, got, ended, bad, step)
		}
	})
}
