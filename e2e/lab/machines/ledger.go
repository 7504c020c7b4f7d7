package machines

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"meshnode/e2e/lab"
)

// FailoverLimit is how long writes may fail after the loss of the primary.
const FailoverLimit = 45 * time.Second

// DiskFailoverLimit is the same for a disk that hangs or is full.
const DiskFailoverLimit = time.Minute

// LedgerApp stores the number in the path. A sequence would hide a loss, because a new primary gives the lost numbers out again.
const LedgerApp = `const pool = new (require('pg').Pool)({ connectionString: process.env.DATABASE_URL, maxUses: 60 })
pool.on('error', () => {})
require('http').createServer((q, r) => {
  pool.query('insert into orders values ($1)', [Number(q.url.slice(1)) || 0])
    .then(() => r.end(), error => r.writeHead(500).end(error.message))
}).listen(3000)`

// Ledger sends numbered orders to each server, and remembers the confirmed ones.
type Ledger struct {
	// Stores return the orders that each place has. There is one at first, the table in PostgreSQL.
	Stores []func() map[int64]bool

	w *World

	mu        sync.Mutex // guards the fields below
	confirmed []int64
	orders    map[int64]Order
	last      map[int]time.Time     // by server
	longest   map[int]time.Duration // between two confirmations
	failures  int
	refusals  int // the failures in which no server has taken the connection
	resetAt   time.Time
}

// Order has the times of one order. Confirmed is zero unless it was.
type Order struct{ Begun, Confirmed time.Time }

// ListOrders returns all that have begun, by number.
func (l *Ledger) ListOrders() map[int64]Order {
	l.mu.Lock()
	defer l.mu.Unlock()
	return maps.Clone(l.orders)
}

// StartLedger begins to send orders, until the test ends.
func (w *World) StartLedger() *Ledger {
	l := &Ledger{w: w, last: map[int]time.Time{}, orders: map[int64]Order{}}
	l.Stores = append(l.Stores, func() map[int64]bool { return w.ReadOrders("") })
	l.ResetGaps()
	var clients sync.WaitGroup
	var number atomic.Int64
	w.T.Cleanup(clients.Wait)
	for server := 1; server <= Servers; server++ {
		// The patient client also hears a confirmation that comes after a fault.
		for _, timeout := range []time.Duration{2 * time.Second, 2 * time.Minute} {
			transport := w.VisitorTransport()
			transport.TLSClientConfig.ServerName = Domain
			client := &http.Client{Transport: transport, Timeout: timeout}
			clients.Go(func() {
				defer client.CloseIdleConnections()
				for pace := time.Tick(100 * time.Millisecond); w.T.Context().Err() == nil; <-pace {
					l.sendOrder(w.T.Context(), client, server, number.Add(1))
				}
			})
		}
	}
	return l
}

func (l *Ledger) sendOrder(ctx context.Context, client *http.Client, server int, number int64) {
	request, _ := http.NewRequestWithContext(ctx, http.MethodPost, l.w.Lab.Host(server).URL(80, fmt.Sprint("/", number)), nil)
	if l.w.HasRecords.Load() {
		request.URL.Scheme, request.URL.Host, request.Host = "https", l.w.Lab.Host(server).IP, Domain
	}
	l.mu.Lock()
	l.orders[number] = Order{Begun: time.Now()}
	l.mu.Unlock()
	response, err := client.Do(request)
	l.mu.Lock()
	defer l.mu.Unlock()
	if err != nil || response.Body.Close() != nil || response.StatusCode != http.StatusOK {
		l.failures++
		if errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, syscall.EHOSTUNREACH) {
			l.refusals++
		}
		return
	}
	l.confirmed = append(l.confirmed, number)
	l.orders[number] = Order{l.orders[number].Begun, time.Now()}
	l.longest[server], l.last[server] = max(l.longest[server], time.Since(l.last[server])), time.Now()
}

// ResetGaps begins a new measurement.
func (l *Ledger) ResetGaps() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.longest, l.failures, l.refusals, l.resetAt = map[int]time.Duration{}, 0, 0, time.Now()
	for server := 1; server <= Servers; server++ {
		l.last[server] = time.Now()
	}
}

