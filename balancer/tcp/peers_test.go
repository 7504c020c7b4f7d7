package tcp

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"meshnode/balancer/tcp/forward"
	"meshnode/balancer/tcp/handshake"
)

// fakeClient lets a test send a forward request without a real client connection.
type fakeClient struct{ ended chan error }

func (fakeClient) Preamble() handshake.Preamble { return handshake.Preamble{App: app, Key: key} }
func (fakeClient) FirstWords([]byte) []byte     { return nil }
func (fakeClient) HasRequest() bool             { return false }
func (fakeClient) Slow(bool)                    {}
func (fakeClient) Heard()                       {}
func (fakeClient) Answers() bool                { return false }

// Ended reports the outcome, and closes the stream if the peer has accepted.
func (c fakeClient) Ended(to forward.Stream, err error) {
	if err == nil {
		to.Close()
	}
	c.ended <- err
}

// requestForward asks a peer to accept a connection and returns the outcome.
func (n *tnode) requestForward(peer string, timeout time.Duration) error {
	a := fakeClient{make(chan error, 1)}
	if q := n.srv.transport.peers.NewRequest(peer, forward.Deadline{Until: time.Now().Add(timeout)}, time.Minute, a); !q.SendOnIdle() {
		q.SendOnNew()
	}
	return <-a.ended
}

// A peer whose worker never responds refuses rather than fails, and counts the connection as load while the offer is open.
func TestStuckPeer(t *testing.T) {
	b := newBench(t)
	n, m := b.node("a", Options{}), b.node("b", Options{})
	mute := b.passing("mute", func() Outcome { return 0 }, nil)
	m.workers(mute)
	n.hears("b")
	if err := n.requestForward("b", 2*forward.ResponseTimeout); !errors.Is(err, forward.ErrRefused) {
		t.Errorf("got %v", err)
	}
	if m.bal.Picker(app).Open("mute") != 1 {
		t.Error("the claim is given back while the worker may still take the offer")
	}
	mute.die()
	m.idle()
}

// Repeated refusals by a peer without workers, and the success that follows, reuse the open streams.
func TestRefusalCostsNoStream(t *testing.T) {
	b := newBench(t)
	var dials atomic.Int64
	n, m := b.node("a", Options{DialPeer: func(ctx context.Context, node string) (net.Conn, error) {
		dials.Add(1)
		return b.dial(ctx, node)
	}}), b.node("b", Options{})
	m.bal.Picker(app)
	for range 20 {
		if err := n.requestForward("b", limit); !errors.Is(err, forward.ErrRefused) {
			t.Fatalf("got %v", err)
		}
	}
	m.workers(b.listening("w1", saying("w1")))
	if err := n.requestForward("b", limit); err != nil {
		t.Errorf("a worker has come: %v", err)
	}
	if d := dials.Load(); d > 3 {
		t.Errorf("%d streams were opened", d)
	}
	m.idle()
}

// No connection is offered to a second target (hedged) once the budget for hedging is used up.
func TestHedgesAreBounded(t *testing.T) {
	b := newBench(t)
	n := b.node("a", Options{})
	n.srv.stats.spared.Store(hedgeShare - 1)
	first := &attempt{c: &conn{s: n.srv}, race: &race{open: 1}}
	if first.hedge(false); first.race.open != 1 || first.race.won {
		t.Error("one more was allowed")
	}
	if st := n.srv.Stats(); st.Unhedged != 1 || n.srv.stats.mayHedge() {
		t.Errorf("%+v", st)
	}
}
