package tutorial

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"meshnode/e2e/lab"
)

// ledgerApp stores the number in the path. A sequence would hide a loss, because a new primary gives the lost numbers out again.
const ledgerApp = `const pool = new (require('pg').Pool)({ connectionString: process.env.DATABASE_URL, maxUses: 60 })
pool.on('error', () => {})
require('http').createServer((q, r) => {
  pool.query('insert into orders values ($1)', [Number(q.url.slice(1)) || 0])
    .then(() => r.end(), error => r.writeHead(500).end(error.message))
}).listen(3000)`

// ledger sends numbered orders to each server, and remembers the confirmed ones.
type ledger struct {
	w *world

	mu        sync.Mutex // guards the fields below
	confirmed []int64
	last      map[int]time.Time     // by server
	longest   map[int]time.Duration // between two confirmations
	failures  int
}

func (w *world) startLedger() *ledger {
	l := &ledger{w: w, last: map[int]time.Time{}}
	l.resetGaps()
	var clients sync.WaitGroup
	var number atomic.Int64
	w.t.Cleanup(clients.Wait)
	for server := 1; server <= servers; server++ {
		// The patient client also hears a confirmation that comes after a fault.
		for _, timeout := range []time.Duration{2 * time.Second, 2 * time.Minute} {
			client := &http.Client{Transport: w.visitorTransport(), Timeout: timeout}
			clients.Go(func() {
				defer client.CloseIdleConnections()
				for pace := time.Tick(100 * time.Millisecond); w.t.Context().Err() == nil; <-pace {
					l.sendOrder(w.t.Context(), client, server, number.Add(1))
				}
			})
		}
	}
	return l
}

func (l *ledger) sendOrder(ctx context.Context, client *http.Client, server int, number int64) {
	request, _ := http.NewRequestWithContext(ctx, http.MethodPost, l.w.lab.Host(server).URL(80, fmt.Sprint("/", number)), nil)
	response, err := client.Do(request)
	l.mu.Lock()
	defer l.mu.Unlock()
	if err != nil || response.Body.Close() != nil || response.StatusCode != http.StatusOK {
		l.failures++
		return
	}
	l.confirmed = append(l.confirmed, number)
	l.longest[server], l.last[server] = max(l.longest[server], time.Since(l.last[server])), time.Now()
}

func (l *ledger) resetGaps() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.longest, l.failures = map[int]time.Duration{}, 0
	for server := 1; server <= servers; server++ {
		l.last[server] = time.Now()
	}
}

// awaitWrites waits for a new confirmation through each server but one. It returns their longest gap since resetGaps.
func (l *ledger) awaitWrites(except int) (gap time.Duration) {
	l.w.t.Helper()
	start := time.Now()
	lab.Eventually(l.w.t, 2*time.Minute, func() error {
		l.mu.Lock()
		defer l.mu.Unlock()
		for server, last := range l.last {
			if server == except {
				continue
			}
			if last.Before(start.Add(time.Second)) {
				return fmt.Errorf("web-%d confirms no order", server)
			}
			gap = max(gap, l.longest[server])
		}
		return nil
	})
	return gap.Round(100 * time.Millisecond)
}

func (l *ledger) countLost() (lost int) {
	l.mu.Lock()
	confirmed, failures := l.confirmed, l.failures
	l.mu.Unlock()
	l.w.await("sql 'table orders' >~/orders")
	stored := make(map[string]bool)
	for number := range strings.FieldsSeq(l.w.must("tr '\\n' ' ' <~/orders")) {
		stored[number] = true
	}
	for _, number := range confirmed {
		if !stored[fmt.Sprint(number)] {
			lost++
		}
	}
	l.w.t.Logf("%d of %d confirmed orders are lost; %d have failed in this step", lost, len(confirmed), failures)
	return lost
}

// expectRecovery checks the time since resetGaps.
func (l *ledger) expectRecovery(what string, except int, limit time.Duration) {
	l.w.t.Helper()
	gap := l.awaitWrites(except)
	l.w.t.Logf("%s %s: no write for %s", time.Now().Format(time.TimeOnly), what, gap)
	if gap > limit {
		l.w.t.Errorf("that is more than %s", limit)
		l.w.logJournals()
	}
	if l.countLost() > 0 {
		l.w.t.FailNow()
	}
	l.resetGaps()
}
