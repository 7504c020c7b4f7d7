package proxy

import (
	"context"
	"errors"
	"io"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"meshnode/balancer/proxy/forward"
	"meshnode/balancer/proxy/handshake"
)

// asker is a connection of no client, for which a peer is asked.
type asker struct{ ended chan error }

func (asker) Preamble() handshake.Preamble { return handshake.Preamble{App: app, Key: key} }
func (asker) FirstWords([]byte) []byte     { return nil }
func (asker) HasRequest() bool             { return false }
func (asker) Slow(bool)                    {}
func (asker) Heard(bool, time.Duration)    {}
func (asker) Answers() bool                { return false }

// Ended implements forward.Client. The connection is not needed.
func (a asker) Ended(to forward.Stream, err error) {
	if err == nil {
		to.Close()
	}
	a.ended <- err
}

// asks asks a peer whether it takes a connection, and returns what came of it.
func (n *tnode) asks(peer string, within time.Duration) error {
	a := asker{make(chan error, 1)}
	if q := n.srv.transport.peers.Request(peer, forward.Deadline{Until: time.Now().Add(within)}, time.Minute, a); !q.OverIdle() {
		q.OverNew()
	}
	return <-a.ended
}

// TestStuckPeer has a worker that never answers: the peer is there, so it is not ejected, and its claim lasts as long as the offer.
func TestStuckPeer(t *testing.T) {
	b := newBench(t)
	n, m := b.node("a", Options{}), b.node("b", Options{})
	mute := b.passing("mute", func() Outcome { return 0 }, nil)
	m.workers(mute)
	n.hears("b")
	if err := n.asks("b", 2*forward.AnswerLimit); !errors.Is(err, forward.ErrRefused) {
		t.Errorf("got %v", err)
	}
	if m.bal.Picker(app).Open("mute") != 1 {
		t.Error("the claim is given back while the worker may still take the offer")
	}
	mute.die()
	m.idle()
}

// TestRefusalCostsNoStream asks a peer again and again that has no worker, and at last one.
func TestRefusalCostsNoStream(t *testing.T) {
	for name, signs := range map[string]bool{"bare": false, "signed": true} {
		t.Run(name, func(t *testing.T) {
			b := newBench(t)
			b.signs = signs
			var dials atomic.Int64
			n, m := b.node("a", Options{DialPeer: func(ctx context.Context, node string) (net.Conn, error) {
				dials.Add(1)
				return b.dial(ctx, node)
			}}), b.node("b", Options{})
			m.bal.Picker(app)
			for range 20 {
				if err := n.asks("b", limit); !errors.Is(err, forward.ErrRefused) {
					t.Fatalf("got %v", err)
				}
			}
			m.workers(b.listening("w1", saying("w1")))
			if err := n.asks("b", limit); err != nil {
				t.Errorf("a worker has come: %v", err)
			}
			if d := dials.Load(); d > 3 {
				t.Errorf("%d streams were opened", d)
			}
			m.idle()
		})
	}
}

// TestHedgesAreBounded has so many connections asked for twice that no other may be.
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

// TestForgedAnswerIsAFailure has a peer that cannot sign.
func TestForgedAnswerIsAFailure(t *testing.T) {
	b := newBench(t)
	m := b.node("b", Options{}) // does not sign
	m.workers(b.passing("w1", accepts, saying("w1")))
	b.signs = true
	c, err := b.dial(t.Context(), "b")
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	_ = c.SetDeadline(time.Now().Add(limit))
	if _, err := c.Write(handshake.Preamble{App: app, Key: key}.Append(nil)); err != nil {
		t.Fatal(err)
	}
	if _, err := c.Write(make([]byte, 64)); err != nil { // what would be a signature, and bytes of a client
		t.Fatal(err)
	}
	if a, err := readAnswer(c, 0); !errors.Is(err, handshake.ErrForged) && !errors.Is(err, io.ErrUnexpectedEOF) && err == nil {
		t.Errorf("answer %d was taken, %v", a, err)
	}
	b.signs = false
}

// TestUnsignedPreambleIsDropped has a peer that does not sign what it asks for.
func TestUnsignedPreambleIsDropped(t *testing.T) {
	b := newBench(t)
	b.signs = true
	m := b.node("b", Options{})
	m.workers(b.passing("w1", accepts, saying("w1")))
	c, err := b.dial(t.Context(), "b")
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	_ = c.SetDeadline(time.Now().Add(limit))
	if _, err := c.Write(append(handshake.Preamble{App: app, Key: key}.Append(nil), make([]byte, 32)...)); err != nil {
		t.Fatal(err)
	}
	if n, err := c.Read(make([]byte, 1)); err == nil {
		t.Errorf("%d bytes of an answer came", n)
	}
	if st := m.srv.Stats(); st.Accepted != 0 {
		t.Errorf("%+v", st)
	}
}

type signingPipe struct{ net.Conn }

func (signingPipe) Sign(purpose string, message []byte) []byte {
	return signing{}.Sign(purpose, message)
}

// TestOldAnswersMeanNothing has an answer of the question before come again.
func TestOldAnswersMeanNothing(t *testing.T) {
	ours, theirs := net.Pipe()
	defer ours.Close()
	defer theirs.Close()
	peer := signingPipe{theirs}
	go func() { _, _ = ours.Write(handshake.Answer(peer, 0, handshake.Accepted)) }()
	if a, err := readAnswer(peer, 1); !errors.Is(err, handshake.ErrForged) {
		t.Errorf("answer %d was taken, %v", a, err)
	}
}
