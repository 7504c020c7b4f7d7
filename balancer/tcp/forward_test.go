package tcp

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"meshnode/balancer"
	"meshnode/balancer/tcp/forward"
	"meshnode/balancer/tcp/handshake"
)

func TestForward(t *testing.T) {
	b := newBench(t)
	n, m := b.node("a", Options{}), b.node("b", Options{})
	w := b.passing("w1", accepts, saying("w1"))
	m.workers(w)
	n.hears("b")
	c := n.connect()
	if got := ask(t, c, "hello"); got != "w1:hello" {
		t.Errorf("got %q", got)
	}
	n.idle()
	m.idle()
	if st := n.srv.Stats(); st.ForwardedOut != 1 || st.ForwardedIn != 0 {
		t.Errorf("%+v", st)
	}
	if st := m.srv.Stats(); st.ForwardedIn != 1 || st.HandedOff != 1 {
		t.Errorf("%+v", st)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.remote != c.LocalAddr().(*net.TCPAddr).AddrPort() {
		t.Errorf("the worker is told that the client is %v, it is %v", w.remote, c.LocalAddr())
	}
}

// framed speaks as a node does on a stream that carries one connection after the other: everything has a kind and a length before it.
type framed struct{ net.Conn }

func (f framed) Read(b []byte) (int, error) {
	var head [4]byte
	if _, err := io.ReadFull(f.Conn, head[:]); err != nil {
		return 0, err
	}
	return io.ReadFull(f.Conn, b[:int(head[1])<<16|int(head[2])<<8|int(head[3])])
}

func (f framed) Write(b []byte) (int, error) {
	return f.Conn.Write(append([]byte{4, 0, 0, byte(len(b))}, b...))
}

// TestNoByteBeforeTheAnswer has a peer that sees what comes before it says yes.
func TestNoByteBeforeTheAnswer(t *testing.T) {
	b := newBench(t)
	ours, theirs := connected(t)
	n := b.node("a", Options{DialPeer: dialTo(ours)})
	n.hears("b")
	c := n.connect()
	if _, err := c.Write([]byte("early")); err != nil {
		t.Fatal(err)
	}
	_ = theirs.SetDeadline(time.Now().Add(limit))
	if _, err := io.ReadFull(theirs, make([]byte, len(handshake.Line()))); err != nil {
		t.Fatal(err)
	}
	peer := framed{theirs}
	words := make([]byte, 1024)
	k, err := peer.Read(words)
	if err != nil {
		t.Fatal(err)
	}
	p, err := handshake.Read(bytes.NewReader(words[:k]))
	if err != nil || p.App != app || p.Key != key || p.Client != c.LocalAddr().(*net.TCPAddr).AddrPort() {
		t.Fatalf("%+v, %v", p, err)
	}
	got := make(chan string, 1)
	answered := false
	b.wg.Go(func() {
		one := make([]byte, 5)
		_, _ = peer.Read(one)
		got <- string(one)
	})
	select {
	case s := <-got:
		t.Errorf("the peer got %q before its answer", s)
	case <-time.After(forward.ResponseTimeout / 5): // the time in which a byte would have come
		answered = true
	}
	if _, err := peer.Write([]byte{handshake.Accepted}); err != nil {
		t.Fatal(err)
	}
	if s := <-got; answered && s != "early" {
		t.Errorf("the peer got %q", s)
	}
	theirs.Close()
	c.Close()
	n.idle()
}

func TestRefusedForwardGoesElsewhere(t *testing.T) {
	b := newBench(t)
	n, full, good := b.node("a", Options{}), b.node("full", Options{}), b.node("good", Options{})
	good.workers(b.passing("w1", accepts, saying("w1")))
	n.hears("full")
	c := n.connect()
	if _, err := c.Write([]byte("early ")); err != nil {
		t.Fatal(err)
	}
	n.await("a refusal", func() bool { return n.srv.Stats().Retried > 0 })
	n.hears("good")
	if got := ask(t, c, "late"); got != "w1:early late" {
		t.Errorf("got %q", got)
	}
	n.idle()
	if st := full.srv.Stats(); st.Refused == 0 {
		t.Errorf("%+v", st)
	}
	// A refusal is an answer: the peer is not ejected.
	full.workers(b.passing("w2", accepts, saying("w2")))
	n.bal.Picker(app).SetReport("good", balancer.Report{}, time.Now())
	if got := ask(t, n.connect(), "x"); got != "w2:x" {
		t.Errorf("got %q", got)
	}
}

func TestSilentPeerIsEjected(t *testing.T) {
	b := newBench(t)
	n, good := b.node("a", Options{}), b.node("good", Options{})
	good.workers(b.passing("w1", accepts, saying("w1")))
	ln, err := net.Listen("tcp", "127.0.0.1:0") // the kernel accepts, nobody answers
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	b.set("silent", &tnode{b: b, name: "silent", bal: n.bal, srv: n.srv, forwards: ln, served: closedErrors()})
	n.hears("silent")
	begun := time.Now()
	c := n.connect()
	n.await("the end of patience with the peer", func() bool { return n.srv.Stats().Retried > 0 })
	if d := time.Since(begun); d < forward.ResponseTimeout*9/10 || d > 3*forward.ResponseTimeout {
		t.Errorf("the peer was given %v, the limit is %v", d, forward.ResponseTimeout)
	}
	n.hears("good")
	if got := ask(t, c, "x"); got != "w1:x" {
		t.Errorf("got %q", got)
	}
	_, err = n.bal.Picker(app).Pick(balancer.PickInfo{Now: begun.Add(2 * forward.ResponseTimeout), Tried: []string{"good"}})
	if !errors.Is(err, balancer.ErrNoTarget) {
		t.Errorf("the silent peer is still chosen: %v", err)
	}
	n.idle()
	b.set("silent", nil)
}

func closedErrors() chan error {
	c := make(chan error)
	close(c)
	return c
}

func TestOwnFaultEjectsNobody(t *testing.T) {
	for _, e := range []error{unix.EMFILE, unix.ENFILE, unix.EADDRNOTAVAIL} {
		if !ours(&net.OpError{Op: "dial", Err: e}) {
			t.Errorf("%v is taken for the peer's fault", e)
		}
	}
	for _, e := range []error{unix.ECONNREFUSED, unix.ETIMEDOUT, io.EOF} {
		if ours(e) {
			t.Errorf("%v is taken for this node's fault", e)
		}
	}
}

// TestOneHop has two nodes without a worker that believe that the other has one.
func TestOneHop(t *testing.T) {
	b := newBench(t)
	n, m := b.node("a", Options{}), b.node("b", Options{})
	n.hears("b")
	m.hears("a")
	c := n.connect()
	n.await("a refusal", func() bool { return n.srv.Stats().Retried > 0 })
	n.workers(b.passing("w1", accepts, saying("w1")))
	if got := ask(t, c, "x"); got != "w1:x" {
		t.Errorf("got %q", got)
	}
	n.idle()
	if st := m.srv.Stats(); st.Refused == 0 || st.ForwardedOut != 0 || m.bal.Counts().Forwarded != 0 {
		t.Errorf("a forwarded connection was forwarded: %+v", st)
	}
}

// TestBusyPeerIsWaitedFor has a worker that answers later than a dead peer would be given.
func TestBusyPeerIsWaitedFor(t *testing.T) {
	b := newBench(t)
	n, m := b.node("a", Options{}), b.node("b", Options{})
	wake := make(chan struct{})
	w := b.passing("w1", func() Outcome { <-wake; return Accepted }, saying("w1"))
	m.workers(w)
	n.hears("b")
	c := n.connect()
	time.AfterFunc(2*forward.ResponseTimeout, func() { close(wake) }) // longer than a dead peer would be given
	if got := ask(t, c, "x"); got != "w1:x" {
		t.Errorf("got %q", got)
	}
	n.idle()
	m.idle()
	if st := n.srv.Stats(); st.Retried != 0 || st.ForwardedOut != 1 {
		t.Errorf("%+v", st)
	}
}

// slowWay dials a peer by a way on which nothing comes back until the time that hold tells of each packet that leaves, zero = at once.
func (b *bench) slowWay(ctx context.Context, node string, hold func() time.Time) (net.Conn, error) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	defer ln.Close()
	ours, err := net.Dial("tcp", ln.Addr().String())
	if err != nil {
		return nil, err
	}
	near, err := ln.Accept()
	if err != nil {
		return nil, errors.Join(err, ours.Close())
	}
	far, err := b.dial(ctx, node)
	if err != nil {
		return nil, errors.Join(err, ours.Close(), near.Close())
	}
	var until atomic.Int64
	carry := func(from, to net.Conn, before func()) {
		defer from.Close()
		defer to.Close()
		buf := make([]byte, 64<<10)
		for {
			k, err := from.Read(buf)
			if err != nil {
				return
			}
			before()
			if _, err := to.Write(buf[:k]); err != nil {
				return
			}
		}
	}
	b.wg.Go(func() {
		carry(near, far, func() {
			if at := hold(); !at.IsZero() {
				until.Store(at.UnixNano())
			}
		})
	})
	b.wg.Go(func() { carry(far, near, func() { <-time.After(time.Until(time.Unix(0, until.Load()))) }) })
	return ours, nil
}

