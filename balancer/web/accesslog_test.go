package web

import (
	"encoding/json"
	"math"
	"net/netip"
	"reflect"
	"testing"
	"time"

	"meshnode/balancer"
	"meshnode/balancer/relay"
	"meshnode/balancer/stats"
)

// endedExchange returns an exchange that waited 1 s for a worker, 2 s for the response header and 4.5 s for the rest. Its loop's clock is
// at zero.
func endedExchange() *exchange {
	s := canaryShard()
	s.loop = new(relay.Loop)
	x := &exchange{client: &client{shard: s, conn: &Incoming{}}, site: &Site{derived: derivedConfig{counter: new(stats.Counter)}}}
	x.rec = requestRecord{status: 200, start: -7500 * time.Millisecond, sentAt: -6500 * time.Millisecond,
		respondedAt: -4500 * time.Millisecond}
	x.claim.Target = balancer.Target{Kind: balancer.KindWorker, ID: "shop/3#17"}
	x.up = &upstream{target: target{Target: x.claim.Target}}
	return x
}

func TestExchangeIsCountedByPhase(t *testing.T) {
	upload := func(x *exchange) { x.req.sent, x.req.lastRead = 1, -6*time.Second }
	for name, c := range map[string]struct {
		change          func(x *exchange)
		class           int // 0 = not counted
		time            stats.Phases
		overdue, served uint64
	}{
		"stream":         {func(*exchange) {}, 2, stats.Phases{Queue: 1, Worker: 2}, 0, 1},
		"slow upload":    {upload, 2, stats.Phases{Queue: 1, Worker: 1.5, Client: 0.5}, 0, 1},
		"held upload":    {func(x *exchange) { upload(x); x.rec.workerStalled = true }, 2, stats.Phases{Queue: 1, Worker: 2}, 0, 1},
		"call":           {func(x *exchange) { upload(x); x.req.isGRPC = true }, 2, stats.Phases{Queue: 1, Worker: 2}, 0, 1},
		"slow download":  {func(x *exchange) { x.rec.clientStalled = true }, 2, stats.Phases{Queue: 1, Worker: 2, Client: 4.5}, 1, 1},
		"broken answer":  {func(x *exchange) { x.rec.cause = causeBadResponse }, 5, stats.Phases{Queue: 1, Worker: 2}, 0, 1},
		"no answer":      {func(x *exchange) { x.rec.respondedAt, x.rec.status = 0, 504 }, 5, stats.Phases{Queue: 1, Worker: 6.5}, 1, 1},
		"no worker":      {func(x *exchange) { x.up, x.rec.status, x.rec.cause = nil, 503, causeNoWorker }, 5, stats.Phases{}, 0, 0},
		"served by peer": {func(x *exchange) { x.up.target.Kind = balancer.KindPeer }, 2, stats.Phases{Queue: 1, Worker: 2}, 0, 0},
		"sent by peer":   {func(x *exchange) { x.client.conn.Peer = "b" }, 0, stats.Phases{}, 0, 1},
	} {
		x := endedExchange()
		c.change(x)
		x.countExchange()
		x.countExchange()
		got := x.site.derived.counter.Totals()
		var classes [6]uint64
		classes[c.class] = 1
		diff := got.Time.Plus(c.time, -1)
		if got.Classes != [5]uint64(classes[1:]) ||
			math.Abs(diff.Queue)+math.Abs(diff.Worker)+math.Abs(diff.Client) > 1e-6 ||
			got.Overdue != c.overdue ||
			got.Served != c.served ||
			(x.rec.cause != "" && got.Causes[x.rec.cause] != 1) {
			t.Errorf("%s: got %+v, want %+v", name, got, c)
		}
	}
}

func TestAccessLogLine(t *testing.T) {
	from := origin{client: netip.MustParseAddrPort("[::ffff:127.0.0.9]:1"), http2: true, secure: true,
		id: []byte("id"), user: []byte("ann"), host: []byte("h"), target: []byte("/\"\\é\xff\x7f")}
	x := endedExchange()
	r := requestWith(t, "Referer: r\r\nUser-Agent: u\r\n")
	x.rec = requestRecord{status: 201, start: -1500001 * time.Microsecond, line: from.startLogLine(nil, r)}
	x.req.sent, x.resp.sent, x.resp.compressor = 3, 100, &compressor{sent: 40}
	var got map[string]any
	x.site.Log = func(line []byte) {
		if err := json.Unmarshal(line, &got); err != nil {
			t.Errorf("%s: %v", line, err)
		}
	}
	x.logAndCount()
	delete(got, "time")
	want := map[string]any{"id": "id", "client": "127.0.0.9", "user": "ann", "method": "GET", "scheme": "https", "host": "h",
		"target": "/\"\\éÿ\x7f", "protocol": "HTTP/2.0", "referer": "r", "user_agent": "u",
		"status": 201.0, "received": 3.0, "sent": 40.0,
		"seconds": 1.500001, "queue_seconds": 1.500001, "worker_seconds": 0.0, "transfer_seconds": 0.0}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
