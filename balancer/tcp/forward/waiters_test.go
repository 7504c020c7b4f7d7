package forward

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestDialLimitAdapts(t *testing.T) {
	const ms = time.Millisecond
	for _, c := range []struct {
		limit         int
		fastest, took time.Duration
		ok            bool
		want          int
	}{
		{8, 0, 200 * ms, true, 9}, {32, ms, ms, true, 32}, {8, ms, 10 * ms, true, 9}, {8, ms, 11 * ms, true, 4},
		{8, 20 * ms, 80 * ms, true, 9}, {8, 20 * ms, 82 * ms, true, 4}, {8, ms, ms, false, 4}, {1, ms, ms, false, 1},
	} {
		d := dialLimit{dialing: 3, limit: c.limit, fastest: c.fastest}
		d.dialEnded(c.took, fastDial, c.ok)
		if d.limit != c.want ||
			d.dialing != 2 ||
			d.unreachable == c.ok ||
			d.last != c.took ||
			d.lastOpened.IsZero() == c.ok {
			t.Errorf("%+v: got %+v", c, d)
		}
		if d.streamFreed(); d.unreachable || d.credit != 1 {
			t.Errorf("after a stream became free: got %+v, want a reachable peer and one credit", d)
		}
	}
}

func TestWaitersTakeTurns(t *testing.T) {
	var w waiters
	names := make(map[chan *stream]rune)
	for _, name := range "abcdABC" { // capitals have sent a request
		ch := make(chan *stream)
		names[ch] = name
		w.add(ch, name < 'a')
		if name == 'b' && (!w.remove(ch) || w.remove(ch)) {
			t.Error("want a waiter removed once")
		}
	}
	got := ""
	for !w.isEmpty() {
		got += string(names[w.popNext()])
	}
	if want := "AaBcCd"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestReserveOfStreamsExpires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := waiters{silentNext: true}
		request := make(chan *stream)
		w.add(make(chan *stream), false)
		w.add(request, true)
		if w.canTakeStream(0) ||
			!w.canTakeStream(1) ||
			w.hasOnlySilent() ||
			w.popForStream(reservedStreams) != request {
			t.Error("the reserve does not go to the client with a request")
		}
		time.Sleep(reserveTime - time.Nanosecond)
		if w.canTakeStream(reservedStreams) || !w.canTakeStream(reservedStreams+1) || !w.hasOnlySilent() {
			t.Error("a silent client must get only streams beyond the reserve")
		}
		time.Sleep(time.Nanosecond)
		if !w.canTakeStream(1) || w.hasOnlySilent() {
			t.Error("the reserve has not expired")
		}
	})
}

func TestWaitEndsWhenTheQueueStalls(t *testing.T) {
	const s = time.Second
	for _, c := range []struct{ movesFor, limit, wantWait, wantUntil time.Duration }{
		{0, 60 * s, 2 * s, 2 * s}, {5 * s, 60 * s, 6 * s, 7 * s}, {20 * s, 4 * s, 4 * s, 4 * s}, {20 * s, 60 * s, BurstLimit, BurstLimit},
	} {
		synctest.Test(t, func(t *testing.T) {
			p, begun := New(Options{}), time.Now()
			peerState := p.ensurePeer("b")
			peerState.dialing = peerState.limit
			go func() {
				for time.Since(begun) < c.movesFor {
					time.Sleep(s / 4)
					p.mu.Lock()
					peerState.lastOpened = time.Now()
					p.mu.Unlock()
				}
			}()
			_, until, err := p.wait("b", Deadline{begun.Add(2 * s), begun.Add(c.limit)}, sendsAt(begun))
			if !errors.Is(err, ErrCongested) || time.Since(begun) != c.wantWait || until.Sub(begun) != c.wantUntil ||
				!peerState.waiters.isEmpty() {
				t.Errorf("%+v: got %v after %v, and the deadline %v", c, err, time.Since(begun), until.Sub(begun))
			}
			time.Sleep(time.Minute)
		})
	}
}
