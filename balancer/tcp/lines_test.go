package tcp

import (
	"context"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// A peer stream is dialed once and reused for many connections.
func TestLinesAreKept(t *testing.T) {
	b := newBench(t)
	var dials atomic.Int64
	n := b.node("a", Options{DialPeer: func(ctx context.Context, node string) (net.Conn, error) {
		dials.Add(1)
		return b.dial(ctx, node)
	}})
	m := b.node("b", Options{})
	n.hears("b")
	m.workers(b.listening("w1", saying("w1")))
	for range 100 {
		if got := ask(t, n.connect(), "x"); got != "w1:x" {
			t.Fatalf("got %q", got)
		}
	}
	if k := dials.Load(); k > 8+4 { // a client may arrive before the node has seen the previous one close
		t.Errorf("%d lines were dialed for connections that came one after the other", k)
	}
	n.runClients(t, 8, 50)
	if k := dials.Load(); k > 32+8 {
		t.Errorf("%d lines were dialed for 8 connections at a time", k)
	}
}

// Clients in the backlog behind one that found no worker are served once a worker appears, even if no new client arrives.
func TestBacklogIsServedWhenThereIsAWorker(t *testing.T) {
	b := newBench(t)
	n := b.node("a", Options{})
	waiting := make([]*net.TCPConn, 4*maxAcceptsPerWakeup)
	for i := range waiting {
		waiting[i] = n.connect()
	}
	n.await("the first is accepted", func() bool { return n.srv.Stats().Accepted > 0 })
	n.workers(b.listening("w1", saying("w1")))
	for i, c := range waiting {
		if got := ask(t, c, "x"); got != "w1:x" {
			t.Fatalf("client %d of %d got %q", i+1, len(waiting), got)
		}
	}
}

// A peer stream stays usable after a refusal, and no connection is lost when the peer hands over to its successor.
func TestLinesOutliveRefusalsAndNotTheirNode(t *testing.T) {
	b := newBench(t)
	var dials atomic.Int64
	n := b.node("a", Options{DialPeer: func(ctx context.Context, node string) (net.Conn, error) {
		dials.Add(1)
		return b.dial(ctx, node)
	}})
	m := b.node("b", Options{})
	n.hears("b")
	w := b.listening("w1", saying("w1"))
	m.workers(w)
	for i := range 20 {
		if i%2 == 0 {
			m.bal.Picker(app).SetWorkers(nil)
			n.workers(b.listening("w2", saying("w2")))
			n.bal.Picker(app).SetWorkers(nil)
		}
		m.workers(w)
		if got := ask(t, n.connect(), "x"); got != "w1:x" {
			t.Fatalf("got %q", got)
		}
	}
	if k := dials.Load(); k > 8 {
		t.Errorf("%d lines were dialed", k)
	}
	m.srv.LetGo()
	after := b.node("b", Options{})
	after.workers(b.listening("w3", saying("w3")))
	for range 5 {
		if got := ask(t, n.connect(), "x"); got != "w3:x" {
			t.Errorf("got %q", got)
		}
	}
	m.forwards.Close()
	m.srv.Close()
}

// BenchmarkCross measures the CPU time of a forwarded connection, summed over both nodes, the client and the worker.
func BenchmarkCross(b *testing.B) {
	for kind, worker := range map[string]func(*bench) *fakeWorker{
		"port":    func(k *bench) *fakeWorker { return k.listening("w1", echo) },
		"sockets": func(k *bench) *fakeWorker { return k.passing("w1", accepts, echo) },
	} {
		b.Run(kind, func(b *testing.B) {
			k := newBench(b)
			n, m := k.node("a", Options{}), k.node("b", Options{})
			n.hears("b")
			m.workers(worker(k))
			benchmarkConnection(b, func() (net.Conn, error) { return net.Dial("tcp", n.addr) })
		})
	}
}

// benchmarkConnection measures connecting, echoing one byte and closing.
func benchmarkConnection(b *testing.B, connect func() (net.Conn, error)) {
	one := []byte("x")
	b.ReportAllocs()
	start := cpuTime(b)
	for b.Loop() {
		c, err := connect()
		if err != nil {
			b.Fatal(err)
		}
		if _, err := c.Write(one); err != nil {
			b.Fatal(err)
		}
		if _, err := io.ReadFull(c, one); err != nil {
			b.Fatal(err)
		}
		c.Close()
	}
	b.ReportMetric(float64((cpuTime(b)-start).Microseconds())/float64(b.N), "cpu-us/op")
}

// cpuTime returns the CPU time of this process, which other load on the machine does not distort.
func cpuTime(b *testing.B) time.Duration {
	var u unix.Rusage
	if err := unix.Getrusage(unix.RUSAGE_SELF, &u); err != nil {
		b.Fatal(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// runClients runs concurrent clients that each open connections in sequence and expect worker w1 to respond.
func (n *tnode) runClients(t *testing.T, clients, connsPerClient int) {
	t.Helper()
	var wait sync.WaitGroup
	for range clients {
		wait.Go(func() {
			for range connsPerClient {
				c, err := net.Dial("tcp", n.addr)
				if err != nil {
					t.Error(err)
					return
				}
				if got := ask(t, c.(*net.TCPConn), "x"); got != "w1:x" {
					t.Errorf("got %q", got)
				}
				c.Close()
			}
		})
	}
	wait.Wait()
}