// A peer that answers others is short of a processor: it is waited for, whether the question went out on a new stream or on one that waited for use.
func TestPeerThatAnswersOthersIsNotAskedAnew(t *testing.T) {
	for name, before := range map[string]int{"new": 0, "waiting": 3} {
		t.Run(name, func(t *testing.T) {
			for tries, held := 0, false; !held; tries++ {
				if tries == 20 {
					t.Fatal("this machine is too busy to answer anybody in time")
				}
				t.Run("try", func(t *testing.T) {
					retried, gap := askedWhileOthersAre(t, before)
					if held = gap < forward.ResponseTimeout/2; held && retried != 0 {
						t.Errorf("a peer that answered others each %v was asked anew", gap)
					}
				})
			}
		})
	}
}

// askedWhileOthersAre has a peer's answer come late, after it has answered so many, while more have theirs at once. It returns how often the peer was asked anew,
// and the longest time between two answers to others: on a busy machine they may come late too.
func askedWhileOthersAre(t *testing.T, before int) (retried int, gap time.Duration) {
	b := newBench(t)
	asked := make(chan time.Time, 1) // until when nothing comes back
	var next atomic.Bool             // the next packet is the question
	n := b.node("a", Options{DialPeer: func(ctx context.Context, node string) (net.Conn, error) {
		return b.slowWay(ctx, node, func() (until time.Time) {
			if next.CompareAndSwap(true, false) {
				until = time.Now().Add(5 * forward.ResponseTimeout / 2)
				asked <- until
			}
			return until
		})
	}})
	m := b.node("b", Options{})
	n.hears("b")
	m.workers(b.listening("w1", saying("w1")))
	served := func() {
		if got := ask(t, n.connect(), "x"); got != "w1:x" {
			t.Errorf("got %q", got)
		}
	}
	for range before {
		served()
	}
	n.idle()
	retriedBefore, last := n.srv.Stats().Retried, time.Now()
	next.Store(true)
	first := n.connect()
	over := <-asked
	for last.Before(over) {
		served()
		now := time.Now()
		gap, last = max(gap, now.Sub(last)), now
	}
	if got := ask(t, first, "y"); got != "w1:y" {
		t.Errorf("got %q", got)
	}
	n.idle()
	m.idle()
	return int(n.srv.Stats().Retried - retriedBefore), gap
}

