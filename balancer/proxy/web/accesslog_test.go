package web

import (
	"encoding/json"
	"math"
	"net/netip"
	"reflect"
	"testing"
	"time"

	"meshnode/balancer"
	"meshnode/balancer/proxy/relay"
	"meshnode/balancer/stats"
)

// endedExchange has waited 1 s for a worker, 2 s for its answer and 4.5 s for the rest. The clock of its loop stands at zero.
func endedExchange() *exchange {
	s := canaryShard()
	s.loop = new(relay.Loop)
	x := &exchange{c: &client{s: s, arrival: &Arrival{}}, site: &Site{inner: locations{counter: new(stats.Counter)}}}
	x.record = record{status: 200, begun: -7500 * time.Millisecond, given: -6500 * time.Millisecond, answered: -4500 * time.Millisecond}
	x.r.Target = balancer.Target{Kind: balancer.KindWorker, ID: "shop/3#17"}
	x.up = &upstream{t: target{Target: x.r.Target}}
	return x
}

func TestExchangeIsCountedByPhase(t *testing.T) {
	upload := func(x *exchange) { x.request.sent, x.request.moved = 1, -6*time.Second }
	for name, c := range map[string]struct {
		change          func(x *exchange)
		class           int // 0 = not counted
		time            stats.Phases
		overdue, served uint64
	}{
		"stream":         {func(*exchange) {}, 2, stats.Phases{Queue: 1, Worker: 2}, 0, 1},
		"slow upload":    {upload, 2, stats.Phases{Queue: 1, Worker: 1.5, Client: 0.5}, 0, 1},
		"held upload":    {func(x *exchange) { upload(x); x.record.heldBack = true }, 2, stats.Phases{Queue: 1, Worker: 2}, 0, 1},
		"call":           {func(x *exchange) { upload(x); x.request.grpc = true }, 2, stats.Phases{Queue: 1, Worker: 2}, 0, 1},
		"slow download":  {func(x *exchange) { x.record.stalled = true }, 2, stats.Phases{Queue: 1, Worker: 2, Client: 4.5}, 1, 1},
		"broken answer":  {func(x *exchange) { x.record.cause = causeBadResponse }, 5, stats.Phases{Queue: 1, Worker: 2}, 0, 1},
		"no answer":      {func(x *exchange) { x.record.answered, x.record.status = 0, 504 }, 5, stats.Phases{Queue: 1, Worker: 6.5}, 1, 1},
		"no worker":      {func(x *exchange) { x.up, x.record.status, x.record.cause = nil, 503, causeNoWorker }, 5, stats.Phases{}, 0, 0},
		"served by peer": {func(x *exchange) { x.up.t.Kind = balancer.KindPeer }, 2, stats.Phases{Queue: 1, Worker: 2}, 0, 0},
		"sent by peer":   {func(x *exchange) { x.c.arrival.Peer = "b" }, 0, stats.Phases{}, 0, 1},
	} {
		x := endedExchange()
		c.change(x)
		x.countExchange()
		x.countExchange()
		got := x.site.inner.counter.Totals()
		var classes [6]uint64
		classes[c.class] = 1
		off := got.Time.Plus(c.time, -1)
		if got.Classes != [5]uint64(classes[1:]) || math.Abs(off.Queue)+math.Abs(off.Worker)+math.Abs(off.Client) > 1e-6 ||
			got.Overdue != c.overdue || got.Served != c.served || x.record.cause != "" && got.Causes[x.record.cause] != 1 {
			t.Errorf("%s: got %+v, want %+v", name, got, c)
		}
	}
}

func TestAccessLogLine(t *testing.T) {
	from := origin{client: netip.MustParseAddrPort("[::ffff:127.0.0.9]:1"), http2: true, secure: true,
		id: []byte("id"), user: []byte("ann"), host: []byte("h"), target: []byte("/\"\\é\xff\x7f")}
	x := endedExchange()
	r := requestWith(t, "Referer: r\r\nUser-Agent: u\r\n")
	x.record = record{status: 201, begun: -1500001 * time.Microsecond, line: from.open(nil, r)}
	x.request.sent, x.answer.sent, x.answer.compressor = 3, 100, &compressor{sent: 40}
	var got map[string]any
	x.site.Log = func(line []byte) {
		if err := json.Unmarshal(line, &got); err != nil {
			t.Errorf("%s: %v", line, err)
		}
	}
	x.log()
	delete(got, "time")
	want := map[string]any{"id": "id", "client": "127.0.0.9", "user": "ann", "method": "GET", "scheme": "https", "host": "h",
		"target": "/\"\\éÿ\x7f", "protocol": "HTTP/2.0", "referer": "r", "user_agent": "u",
		"status": 201.0, "received": 3.0, "sent": 40.0,
		"seconds": 1.500001, "queue_seconds": 1.500001, "worker_seconds": 0.0, "transfer_seconds": 0.0}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
