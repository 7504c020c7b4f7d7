package web

import (
	"net/netip"
	"testing"
	"time"

	"meshnode/balancer"
)

func TestRateLimitRefillsEvenly(t *testing.T) {
	const s = time.Second
	l := NewRateLimit(2, 10*s)
	for i, c := range []struct {
		client   string
		at, wait time.Duration
	}{
		{"127.0.0.1", 0, 0}, {"::ffff:127.0.0.1", 0, 0}, {"127.0.0.1", 0, 5 * s}, {"127.0.0.2", 0, 0},
		{"127.0.0.1", 4 * s, s}, {"127.0.0.1", 5 * s, 0}, {"127.0.0.1", 5 * s, 5 * s},
		{"2001:db8::1", 9 * s, 0}, {"2001:db8::8000:0:0:1", 9 * s, 0}, {"2001:db8:0:1::1", 9 * s, 0},
		{"2001:db8::2", 10 * s, 4 * s}, // the limiter has just rotated its tables
		{"127.0.0.1", 19 * s, 0}, {"127.0.0.1", 19 * s, 0}, {"127.0.0.1", 19 * s, 5 * s},
	} {
		if wait, forgotten := l.Take(netip.MustParseAddr(c.client), time.Unix(1000, 0).Add(c.at)); wait != c.wait || forgotten != 0 {
			t.Errorf("request %d: got a wait of %v and %d forgotten, want %v and none", i, wait, forgotten, c.wait)
		}
	}
	if !l.Is(2, 10*s) ||
		l.Is(3, 10*s) ||
		l.Is(2, s) ||
		(*RateLimit)(nil).Is(2, 10*s) {
		t.Error("Is must compare both figures")
	}
	for wait, want := range map[time.Duration]string{0: "1", s: "1", s + 1: "2"} {
		if got := string(appendCeilSeconds(nil, wait)); got != want {
			t.Errorf("Retry-After for %v: got %s, want %s", wait, got, want)
		}
	}
}

func TestCompressorsAreBounded(t *testing.T) {
	var pool compressorPool
	pool.inUse.Store(maxCompressors - 1)
	for range 2 {
		q := pool.get(netip.Addr{})
		if q == nil || q.sent != 0 || pool.get(netip.IPv4Unspecified()) != nil {
			t.Fatal("want exactly one more compressor, which has sent nothing")
		}
		q.compressChunk([]byte("text"), true)
		pool.put(q)
	}
}

func TestDialsGiveTheirPlaceBack(t *testing.T) {
	s, to := canaryShard(), target{app: "shop"}
	s.dials = make(map[target]*dialQueue)
	x := new(exchange)
	for i := range maxDials + 1 {
		if got := s.acquireDial(to, x); got != (i < maxDials) {
			t.Fatalf("dial %d: got %v", i, got)
		}
	}
	x.gen++ // the waiting request has ended
	for i := range maxDials {
		if len(s.dials) != 1 {
			t.Fatalf("the queue is gone after %d dials", i)
		}
		s.releaseDial(to, []error{nil, balancer.ErrBusy}[i%2])
	}
	if len(s.dials) != 0 {
		t.Errorf("got %+v, want no queue", s.dials[to])
	}
}

func TestRepeatsAreBounded(t *testing.T) {
	for _, c := range []struct {
		kind          balancer.Kind
		safe, crashed bool
		want          int
		noRetry       bool
	}{
		{balancer.KindWorker, true, false, 1, false}, {balancer.KindPeer, true, false, 2, false},
		{balancer.KindWorker, true, true, 0, false}, {balancer.KindPeer, false, false, 0, false},
		{balancer.KindWorker, true, false, 0, true},
	} {
		x, got := &exchange{info: requestInfo{isSafe: c.safe}, site: &Site{Picker: balancer.New("a").Picker("shop")}}, 0
		x.site.Picker.Configure(balancer.Settings{NoRetry: c.noRetry})
		up := &upstream{target: target{Target: balancer.Target{Kind: c.kind}},
			dialed: WorkerConn{Crashed: func() bool { return c.crashed }}}
		for got < 5 && x.allowReplay(up) {
			got++
		}
		if got != c.want {
			t.Errorf("%+v: got %d repeats", c, got)
		}
	}
}