// TestFullPeerRefusesInTime fills the window of a worker that never answers.
func TestFullPeerRefusesInTime(t *testing.T) {
	b := newBench(t)
	m := b.node("b", Options{})
	mute := b.passing("mute", func() Outcome { return 0 }, nil)
	m.workers(mute)
	send := func(want byte) net.Conn {
		t.Helper()
		c := b.dialLine("b")
		_ = c.SetDeadline(time.Now().Add(forward.ResponseTimeout))
		if got, err := exchange(c, handshake.Preamble{App: app, Key: key}); err != nil || got != want {
			t.Fatalf("got %v, %v, want %v", got, err, want)
		}
		return c
	}
	var waiting []net.Conn
	for range 4 {
		waiting = append(waiting, send(handshake.Queued))
	}
	send(handshake.Refused)
	m.bal.Picker(app).SetWorkers(nil)
	mute.die()
	for _, c := range waiting {
		_ = c.SetDeadline(time.Now().Add(limit))
		if got, err := readAnswer(c); err != nil || got != handshake.Refused {
			t.Errorf("after the worker's death: %v, %v", got, err)
		}
	}
	m.idle()
}

func TestIngress(t *testing.T) {
	b := newBench(t)
	m := b.node("b", Options{Relays: 1})
	hold := make(chan struct{})
	m.workers(b.listening("w1", func(net.Conn) { <-hold }))
	send := func(raw []byte) net.Conn {
		t.Helper()
		c := b.dialLine("b")
		if _, err := c.Write(raw); err != nil {
			t.Fatal(err)
		}
		return c
	}
	expect := func(what string, c net.Conn, want ...byte) {
		t.Helper()
		got := make([]byte, len(want))
		if _, err := io.ReadFull(c, got); err != nil && len(want) > 0 || !bytes.Equal(got, want) {
			t.Errorf("%s: got %v, %v, want %v", what, got, err, want)
		}
	}
	expect("an unknown app", send(handshake.Preamble{App: "other", Key: key}.Append(nil)), handshake.Refused)
	taken := send(handshake.Preamble{App: app, Key: key}.Append(nil))
	expect("a worker is free", taken, handshake.Accepted)
	expect("no room among the relays", send(handshake.Preamble{App: app, Key: key}.Append(nil)), handshake.Refused)
	if _, err := send(bytes.Repeat([]byte("GET / HTTP/1.1\r\n"), 4)).Read(make([]byte, 1)); err == nil {
		t.Error("junk was answered")
	}
	close(hold)
	taken.Close()
	m.idle()
	if st := m.srv.Stats(); st.Accepted != 3 || st.Refused != 2 || st.Stopped != 1 || st.ForwardedIn != 1 {
		t.Errorf("%+v", st)
	}
}
