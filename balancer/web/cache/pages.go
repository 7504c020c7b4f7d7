package cache

import (
	"bytes"
	"hash/maphash"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"meshnode/balancer/web/http1"
)

// dynamicPaths is how many paths a site remembers as having sent something that was not stored.
const dynamicPaths = 4096

// Pages holds the pages that this server's workers of one site have sent.
type Pages struct {
	Purges
	store *Store
	shelf atomic.Pointer[Shelf] // nil while the server has no worker
	// dynamic has the hashes of paths whose requests do not wait for each other. It is nil until the site is known to have pages.
	dynamic atomic.Pointer[[dynamicPaths]atomic.Uint64]
	seed    maphash.Seed

	fills, refreshes atomic.Int32 // under way

	mu    sync.Mutex // guards leads, and the fields of each
	leads map[string]*Lead
}

// page is what an entry needs beyond its bytes. Its refreshAt is the end of its freshness.
type page struct {
	tags             []Tag
	endsWithAnyPurge bool
	version          atomic.Int64 // no purge up to this one concerns it
	bornAt           time.Duration
	showsAge         bool
	nextRefresh      atomic.Int64
}

// NewPages returns a place that takes no pages before Clear.
func (s *Store) NewPages(purges Purges) *Pages {
	return &Pages{Purges: purges, store: s, seed: maphash.MakeSeed()}
}

// Clear drops all pages, and those that are on their way.
func (p *Pages) Clear() { p.shelf.Swap(p.store.NewShelf()).Close() }

// Close is like Clear, but takes no more pages.
func (p *Pages) Close() { p.shelf.Swap(nil).Close() }

// Use has the site's requests looked up from now on.
func (p *Pages) Use() {
	if !p.IsUsed() {
		p.dynamic.CompareAndSwap(nil, new([dynamicPaths]atomic.Uint64))
	}
}

// IsUsed is false for nil.
func (p *Pages) IsUsed() bool { return p != nil && p.dynamic.Load() != nil }

// Ticket is taken before a request is sent. Its response is stored only if nothing has cleared or purged the page since.
type Ticket struct {
	shelf   *Shelf
	version int64
	askedAt time.Duration
}

// IsValid is false on a server without workers.
func (t Ticket) IsValid() bool { return t.shelf != nil }

// NewTicket returns the ticket for a request that begins now.
func (p *Pages) NewTicket() Ticket { return Ticket{p.shelf.Load(), p.Version(), p.store.now()} }

// Found is the result of a lookup.
type Found struct {
	Entry   *Entry // nil for a miss
	IsStale bool
	IsKnown bool   // the page has been stored before
	Key     []byte // extends the key of the lookup
}

// Find looks for the page that fits a request's headers. key names its URL.
func (p *Pages) Find(t Ticket, key []byte, headers []http1.Header) Found {
	index := t.shelf.find(key)
	if index == nil {
		return Found{Key: key}
	}
	key = appendVaried(key, index.vary, headers)
	e := t.shelf.find(key)
	found := Found{IsKnown: e != nil, Key: key}
	if e != nil && int64(t.askedAt) < e.staleAt.Load() && !p.isPurged(e.page, t.version) {
		found.Entry, found.IsStale = e, int64(t.askedAt) >= e.refreshAt.Load()
	}
	return found
}

// HasShared reports whether a URL has had a page that shows its age, as one of a shared cache does.
func (p *Pages) HasShared(t Ticket, key []byte) bool {
	index := t.shelf.find(key)
	return index != nil && index.page.showsAge
}

// Forget drops the page with the key that Find has returned.
func (p *Pages) Forget(t Ticket, key []byte) {
	if entries := t.shelf.entries.Load(); entries != nil {
		entries.Invalidate(string(key))
	}
}

func (sh *Shelf) find(key []byte) *Entry {
	entries := sh.entries.Load()
	if entries == nil {
		return nil
	}
	e, _ := entries.GetIfPresent(string(key))
	return e
}

func appendVaried(key []byte, vary [][]byte, headers []http1.Header) []byte {
	key = append(key, 0)
	for _, name := range vary {
		for _, f := range headers {
			if len(f.Name) == len(name) && bytes.EqualFold(f.Name, name) {
				key = append(append(append(append(key, name...), ':'), f.Value...), '\n')
			}
		}
		key = append(key, byte(len(name))) // so that a page which varies by fewer headers has another key
		key = append(key, name...)
	}
	return key
}

func (p *Pages) isPurged(pg *page, version int64) bool {
	checked := pg.version.Load()
	if checked >= version {
		return false
	}
	if pg.endsWithAnyPurge || p.HasPurged(pg.tags, checked) {
		return true
	}
	pg.version.Store(version)
	return false
}

// Age returns the value of the Age header. It is false for a response that the node sends as the app itself would.
func (p *Pages) Age(e *Entry) (seconds int64, isShown bool) {
	if e.page == nil || !e.page.showsAge {
		return 0, false
	}
	return int64((p.store.now() - e.page.bornAt) / time.Second), true
}

// refreshPause keeps a page whose refresh fails from being asked for with every request.
const refreshPause = time.Second

// BeginRefresh returns nil if a stale page is being refreshed already, or if too many are. Otherwise done must be called.
func (p *Pages) BeginRefresh(e *Entry) (done func()) {
	next := e.page.nextRefresh.Load()
	if int64(p.store.now()) < next || !e.page.nextRefresh.CompareAndSwap(next, math.MaxInt64) {
		return nil
	}
	done = func() {
		e.page.nextRefresh.Store(int64(p.store.now() + refreshPause))
		p.refreshes.Add(-1)
	}
	if p.refreshes.Add(1) > maxLoads {
		p.store.counts.refused.Add(1)
		done()
		return nil
	}
	return done
}

// NoteDynamic records that a response for a path was not stored.
func (p *Pages) NoteDynamic(path []byte) {
	hash := maphash.Bytes(p.seed, path)
	p.dynamic.Load()[hash%dynamicPaths].Store(hash)
}

// IsDynamic reports whether NoteDynamic was called for the path, as far as that is remembered.
func (p *Pages) IsDynamic(path []byte) bool {
	hash := maphash.Bytes(p.seed, path)
	return p.dynamic.Load()[hash%dynamicPaths].Load() == hash
}
