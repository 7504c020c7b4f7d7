package web

import (
	"net/netip"
	"sync"
	"time"
)

// RateLimit limits the requests per client and period, whether sent in a burst or spread out. A client is an IPv4 address or an IPv6 /64.
//
// It uses the generic cell rate algorithm: for each client it stores the time at which its requests so far would end if evenly spaced.
type RateLimit struct {
	requests int
	period   time.Duration

	mu                sync.Mutex               // guards all below
	current, previous map[netip.Addr]time.Time // two generations, rotated each period
	rotatedAt         time.Time
}

// maxTrackedClients limits the size of a generation. Reaching it forces an early rotation, which evicts the oldest clients.
const maxTrackedClients = 1 << 16

// NewRateLimit returns a limit that allows the given number of requests per period.
func NewRateLimit(requests int, period time.Duration) *RateLimit {
	return &RateLimit{requests: requests, period: period, current: make(map[netip.Addr]time.Time)}
}

// Is reports whether l is non-nil and has these parameters.
func (l *RateLimit) Is(requests int, period time.Duration) bool {
	return l != nil && l.requests == requests && l.period == period
}

// Take counts a request, or returns how long the client must wait if it is over the limit. evicted is the number of clients dropped for
// lack of space, which may then exceed the limit.
func (l *RateLimit) Take(client netip.Addr, now time.Time) (wait time.Duration, evicted int) {
	if client = client.Unmap().WithZone(""); client.Is6() {
		p, _ := client.Prefix(64) // cannot fail for IPv6
		client = p.Addr()
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if expired := now.Sub(l.rotatedAt) >= l.period; expired || len(l.current) >= maxTrackedClients {
		if !expired { // expired entries are no loss: their clients have a full allowance again
			evicted = len(l.previous)
		}
		l.current, l.previous, l.rotatedAt = make(map[netip.Addr]time.Time), l.current, now
	}
	until, known := l.current[client]
	if !known {
		until = l.previous[client]
	}
	if until.Before(now) {
		until = now
	}
	until = until.Add(l.period / time.Duration(l.requests))
	if wait = until.Sub(now) - l.period; wait > 0 {
		return wait, evicted
	}
	l.current[client] = until
	return 0, evicted
}
