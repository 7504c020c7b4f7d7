package forward

import (
	"context"
	"errors"
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

const patience = 5 * time.Second

// queueClients has clients ask for the permission to dial at the same moment, and returns how many got it and when the last
// one was done. Each dial takes 100 ms, and succeeds while the peer is up.
func queueClients(clients int, peerUp time.Duration) (dialed int, took time.Duration) {
	begun := time.Now()
	p := New(Options{Dial: func(context.Context, string) (net.Conn, error) {
		time.Sleep(100 * time.Millisecond)
		if time.Since(begun) > peerUp {
			return nil, errors.New("the peer is down")
		}
		return &net.TCPConn{}, nil
	}})
	var mu sync.Mutex
	var wg sync.WaitGroup
	for range clients {
		wg.Go(func() {
			_, until, err := p.wait("peer", begun.Add(patience))
			if err != nil || !until.After(time.Now()) {
				return
			}
			if _, _, err := p.dial("peer"); err == nil {
				mu.Lock()
				defer mu.Unlock()
				dialed++
			}
		})
	}
	wg.Wait()
	return dialed, time.Since(begun)
}

func TestWaitingForADial(t *testing.T) {
	const perSecond = maxDials * 10
	for _, c := range []struct {
		name        string
		clients     int
		peerUp      time.Duration
		least, most int
		within      time.Duration
	}{
		{"a burst is worked off", 10 * perSecond, time.Hour, 10 * perSecond, 10 * perSecond, 11 * time.Second},
		{"overload ends at the limit", 30 * perSecond, time.Hour, 14 * perSecond, 15 * perSecond, burstLimit + time.Second},
		{"the peer fails before the deadline", 10 * perSecond, time.Second, 1, perSecond, patience + time.Second},
		{"the peer fails after the deadline", 10 * perSecond, 7 * time.Second, 6 * perSecond, 7 * perSecond, 9 * time.Second},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				if dialed, took := queueClients(c.clients, c.peerUp); dialed < c.least || dialed > c.most || took > c.within {
					t.Errorf("%d clients got a stream within %v, want %d to %d within %v", dialed, took, c.least, c.most, c.within)
				}
			})
		})
	}
}
