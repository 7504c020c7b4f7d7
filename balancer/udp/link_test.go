package udp

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"meshnode/balancer"
)

var someClient = netip.MustParseAddrPort("127.0.0.9:4000")

// pipeNode is a server on a fake clock. Its peer is a pipe that answers pings.
type pipeNode struct {
	*Server
	bal      *balancer.Balancer
	table    *table
	dials    chan net.Conn
	received chan string // the peer's frames, without pings
	mute     atomic.Bool
}

func newPipeNode(t *testing.T, o Options) *pipeNode {
	t.Helper()
	n := &pipeNode{bal: balancer.New("a"), table: newTable(), dials: make(chan net.Conn, 8), received: make(chan string, 64)}
	o.Picker, o.Logger = n.bal.Picker, hclog.NewNullLogger()
	if o.DialPeer == nil {
		o.DialPeer = n.dial
	}
	n.Server = New(o)
	unused, _ := net.Pipe()
	n.mu.Lock()
	n.streams[unused] = n.table // so that the table is swept
	n.mu.Unlock()
	n.bal.SetLink("b", true)
	t.Cleanup(func() {
		n.Close()
		if c := n.bal.Counts(); c.Taken != c.Returned {
			t.Errorf("%d claims taken, %d returned", c.Taken, c.Returned)
		}
	})
	return n
}

func (n *pipeNode) dial(context.Context, string) (net.Conn, error) {
	near, far := net.Pipe()
	n.dials <- far
	go func() {
		_ = readFrames(far, time.Hour, func(kind byte, number uint32, payload []byte) error {
			if kind != framePing {
				n.received <- string(append(head(kind, number, len(payload)), payload...))
			} else if !n.mute.Load() {
				_, _ = far.Write(head(framePong, 0, 0))
			}
			return nil
		})
	}()
	return near, nil
}

// session begins a session with the peer, or returns nil.
func (n *pipeNode) session(number uint32) *session {
	n.bal.Picker(app).SetReport("b", balancer.Report{Ready: 1}, time.Now())
	x := &session{table: n.table, flow: flow{number: number}, answer: func([]byte) {}}
	if !n.begin(x, socketID{app, key}, someClient, true) {
		return nil
	}
	synctest.Wait()
	return x
}

func (n *pipeNode) expect(t *testing.T, after time.Duration, want Stats) {
	t.Helper()
	time.Sleep(after)
	synctest.Wait()
	if got := n.Stats(); got != want {
		t.Fatalf("got %+v, want %+v", got, want)
	}
}

func TestAnswersOfAPeerKeepASessionAlive(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newPipeNode(t, Options{})
		n.session(1).way.send([]byte("hi"))
		far := <-n.dials
		n.expect(t, 59*time.Second, Stats{Open: 1, Forwarded: 1})
		_, _ = far.Write(dataFrame(1, []byte("answer")))
		n.expect(t, 59*time.Second, Stats{Open: 1, Forwarded: 1})
		n.expect(t, time.Second, Stats{Forwarded: 1})
		open := opening{socketID{app, key}, someClient}.frame(1)
		for _, want := range [][]byte{open, dataFrame(1, []byte("hi")), head(frameClose, 1, 0)} {
			if got := <-n.received; got != string(want) {
				t.Errorf("the peer got %q, want %q", got, want)
			}
		}
		for _, want := range []int{1, 0} { // the link has its own idle timeout of a minute
			n.expect(t, 50*time.Second, Stats{Forwarded: 1})
			n.mu.Lock()
			if len(n.links) != want || len(n.failed) != 0 {
				t.Errorf("got %d links and the failed peers %v, want %d and none", len(n.links), n.failed, want)
			}
			n.mu.Unlock()
			if got := n.silent(time.Now()); got != nil || len(n.bal.Ejected(time.Now())) != 0 {
				t.Errorf("an idle peer is avoided: %v", got)
			}
		}
	})
}

func TestRefusedSessionGivesItsSlotBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newPipeNode(t, Options{Sessions: 2})
		first, second := n.session(1), n.session(2)
		if n.session(3) != nil {
			t.Fatal("a third session began")
		}
		_, _ = (<-n.dials).Write(head(frameClose, 2, 0))
		n.expect(t, 0, Stats{Open: 1, NoSession: 1, Failed: 1})
		if n.table.get(first.flow) != first || n.table.get(second.flow) != nil {
			t.Error("want only the refused session gone")
		}
		if got := n.bal.Ejected(time.Now()); len(got) != 0 {
			t.Errorf("a peer that refuses is ejected: %v", got)
		}
		if n.session(1) != nil {
			t.Error("one flow has two sessions")
		}
		if n.session(3) == nil || len(n.dials) != 0 {
			t.Error("want another session on the same stream")
		}
		n.expect(t, 0, Stats{Open: 2, NoSession: 1, Failed: 1})
	})
}

func TestSilentPeerIsAvoidedForAWhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newPipeNode(t, Options{})
		n.mute.Store(true)
		n.session(1)
		n.expect(t, 1499*time.Millisecond, Stats{Open: 1})
		n.expect(t, time.Millisecond, Stats{Failed: 1})
		n.expect(t, 4999*time.Millisecond, Stats{Failed: 1})
		if got := n.silent(time.Now()); !slices.Equal(got, []string{"b"}) {
			t.Errorf("got %v, want b avoided", got)
		}
		if got := n.silent(time.Now().Add(time.Millisecond)); got != nil {
			t.Errorf("got %v, want nobody avoided after five seconds", got)
		}
		n.mu.Lock()
		n.failed["b"] = time.Now()
		n.mu.Unlock()
		if n.session(2) == nil || len(n.dials) != 2 {
			t.Error("the only peer is not dialed again")
		}
	})
}

func TestDatagramsWaitForASlowDialWithinBounds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newPipeNode(t, Options{DialPeer: func(ctx context.Context, _ string) (net.Conn, error) {
			<-ctx.Done()
			return nil, ctx.Err()
		}})
		x := n.session(1)
		for range queueFrames { // the open frame already takes one queue entry
			x.way.send(nil)
		}
		if n.session(2) != nil {
			t.Error("a session began on a full stream")
		}
		n.expect(t, 999*time.Millisecond, Stats{Open: 1, Forwarded: queueFrames - 1, NoRoom: 2, NoTarget: 1, Failed: 1})
		n.expect(t, time.Millisecond, Stats{Forwarded: queueFrames - 1, NoRoom: 2, NoTarget: 1, Failed: 2})
	})
}

// fakeUpstream records whether it was closed.
type fakeUpstream struct{ atomic.Bool }

func (*fakeUpstream) send([]byte) {}
func (w *fakeUpstream) end()      { w.Store(true) }

func TestClosedSessionOfAPeerLingers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newPipeNode(t, Options{})
		in := &ingress{stream: newStream(n.Server), table: n.table, open: map[uint32]opening{7: {}}}
		up := new(fakeUpstream)
		x := &session{s: n.Server, table: n.table, flow: flow{number: 7}, way: up}
		n.table.put(x)
		n.stats.open.Add(1)
		n.expect(t, 50*time.Second, Stats{Open: 1})
		in.data(7, nil)
		n.expect(t, 50*time.Second, Stats{Open: 1, FromPeers: 1})
		if err := in.take(frameClose, 7, nil); err != nil || len(in.open) != 0 || n.table.get(x.flow) != nil {
			t.Errorf("got %v and the openings %v, want the session forgotten", err, in.open)
		}
		if n.expect(t, 4*time.Second, Stats{FromPeers: 1}); up.Load() {
			t.Error("late answers are cut off")
		}
		if n.expect(t, time.Second, Stats{FromPeers: 1}); !up.Load() {
			t.Error("the way is still open after five seconds")
		}
	})
}

