package forward

import (
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

const clientTimeout = 5 * time.Second

// sendsAt is a client that sends its request at the given time. The zero value never sends.
type sendsAt time.Time

func (s sendsAt) hasRequest() bool {
	return !time.Time(s).IsZero() && !time.Now().Before(time.Time(s))
}
func (sendsAt) peerFailed() {}

// queueClients has clients ask for the permission to dial at the same moment, and returns how many got a stream and when the
// last one was done. A client tries the peers in turn, while it has time. Each dial takes 100 ms. The first peer fails after
// the given time.
func queueClients(clients int, peers []string, firstUp time.Duration) (dialed int64, took time.Duration) {
	begun := time.Now()
	p := New(Options{Dial: func(_ context.Context, peer string) (net.Conn, error) {
		time.Sleep(100 * time.Millisecond)
		if peer == peers[0] && time.Since(begun) > firstUp {
			return nil, errors.New("the peer is down")
		}
		return &net.TCPConn{}, nil
	}})
	var count atomic.Int64
	var wg sync.WaitGroup
	for range clients {
		wg.Go(func() {
			d := Deadline{Until: begun.Add(clientTimeout), Limit: begun.Add(BurstLimit)}
			for _, peer := range peers {
				var err error
				if _, d.Until, err = p.wait(peer, d, sendsAt{}); !d.Until.After(time.Now()) {
					return
				}
				if err == nil {
					_, err = p.dial(peer)
				}
				if err == nil {
					count.Add(1)
					return
				}
			}
		})
	}
	wg.Wait()
	return count.Load(), time.Since(begun)
}

func TestWaitingForADial(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes seconds of CPU time")
	}
	const rate = maxDials * 10 // dials per second
	one, two := []string{"a"}, []string{"a", "b"}
	for _, c := range []struct {
		name                 string
		clients              int
		peers                []string
		firstUp              time.Duration
		minDialed, maxDialed int64
		within               time.Duration
	}{
		{"a burst is worked off", 10 * rate, one, time.Hour, 10 * rate, 10 * rate, 11 * time.Second},
		{"overload ends at the limit", 30 * rate, one, time.Hour, 14 * rate, 15 * rate, BurstLimit + time.Second},
		{"the peer fails before the deadline", 10 * rate, one, time.Second, 1, rate, clientTimeout + time.Second},
		{"the peer fails after the deadline", 10 * rate, one, 7 * time.Second, 6 * rate, 7 * rate, 9 * time.Second},
		{"another peer takes the rest", 10 * rate, two, 7 * time.Second, 10 * rate, 10 * rate, 13 * time.Second},
		{"the limit holds over both peers", 30 * rate, two, 7 * time.Second, 12 * rate, 15 * rate, BurstLimit + time.Second},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				if dialed, took := queueClients(c.clients, c.peers, c.firstUp); dialed < c.minDialed || dialed > c.maxDialed ||
					took > c.within {
					t.Errorf("%d clients got a stream within %v, want %d to %d within %v", dialed, took, c.minDialed, c.maxDialed, c.within)
				}
			})
		})
	}
}

// A thousand clients that have sent nothing need three seconds of dials.
func TestRequestsPassSilentClients(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := New(Options{Dial: func(context.Context, string) (net.Conn, error) {
			time.Sleep(100 * time.Millisecond) // a handshake, on synctest's fake clock
			return &net.TCPConn{}, nil
		}})
		connect := func(w waiter) time.Duration {
			begun := time.Now()
			if _, _, err := p.wait("a", Deadline{begun.Add(clientTimeout), begun.Add(BurstLimit)}, w); err != nil {
				t.Error(err)
				return 0
			}
			defer func() { _, _ = p.dial("a") }() // it never fails
			return time.Since(begun)
		}
		var wg sync.WaitGroup
		defer wg.Wait()
		for range 1000 {
			wg.Go(func() { connect(sendsAt{}) })
		}
		synctest.Wait()
		for _, delay := range []time.Duration{0, time.Millisecond, 10 * time.Millisecond, 200 * time.Millisecond} {
			if took := connect(sendsAt(time.Now().Add(delay))); took > 100*time.Millisecond+4*delay.Truncate(requestDelay) {
				t.Errorf("a request that came %s after its connection waited for %s", delay, took)
			}
		}
	})
}

func TestSilentClientsAreNotStarved(t *testing.T) {
	var w waiters
	silent := make(chan *stream)
	w.add(silent, false)
	for range 3 {
		w.add(make(chan *stream), true)
	}
	if w.popNext() == silent || w.popNext() != silent {
		t.Error("the silent client is not the second")
	}
}

func TestIdleStreamsAreKeptForRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var w waiters
		w.add(make(chan *stream), false)
		if !w.canTakeStream(1) {
			t.Error("a stream is kept, though no client has had a request")
		}
		request := make(chan *stream)
		w.add(request, true)
		if w.silentNext = true; !w.canTakeStream(1) || w.popForStream(1) != request {
			t.Error("the request does not get the last stream")
		}
		if w.canTakeStream(reservedStreams) || !w.canTakeStream(reservedStreams+1) {
			t.Error("the reserve has another size")
		}
		time.Sleep(reserveTime) // the reserve ends by time alone
		if !w.canTakeStream(1) {
			t.Error("the reserve does not end")
		}
	})
}

func TestWaiterHearsOfASecondFailure(t *testing.T) {
	d := dialLimit{limit: initialDials}
	d.dialEnded(time.Millisecond, fastDial, false)
	failed := d.nextFailure()
	d.streamFreed()
	d.dialEnded(time.Millisecond, fastDial, false)
	select {
	case <-failed:
	default:
		t.Error("a waiter that came while the peer was unreachable is not told")
	}
}
