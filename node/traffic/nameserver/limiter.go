package nameserver

import (
	"hash/maphash"
	"net/netip"
	"sync"
	"time"
)

// Limits on the UDP queries of one second. A source address can be forged, so each answer may go to a victim.
const (
	maxAnswersPerClient = 100
	maxAnswers          = 2000
	// Beyond those, a query is told to come back by TCP. That reply is no larger than the query, and a real resolver can follow it.
	maxQueriesPerClient = 500
)

type treatment int

const (
	answerFully treatment = iota
	askForTCP
	dropQuery
)

// limiter counts in a fixed table. Clients that share a counter do so for one second, because the seed changes.
type limiter struct {
	mu       sync.Mutex // guards all below
	start    time.Time
	seed     maphash.Seed
	answers  int
	byClient [4096]uint16
}

// admit counts a query. A client is an IPv4 address, or an IPv6 /64.
func (l *limiter) admit(from netip.Addr, now time.Time) treatment {
	client := from.As16()
	if !from.Unmap().Is4() {
		clear(client[8:])
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if now.Sub(l.start) >= time.Second {
		l.start, l.seed, l.answers = now, maphash.MakeSeed(), 0
		clear(l.byClient[:])
	}
	count := &l.byClient[maphash.Comparable(l.seed, client)%uint64(len(l.byClient))]
	if *count >= maxQueriesPerClient {
		return dropQuery
	}
	*count++
	if *count > maxAnswersPerClient || l.answers >= maxAnswers {
		return askForTCP
	}
	l.answers++
	return answerFully
}