func TestIngressRefusesWhatNoWorkerServes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newPipeNode(t, Options{Sessions: 2})
		n.bal.Picker(app).SetReport("b", balancer.Report{Ready: 1}, time.Now()) // there is no second hop
		in := &ingress{stream: newStream(n.Server), table: n.table, open: map[uint32]opening{}}
		open := opening{socketID{app, key}, someClient}.frame(0)[frameHead:]
		for number := range uint32(3) {
			if err := in.take(frameOpen, number, open); (err != nil) != (number == 2) {
				t.Errorf("opening %d: got %v, want room for two", number, err)
			}
		}
		in.data(1, nil)
		in.data(1, nil)
		n.expect(t, 0, Stats{FromPeers: 1, NoTarget: 1})
		if err := errors.Join(in.take(framePing, 0, nil), in.take(frameOpen, 3, open)); err != nil {
			t.Error(err)
		}
		if len(in.out) != 2 || !slices.Equal(<-in.out, head(frameClose, 1, 0)) || !slices.Equal(<-in.out, head(framePong, 0, 0)) {
			t.Error("want a close and a pong")
		}
		for _, kind := range []byte{frameOpen, framePong, 99} {
			if err := in.take(kind, 0, nil); !errors.Is(err, errFrame) {
				t.Errorf("empty frame of kind %d: got %v, want %v", kind, err, errFrame)
			}
		}
	})
}

func TestOpeningRoundTrip(t *testing.T) {
	for _, size := range []int{1, 255, 256, 512} {
		for _, key := range []string{"", strings.Repeat("k", 255)} {
			for _, client := range []netip.AddrPort{someClient, netip.MustParseAddrPort("[::1]:65535")} {
				want := opening{socketID{strings.Repeat("a", size), key}, client}
				frame := want.frame(5)
				b := frame[frameHead:]
				if got, err := readOpening(b); got != want || err != nil || !slices.Equal(frame[:frameHead], head(frameOpen, 5, len(b))) {
					t.Fatalf("got %v, %v, want %v", got, err, want)
				}
				for i := range b {
					if _, err := readOpening(b[:i]); err == nil {
						t.Fatalf("name of %d bytes: %d of %d bytes are accepted", size, i, len(b))
					}
				}
				if _, err := readOpening(append(b, 0)); err == nil {
					t.Error("a trailing byte is accepted")
				}
			}
		}
	}
}

func TestAnswersOfAWorkerKeepASessionAlive(t *testing.T) {
	b := newBench(t)
	n := b.node("a", false)
	w := n.start("w")[0]
	c := n.client()
	b.ask(c, "hi")
	var x *session
	n.srv.socket(app, key).table.each(func(one *session) { x = one })
	x.used.Store(-1)
	if _, err := w.conn.WriteTo([]byte("pushed"), x.way.(*upstream).conn.LocalAddr()); err != nil {
		t.Fatal(err)
	}
	_ = c.SetReadDeadline(time.Now().Add(time.Minute))
	for buf, k := make([]byte, 64), 0; string(buf[:k]) != "pushed"; {
		var err error
		if k, err = c.Read(buf); err != nil {
			t.Fatal(err)
		}
	}
	if x.used.Load() < 0 {
		t.Error("the worker's datagram does not count as use")
	}
}

func TestOneClientCannotHoldAllSessions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newPipeNode(t, Options{Sessions: 3})
		oldest := n.session(1)
		if n.session(2) == nil || n.session(3) == nil || n.session(4) != nil {
			t.Fatal("want three sessions for one client")
		}
		other := &session{table: n.table, flow: flow{number: 5}, answer: func([]byte) {}}
		if !n.begin(other, socketID{app, key}, netip.MustParseAddrPort("198.51.100.77:1"), true) || n.table.get(oldest.flow) != nil {
			t.Fatal("want another client to get the place of the oldest session")
		}
		n.expect(t, 0, Stats{Open: 3, NoSession: 1, Evicted: 1})
	})
}
