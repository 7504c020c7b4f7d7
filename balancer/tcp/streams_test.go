package tcp

import (
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"meshnode/balancer"
)

// silent is a peer whose process is stopped: the kernel accepts, nobody answers.
func (b *bench) silent(n *tnode, name string) {
	b.t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		b.t.Fatal(err)
	}
	b.set(name, &tnode{b: b, name: name, bal: n.bal, srv: n.srv, forwards: ln, served: closedErrors()})
	b.ends = append(b.ends, func() { ln.Close(); b.set(name, nil) })
}

// hedging is a node that knows a silent peer only, and once it has asked that one, also what then tells of.
func (b *bench) hedging(then func(n *tnode)) *tnode {
	var n *tnode
	var once sync.Once
	n = b.node("a", Options{DialPeer: func(ctx context.Context, node string) (net.Conn, error) {
		if node == "silent" {
			once.Do(func() { then(n) })
		}
		return b.dial(ctx, node)
	}})
	b.silent(n, "silent")
	n.hears("silent")
	return n
}

// TestSilentPeerIsHedged has a peer that says nothing while another one would: the client does not wait until the first is given up.
func TestSilentPeerIsHedged(t *testing.T) {
	b := newBench(t)
	good := b.node("good", Options{})
	good.workers(b.passing("w1", accepts, saying("w1")))
	n := b.hedging(func(n *tnode) { n.hears("good") })
	if got := ask(t, n.connect(), "x"); got != "w1:x" {
		t.Errorf("got %q", got)
	}
	n.idle()
	good.idle()
	if st := n.srv.Stats(); st.Hedged != 1 || st.ForwardedOut != 1 {
		t.Errorf("%+v", st)
	}
}

// TestSilentPeerIsHedgedHere is the same with a worker of this node.
func TestSilentPeerIsHedgedHere(t *testing.T) {
	b := newBench(t)
	w := b.passing("w1", accepts, saying("w1"))
	n := b.hedging(func(n *tnode) { n.workers(w) })
	if got := ask(t, n.connect(), "x"); got != "w1:x" {
		t.Errorf("got %q", got)
	}
	n.idle()
	if st := n.srv.Stats(); st.Hedged != 1 || st.HandedOff != 1 {
		t.Errorf("%+v", st)
	}
	decisions := n.bal.Picker(app).Explain(balancer.PickInfo{Now: time.Now()}, 2).Last
	if len(decisions) != 2 || decisions[0].Client != decisions[1].Client {
		t.Errorf("the policy hash needs the client's address in both decisions: %+v", decisions)
	}
}

// TestBurstAtADoorWithoutWorkers has many clients come at once to a node that passes all of them on, to a peer that turns away whoever opens more than so
// many streams at the same time.
func TestBurstAtADoorWithoutWorkers(t *testing.T) {
	b := newBench(t)
	var under, most, turned atomic.Int64
	n := b.node("a", Options{DialPeer: func(ctx context.Context, node string) (net.Conn, error) {
		k := under.Add(1)
		defer under.Add(-1)
		for was := most.Load(); k > was && !most.CompareAndSwap(was, k); was = most.Load() {
		}
		if k > 2*dialsMost {
			turned.Add(1)
			return nil, errors.New("too many handshakes")
		}
		time.Sleep(2 * time.Millisecond) // what a handshake takes
		return b.dial(ctx, node)
	}})
	m := b.node("b", Options{})
	n.hears("b")
	m.workers(b.listening("w1", saying("w1")))
	const clients = 8 * dialsMost
	answers := make(chan string, clients)
	for range clients {
		c := n.connect()
		b.wg.Go(func() { answers <- ask(t, c, "x") })
	}
	for range clients {
		if got := <-answers; got != "w1:x" {
			t.Errorf("got %q", got)
		}
	}
	if k := most.Load(); k > dialsMost+1 || turned.Load() > 0 { // and the one for the shelf
		t.Errorf("%d streams were opened at the same time, %d turned away", k, turned.Load())
	}
}
