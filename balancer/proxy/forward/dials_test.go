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

const patience = 5 * time.Second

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
			d := Deadline{Until: begun.Add(patience), Limit: begun.Add(BurstLimit)}
			for _, peer := range peers {
				var err error
				if _, d.Until, err = p.wait(peer, d); !d.Until.After(time.Now()) {
					return
				}
				if err == nil {
					_, _, err = p.dial(peer)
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
	const rate = maxDials * 10 // a second
	one, two := []string{"a"}, []string{"a", "b"}
	for _, c := range []struct {
		name        string
		clients     int
		peers       []string
		firstUp     time.Duration
		least, most int64
		within      time.Duration
	}{
		{"a burst is worked off", 10 * rate, one, time.Hour, 10 * rate, 10 * rate, 11 * time.Second},
		{"overload ends at the limit", 30 * rate, one, time.Hour, 14 * rate, 15 * rate, BurstLimit + time.Second},
		{"the peer fails before the deadline", 10 * rate, one, time.Second, 1, rate, patience + time.Second},
		{"the peer fails after the deadline", 10 * rate, one, 7 * time.Second, 6 * rate, 7 * rate, 9 * time.Second},
		{"another peer takes the rest", 10 * rate, two, 7 * time.Second, 10 * rate, 10 * rate, 13 * time.Second},
		{"the limit holds over both peers", 30 * rate, two, 7 * time.Second, 12 * rate, 15 * rate, BurstLimit + time.Second},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				if dialed, took := queueClients(c.clients, c.peers, c.firstUp); dialed < c.least || dialed > c.most || took > c.within {
					t.Errorf("%d clients got a stream within %v, want %d to %d within %v", dialed, took, c.least, c.most, c.within)
				}
			})
		})
	}
}
