package purges

import (
	"context"
	"sync"
	"time"

	"meshnode/balancer/web/cache"
	"meshnode/node/portable/api"
)

const (
	// maxQueued bounds an app's purges in the queue. Beyond it, everything of the app is purged.
	maxQueued = 10_000
	// queuePause bounds the messages that a flood of such purges causes.
	queuePause = 5 * time.Millisecond
)

// queue has the purges of the event loops, which can wait neither for the disk nor for other servers.
type queue struct {
	wake chan struct{}

	mu    sync.Mutex // guards byApp
	byApp map[string]map[cache.Tag]bool
}

func (l *Ledger) purgeSoon(app string, tag cache.Tag) {
	q := &l.queue
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.byApp == nil {
		q.byApp = make(map[string]map[cache.Tag]bool)
	}
	if q.byApp[app] == nil {
		q.byApp[app] = make(map[cache.Tag]bool)
	}
	if len(q.byApp[app]) >= maxQueued {
		l.overflows.Add(1)
		tag = cache.EverythingTag()
	}
	q.byApp[app][tag] = true
	select {
	case q.wake <- struct{}{}:
	default:
	}
}

func (q *queue) take() map[string]map[cache.Tag]bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	taken := q.byApp
	q.byApp = nil
	return taken
}

func (l *Ledger) runQueue(ctx context.Context) {
	var spreading sync.WaitGroup
	defer spreading.Wait()
	for {
		select {
		case <-l.queue.wake:
		case <-ctx.Done():
			return
		}
		for app, tags := range l.queue.take() {
			var purges []api.Purge
			for tag := range tags {
				purges = append(purges, api.Purge{Tag: uint64(tag)})
			}
			_ = l.add(app, purges) // Run repeats a failed write
		}
		spreading.Go(func() { l.spread(ctx) })
		time.Sleep(queuePause)
	}
}