// AwaitWrites waits for a new confirmation through each server but one. It returns their longest gap since ResetGaps.
func (l *Ledger) AwaitWrites(except int) (gap time.Duration) {
	l.w.T.Helper()
	start := time.Now()
	lab.Eventually(l.w.T, 2*time.Minute, func() error {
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

// LogVisitorsView logs the time since ResetGaps as visitors see it who go on to the next server when one refuses them.
func (l *Ledger) LogVisitorsView() {
	l.mu.Lock()
	defer l.mu.Unlock()
	times := []time.Time{l.resetAt}
	for _, order := range l.orders {
		if order.Confirmed.After(l.resetAt) {
			times = append(times, order.Confirmed)
		}
	}
	slices.SortFunc(times, time.Time.Compare)
	var pause time.Duration
	for i := 1; i < len(times); i++ {
		pause = max(pause, times[i].Sub(times[i-1]))
	}
	l.w.T.Logf("%d orders were confirmed and %d have failed; the longest pause was %s; a server that was off has refused %d",
		len(times)-1, l.failures-l.refusals, pause.Round(100*time.Millisecond), l.refusals)
}

// ReadOrders returns the numbers in the shop's database. flags are those of "db shell".
func (w *World) ReadOrders(flags string) map[int64]bool {
	return w.readNumbers("meshnode db shell " + flags + " -- -XAtq -c 'table orders'")
}

func (w *World) readNumbers(command string) map[int64]bool {
	w.Await(command + " >~/orders")
	stored := make(map[int64]bool)
	for text := range strings.FieldsSeq(w.Must("tr '\\n' ' ' <~/orders")) {
		number, _ := strconv.ParseInt(text, 10, 64) // 0 is no order's
		stored[number] = true
	}
	return stored
}

// CountLost returns how many confirmed orders the database lacks.
func (l *Ledger) CountLost() int { return len(l.listLost()) }

// TakeLost returns the confirmed orders that a store lacks, and no longer expects them.
func (l *Ledger) TakeLost() map[int64]Order {
	lost := l.listLost()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.confirmed = slices.DeleteFunc(l.confirmed, func(number int64) bool { return lost[number] != Order{} })
	return lost
}

func (l *Ledger) listLost() map[int64]Order {
	l.mu.Lock()
	confirmed, orders, failures := l.confirmed, maps.Clone(l.orders), l.failures
	l.mu.Unlock()
	lost := make(map[int64]Order)
	for _, read := range l.Stores {
		stored := read()
		for _, number := range confirmed {
			if !stored[number] {
				lost[number] = orders[number]
			}
		}
	}
	l.w.T.Logf("%d of %d confirmed orders are lost; %d have failed in this step", len(lost), len(confirmed), failures)
	return lost
}

// ExpectWrites checks the gaps since ResetGaps.
func (l *Ledger) ExpectWrites(what string, except int, limit time.Duration) {
	l.w.T.Helper()
	gap := l.AwaitWrites(except)
	l.w.T.Logf("%s %s: no write for %s", time.Now().Format(time.TimeOnly), what, gap)
	if gap > limit {
		l.w.T.Errorf("that is more than %s", limit)
		l.w.LogJournals()
	}
}

// ExpectRecovery checks the gaps since ResetGaps, and that no order is lost.
func (l *Ledger) ExpectRecovery(what string, except int, limit time.Duration) {
	l.w.T.Helper()
	l.ExpectWrites(what, except, limit)
	if l.CountLost() > 0 {
		l.w.T.FailNow()
	}
	l.ResetGaps()
}

// AwaitProtected returns the number of the primary's server, once each node has had time to notice a problem and has none.
func (w *World) AwaitProtected() (primary int) {
	w.T.Helper()
	return w.awaitProtected("PostgreSQL")
}

func (w *World) awaitProtected(database string) (primary int) {
	w.T.Helper()
	check := "command meshnode status | grep '^" + database + " survives the loss' | grep -oP '\\d(?= primary)' >~/primary"
	w.AwaitFor(3*time.Minute, "sleep 1 && "+check+" && sleep 3 && "+check)
	_, _ = fmt.Sscan(w.Must("cat ~/primary"), &primary)
	return primary
}
