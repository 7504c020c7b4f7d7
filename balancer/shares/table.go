package shares

import (
	"container/heap"
	"net/netip"
	"slices"
	"sync"
	"time"

	"meshnode/balancer/fairness"
)

// Table records which client holds each entry of a bounded table. The zero value is ready for use.
type Table struct {
	// StaleAfter is the age from which an entry yields to anyone, also to its own client; 0 = never.
	// It suits entries that normally end soon. Younger ones stay, or in an overload each would be evicted before it completes.
	StaleAfter time.Duration

	mu      sync.Mutex // guards all below, and the entries
	clients map[netip.Addr]*holder
	ranking ranking
	exempt  []netip.Prefix
	added   uint64
	stats   Stats
}

// Entry is a place in a Table. Its owner embeds it, and may add it again after it has been removed.
type Entry struct {
	holder       *holder // nil outside a table
	older, newer *Entry
	order        uint64
	addedAt      time.Time // only if the table has StaleAfter
	evict        func()
}

// Stats are a table's size and its totals.
type Stats struct {
	Held    int    // entries now
	Evicted uint64 // entries ended for a newcomer
	Refused uint64 // newcomers that Admit turned away
}

// Admit adds e if the table has fewer than limit entries, or one of them has to yield. evict must end e's work without blocking.
func (t *Table) Admit(e *Entry, client netip.Addr, limit int, evict func()) bool {
	client = fairness.GroupClient(client)
	t.mu.Lock()
	var evictVictim func()
	if t.stats.Held >= limit {
		evictVictim = t.takeVictim(client)
		if evictVictim == nil {
			t.stats.Refused++
			t.mu.Unlock()
			return false
		}
	}
	t.link(e, client, evict)
	t.mu.Unlock()
	if evictVictim != nil {
		evictVictim()
	}
	return true
}

// Add adds e, for a caller that applies the limit itself.
func (t *Table) Add(e *Entry, client netip.Addr, evict func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.link(e, fairness.GroupClient(client), evict)
}

// Remove takes e out. It returns false if e is not in the table, as after its eviction.
func (t *Table) Remove(e *Entry) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if e.holder == nil {
		return false
	}
	t.unlink(e)
	return true
}

// EvictFor ends the entry that has to yield to client in a full table, and reports whether there was one.
func (t *Table) EvictFor(client netip.Addr) bool {
	t.mu.Lock()
	evict := t.takeVictim(fairness.GroupClient(client))
	t.mu.Unlock()
	if evict == nil {
		return false
	}
	evict()
	return true
}

// CanEvictFor reports whether EvictFor would succeed now.
func (t *Table) CanEvictFor(client netip.Addr) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.findVictim(fairness.GroupClient(client)) != nil
}

// CountEntries returns the number of entries that client holds.
func (t *Table) CountEntries(client netip.Addr) int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.countLocked(fairness.GroupClient(client))
}

// Stats returns the size and the totals.
func (t *Table) Stats() Stats {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.stats
}

func (t *Table) countLocked(client netip.Addr) int {
	h := t.clients[client]
	if h == nil {
		return 0
	}
	return h.count
}

// findVictim asks for twice what the newcomer would hold, so that clients of a similar size do not end each other's work in turn. A client
// with a few entries in a large table is an ordinary visitor, and loses none that is fresh.
func (t *Table) findVictim(client netip.Addr) *Entry {
	const few, maxScanned = 32, 64
	if len(t.ranking) == 0 {
		return nil
	}
	largest, own := t.ranking[0], t.clients[client].weigh()
	if largest.weigh() >= max(2*(own+1), min(t.stats.Held/few, few)) {
		return largest.oldest
	}
	for i := 0; t.StaleAfter > 0 && i < min(len(t.ranking), maxScanned); i++ {
		if time.Since(t.ranking[i].oldest.addedAt) >= t.StaleAfter {
			return t.ranking[i].oldest
		}
	}
	return nil
}

// SetProxies names the networks that stand for many visitors. From now on these, and the programs on this server, lose no entry.
func (t *Table) SetProxies(networks []netip.Prefix) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.exempt = append(slices.Clip(networks), netip.MustParsePrefix("127.0.0.1/32"), netip.MustParsePrefix("::1/128"))
	for _, h := range t.ranking {
		h.isExempt = t.isExemptLocked(h.client)
	}
	heap.Init(&t.ranking)
}

// IsExempt reports whether SetProxies has named a client.
func (t *Table) IsExempt(client netip.Addr) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.isExemptLocked(fairness.GroupClient(client))
}

func (t *Table) isExemptLocked(client netip.Addr) bool {
	return slices.ContainsFunc(t.exempt, func(network netip.Prefix) bool {
		return network.Contains(client) || (network.IsValid() && fairness.GroupClient(network.Addr()) == client)
	})
}

func (t *Table) takeVictim(client netip.Addr) (evict func()) {
	victim := t.findVictim(client)
	if victim == nil {
		return nil
	}
	evict = victim.evict
	t.unlink(victim)
	t.stats.Evicted++
	return evict
}

func (t *Table) link(e *Entry, client netip.Addr, evict func()) {
	t.added++
	t.stats.Held++
	*e = Entry{holder: t.clients[client], order: t.added, evict: evict}
	if t.StaleAfter > 0 {
		e.addedAt = time.Now()
	}
	h := e.holder
	if h != nil {
		e.older, h.newest.newer = h.newest, e
		h.newest = e
		h.count++
		heap.Fix(&t.ranking, h.rank)
		return
	}
	if t.clients == nil {
		t.clients = make(map[netip.Addr]*holder)
	}
	e.holder = &holder{client: client, count: 1, oldest: e, newest: e, isExempt: t.isExemptLocked(client)}
	t.clients[client] = e.holder
	heap.Push(&t.ranking, e.holder)
}

func (t *Table) unlink(e *Entry) {
	h := e.holder
	t.stats.Held--
	if h.count == 1 {
		heap.Remove(&t.ranking, h.rank)
		delete(t.clients, h.client)
		*e = Entry{}
		return
	}
	if e.older == nil {
		h.oldest = e.newer
	} else {
		e.older.newer = e.newer
	}
	if e.newer == nil {
		h.newest = e.older
	} else {
		e.newer.older = e.older
	}
	*e = Entry{}
	h.count--
	heap.Fix(&t.ranking, h.rank)
}
