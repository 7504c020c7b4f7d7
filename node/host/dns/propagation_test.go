package dns

import (
	"bytes"
	"context"
	"io"
	"net"
	"testing"
)

// resolveInMemory replaces the default resolver with a fake that has a single record. name and data are in DNS wire format.
func resolveInMemory(t *testing.T, name string, kind byte, data string) {
	t.Helper()
	before := net.DefaultResolver
	t.Cleanup(func() { net.DefaultResolver = before })
	net.DefaultResolver = &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
		client, server := net.Pipe()
		go func() {
			defer server.Close()
			query := make([]byte, 512)
			if _, err := io.ReadAtLeast(server, query, 14); err != nil {
				return
			}
			question := query[14 : 14+bytes.IndexByte(query[14:], 0)+5]
			answer := append([]byte{0, 0, query[2], query[3], 0x85, 0x80, 0, 1, 0, 0, 0, 0, 0, 0}, question...)
			if bytes.Equal(question, append([]byte(name), 0, 0, kind, 0, 1)) {
				answer[9] = 1
				answer = append(append(answer, 0xc0, 12, 0, kind, 0, 1, 0, 0, 0, 0, 0, byte(len(data))), data...)
			}
			answer[1] = byte(len(answer) - 2)
			_, _ = server.Write(answer)
		}()
		return client, nil
	}}
}

func TestNameServersAreThoseOfTheClosestZone(t *testing.T) {
	const typeNS = 2
	for zone, want := range map[string]int{"\x01x\x01a\x01b\x04test": 1, "\x01b\x04test": 1, "\x04test": 0} {
		resolveInMemory(t, zone, typeNS, "\x02ns\x04test\x00")
		if got := findClosestNameServers(t.Context(), "x.a.b.test."); len(got) != want {
			t.Errorf("zone %q: got %d servers, want %d", zone, len(got), want)
		}
	}
}

func TestResolverDecidesWithoutNameServers(t *testing.T) {
	const typeTXT = 16
	resolveInMemory(t, "\x01a\x04test", typeTXT, "\x03new")
	for value, want := range map[string]bool{"new": true, "old": false} {
		if got := IsPropagated(t.Context(), "a.test.", value); got != want {
			t.Errorf("%s: got %v, want %v", value, got, want)
		}
	}
}
