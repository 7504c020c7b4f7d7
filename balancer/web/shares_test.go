package web

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"testing"
	"time"
)

//nolint:staticcheck // one connection from a chosen address, without retries
func (s *site) http2ClientFrom(ip string) http.RoundTripper {
	s.t.Helper()
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(ip)}}
	c, err := dialer.DialContext(s.t.Context(), "tcp", s.addr)
	if err != nil {
		s.t.Fatal(err)
	}
	_ = c.SetDeadline(time.Now().Add(testTimeout))
	return s.openHTTP2(c)
}

func TestOneClientCannotHoldAllStreams(t *testing.T) {
	s := newSite(t, "a")
	limited := make(chan struct{})
	s.e.shards[0].loop.Run(func() { s.e.opts.MaxStreams = 3; close(limited) })
	<-limited
	s.worker("w", func(w http.ResponseWriter, r *http.Request) {
		_ = http.NewResponseController(w).Flush()
		if r.Method == http.MethodGet {
			<-r.Context().Done()
		}
	})
	greedy := s.http2ClientFrom("127.0.0.2")
	var held []io.Reader
	for range 3 {
		res, err := greedy.RoundTrip(streamRequest("GET", "shop.test", nil, nil))
		if err != nil {
			t.Fatal(err)
		}
		defer res.Body.Close()
		held = append(held, res.Body)
	}
	got := roundTrip(greedy, streamRequest("DELETE", "shop.test", nil, nil))
	if !strings.Contains(got, "REFUSED_STREAM") {
		t.Errorf("the client that holds all streams got %q", got)
	}
	got = roundTrip(s.http2ClientFrom("127.0.0.3"), streamRequest("DELETE", "shop.test", nil, nil))
	if got != "200" {
		t.Fatalf("another client got %q", got)
	}
	_, err := io.ReadAll(held[0])
	if !strings.Contains(errText(err), "INTERNAL_ERROR") || s.e.Stats().EvictedStreams != 1 {
		t.Errorf("the oldest stream ended with %v, and %d were evicted", err, s.e.Stats().EvictedStreams)
	}
}

func TestFewClientsCannotHoldAllPasswordChecks(t *testing.T) {
	s := newSite(t, "a")
	auth := NewBasicAuth("x", map[string]string{"ann": "secret"}, func(hash, password string) bool { return hash == password })
	for range cap(auth.sem) {
		auth.sem <- struct{}{}
	}
	results := make(chan checkResult, 2*maxPendingChecks)
	startCheck := func(client, password string) bool {
		l := login{user: []byte("ann"), password: []byte(password)}
		return auth.startCheck(&l, netip.MustParseAddr(client), s.e, func(r checkResult) { results <- r })
	}
	for i := range maxPendingChecks {
		if !startCheck(fmt.Sprintf("2001:db8:%d::%x", i/maxChecksPerAddr, i), fmt.Sprint(i)) {
			t.Fatalf("check %d was refused", i)
		}
	}
	if startCheck("2001:db8::ffff", "another") || !startCheck("10.0.0.1", "secret") {
		t.Fatal("want only the new client admitted")
	}
	counts := map[checkResult]int{<-results: 1}
	<-auth.sem
	for range maxPendingChecks {
		counts[<-results]++
	}
	if counts[checkDropped] != 1 || counts[passwordRight] != 1 || auth.checkShares.Stats().Held != 0 {
		t.Errorf("got the results %v and %+v", counts, auth.checkShares.Stats())
	}
}

func TestOneClientCannotHoldAllCompressors(t *testing.T) {
	var pool compressorPool
	greedy, taken := netip.MustParseAddr("10.0.0.1"), 0
	for pool.get(greedy) != nil {
		taken++
	}
	if taken != maxCompressors/2 || pool.get(netip.MustParseAddr("10.0.0.2")) == nil || pool.denied.Load() != 1 {
		t.Errorf("one client got %d compressors, and %d requests got none", taken, pool.denied.Load())
	}
}
