package purges

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

const (
	beatInterval = 400 * time.Millisecond
	// maxSilence is below the second for which a purge waits for a server. So a server that it has given up on knows that.
	maxSilence = 900 * time.Millisecond
	// At its start, a server waits this long to learn of the other servers.
	maxMemberWait  = time.Second
	memberInterval = 20 * time.Millisecond
)

// stallWatch notices that this process has not run for a while. It sleeps until a site asks.
type stallWatch struct {
	start time.Time
	// validUntil is the time since start until which no stall can have gone unnoticed.
	validUntil atomic.Int64
	wanted     chan struct{}

	mu       sync.Mutex // guards all below
	caughtUp chan struct{}
	hasEnded bool
}

func (w *stallWatch) init() { w.start, w.wanted = time.Now(), make(chan struct{}, 1) }

func (w *stallWatch) isValid() bool { return int64(time.Since(w.start)) < w.validUntil.Load() }

func (l *Ledger) catchUp() <-chan struct{} {
	w := &l.stall
	if w.isValid() {
		return nil
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.caughtUp == nil && !w.hasEnded && !w.isValid() {
		w.caughtUp = make(chan struct{})
		w.wanted <- struct{}{}
	}
	return w.caughtUp
}

// run calls fetch after each stall, as soon as a request needs that.
func (w *stallWatch) run(ctx context.Context, fetch func(context.Context) bool) {
	defer w.release(true)
	var beat <-chan time.Time
	for {
		select {
		case <-w.wanted:
			for !fetch(ctx) && time.Since(w.start) < maxMemberWait {
				time.Sleep(memberInterval)
			}
			w.validUntil.Store(int64(time.Since(w.start) + maxSilence))
			w.release(false)
		case <-beat:
			if !w.isValid() {
				continue
			}
			w.validUntil.Store(int64(time.Since(w.start) + maxSilence))
		case <-ctx.Done():
			return
		}
		beat = time.After(beatInterval)
	}
}

func (w *stallWatch) release(hasEnded bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.caughtUp != nil {
		close(w.caughtUp)
	}
	w.caughtUp, w.hasEnded = nil, hasEnded
}
