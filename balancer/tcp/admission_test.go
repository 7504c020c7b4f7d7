package tcp

import (
	"io"
	"net/netip"
	"reflect"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"golang.org/x/sys/unix"
)

func TestEnterGivesBothSlotsBack(t *testing.T) {
	s := new(Server)
	s.InitGate(app, Gate{Connections: 2, PerClient: 1})
	s.InitGate(app, Gate{}) // ignored: the first call wins
	enter := func(client string) func() { return s.Enter(app, netip.MustParseAddr(client)) }
	first, same, second, third := enter("2001:db8::1"), enter("2001:db8::2"), enter("127.0.0.1"), enter("127.0.0.2")
	if first == nil ||
		same != nil ||
		second == nil ||
		third != nil {
		t.Fatal("want one connection of each client, and two in all")
	}
	if got, want := s.GateStats(app), (GateStats{Open: 2, Clients: 2, OverLimit: 1, OverPerClient: 1}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
	first()
	s.SetGates(nil)
	if got := s.GateStats(app); got.Open != 1 || got.Clients != 1 {
		t.Errorf("got %+v, want a removed gate to keep its open connection", got)
	}
	second()
	s.SetGates(nil)
	if got, want := s.GateStats(""), (GateStats{OverLimit: 1, OverPerClient: 1}); got != want || s.GateStats(app) != (GateStats{}) {
		t.Errorf("got %+v, want %+v in the totals only", got, want)
	}
}

// Looking up an app's gate (its connection limits) creates it, which may happen just before the first listener opens.
func TestInitGateSetsAGateThatWasOnlyLookedUp(t *testing.T) {
	s := new(Server)
	s.gates.of(app)
	s.InitGate(app, Gate{Connections: 1})
	client := netip.MustParseAddr("127.0.0.1")
	if first, second := s.Enter(app, client), s.Enter(app, client); first == nil || second != nil {
		t.Error("want one connection to be let in, and the next to be refused")
	}
}

func TestGateStatsAddEveryField(t *testing.T) {
	one := GateStats{1, 2, 3, 4, 5, 6, 7}
	sum := one
	if sum.add(one); sum != (GateStats{2, 4, 6, 8, 10, 12, 14}) {
		t.Errorf("got %+v, want twice %+v", sum, one)
	}
}

// clientCollector passes the clients of all listeners to the test.
type clientCollector struct {
	fakeHTTP
	clients chan HTTPClient
}

func (r *clientCollector) Serve(v HTTPClient) { r.clients <- v }

func TestHTTPClientHoldsItsSlotsUntilItIsOver(t *testing.T) {
	b, r := newBench(t), &clientCollector{clients: make(chan HTTPClient, 4)}
	r.wants.Store(true)
	n := b.node("a", Options{Requests: r, Relays: 1})
	n.srv.SetGates(map[string]Gate{app: {PerClient: 2, Proxied: map[string]bool{key: true}}})
	const header = "PROXY TCP4 127.0.0.8 127.0.0.9 1000 443\r\n"
	awaitSlots := func(relayed, open int) {
		t.Helper()
		n.await("the slots are counted", func() bool { return n.srv.Crossing() == relayed && n.srv.GateStats(app).Open == open })
	}
	bad := n.connect()
	_, _ = io.WriteString(bad, header[:10])
	awaitSlots(1, 1)
	_, _ = io.WriteString(bad, " nonsense\r\n")
	awaitSlots(0, 0)

	slow := n.connect()
	_, _ = io.WriteString(slow, header[:10])
	awaitSlots(1, 1)
	_, _ = io.WriteString(slow, header[10:])
	var got HTTPClient
	within(t, "the client's arrival", func() { got = <-r.clients })
	awaitSlots(1, 1)
	extra := n.connect()
	_, _ = io.WriteString(extra, header)
	isReset(t, extra)
	awaitSlots(1, 1)
	unix.Close(got.FD)
	got.OnClose()
	awaitSlots(0, 0)
	got.FD, got.OnClose, got.OnMoved, got.OnFirstLoop = 0, nil, nil, false
	want := HTTPClient{App: app, Key: key, Client: addrOf("127.0.0.8:1000"), Local: addrOf("127.0.0.9:443")}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
	n.await("all three are counted", func() bool { return n.srv.Stats() == Stats{Accepted: 3, Closed: 3, Refused: 2, Stopped: 1} })
	if got, want := n.srv.GateStats(app), (GateStats{BadHeader: 1}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestUnlistenClosesOneListener(t *testing.T) {
	n := newBench(t).node("a", Options{})
	addr, err := n.srv.Listeners.Listen(app, "other", "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	l := n.srv.Listeners.findListener(app, key)
	n.srv.Listeners.Unlisten(app, key)
	within(t, "the listener's end", func() { <-l.done })
	if got, want := n.srv.Listeners.List(), []Listener{{App: app, Key: "other", Addr: addr}}; !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

type warnRecorder struct {
	hclog.Logger
	got []any
}

func (w *warnRecorder) Warn(_ string, kv ...any) { w.got = append(w.got, kv...) }

func TestLimitedLogCountsWhatItHolds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l logLimiter
		var log warnRecorder
		for _, pause := range []time.Duration{0, 0, time.Second - 1, 1, time.Second} {
			time.Sleep(pause)
			l.warn(&log, "full")
		}
		if want := []any{"count", 1, "count", 3, "count", 1}; !reflect.DeepEqual(log.got, want) {
			t.Errorf("got %v, want %v", log.got, want)
		}
	})
}
