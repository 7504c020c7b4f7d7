package cache

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/maypok86/otter/v2"
)

// maxLoads is how many loads of one shelf may be under way. A hung disk or worker keeps no more goroutines than these.
const maxLoads = 32

// Loader asks a source for a response. version is that of the entry which the shelf has, or "". It may block.
type Loader func(version string) (Response, error)

// Shelf holds the responses of one source, such as a site's folder. It needs Close.
type Shelf struct {
	store   *Store
	entries atomic.Pointer[otter.Cache[string, *Entry]] // nil while it has never had one

	mu       sync.Mutex // guards all below
	loads    map[string]chan struct{}
	isClosed bool
}

// NewShelf returns an empty shelf, which costs nothing until its first load.
func (s *Store) NewShelf() *Shelf { return &Shelf{store: s} }

// Close frees the shelf's memory. Later loads are refused.
func (sh *Shelf) Close() {
	if sh == nil {
		return
	}
	sh.mu.Lock()
	defer sh.mu.Unlock()
	sh.isClosed = true
	sh.entries.Store(nil)
	sh.store.removeShelf(sh)
}

// IsEmpty is a cheap way to skip Get. It is true for a nil shelf.
func (sh *Shelf) IsEmpty() bool { return sh == nil || sh.entries.Load() == nil }

// Get returns a fresh entry, or nil. In the second half of the entry's life, one caller is told to load it again.
func (sh *Shelf) Get(key []byte) (e *Entry, isDue bool) {
	e = sh.find(key)
	now := int64(sh.store.now())
	if e == nil || now >= e.staleAt.Load() {
		return nil, false
	}
	refreshAt := e.refreshAt.Load()
	return e, now >= refreshAt && e.refreshAt.CompareAndSwap(refreshAt, e.staleAt.Load())
}

// GetLoaded is Get for a request that has waited for a load. It takes the entry even if that has lasted longer than its lifetime.
func (sh *Shelf) GetLoaded(key string, since time.Time) *Entry {
	e := sh.peek(key)
	if e == nil || time.Duration(e.staleAt.Load()) < since.Sub(sh.store.start) {
		return nil
	}
	return e
}

// Load has load fill or renew an entry, unless that is under way. The channel is closed when Get may find it. It is nil if the store
// has no time or room for the load.
func (sh *Shelf) Load(key string, load Loader) <-chan struct{} {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if done, isLoading := sh.loads[key]; isLoading {
		return done
	}
	known := sh.peek(key)
	if sh.isClosed ||
		len(sh.loads) >= maxLoads ||
		(known == nil && !sh.store.mayLoad(sh)) {
		sh.store.counts.refused.Add(1)
		return nil
	}
	if sh.loads == nil {
		sh.loads = make(map[string]chan struct{})
	}
	done := make(chan struct{})
	sh.loads[key] = done
	go sh.fill(key, known, load) // nobody can wait for it, because a disk may hang
	return done
}

func (sh *Shelf) peek(key string) *Entry {
	entries := sh.entries.Load()
	if entries == nil {
		return nil
	}
	found, _ := entries.GetEntryQuietly(key)
	return found.Value
}

func (sh *Shelf) fill(key string, known *Entry, load Loader) {
	version, askedAt := "", sh.store.now()
	if known != nil {
		version = known.Version
	}
	r, err := load(version)
	if err == nil && r.IsUnchanged {
		known.renew(askedAt, r.Lifetime)
	}
	if err != nil || r.IsUnchanged {
		sh.finishLoad(key, nil)
		return
	}
	sh.noteLoad(len(r.Body))
	e := NewEntry(r)
	e.renew(askedAt, r.Lifetime)
	if !r.Compresses {
		sh.finishLoad(key, e)
		return
	}
	e = sh.store.addGzip(e)
	sh.finishLoad(key, e)
	if known == nil || sh.store.mayLoad(sh) { // a file may be rewritten all the time
		sh.addBrotli(key)
	}
}

// addBrotli waits for its turn without an entry, which may be replaced or evicted meanwhile.
func (sh *Shelf) addBrotli(key string) {
	sh.store.compressing[Brotli].Lock()
	defer sh.store.compressing[Brotli].Unlock()
	if e := sh.peek(key); e != nil && e.lastTried == Gzip {
		sh.replace(key, e, e.withEncoding(Brotli))
	}
}

func (sh *Shelf) noteLoad(size int) {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if !sh.isClosed {
		sh.store.chargeLoad(sh, size)
	}
}

// finishLoad stores e, if it is not nil.
func (sh *Shelf) finishLoad(key string, e *Entry) {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if e != nil {
		sh.put(key, e)
	}
	close(sh.loads[key])
	delete(sh.loads, key)
}

// replace does nothing if a later load has brought another response.
func (sh *Shelf) replace(key string, old, next *Entry) {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if sh.peek(key) == old {
		next.staleAt.Store(old.staleAt.Load())
		sh.put(key, next)
	}
}

// put needs sh.mu.
func (sh *Shelf) put(key string, e *Entry) {
	if sh.isClosed {
		return
	}
	entries := sh.entries.Load()
	if entries == nil {
		entries = otter.Must(&otter.Options[string, *Entry]{MaximumWeight: sh.store.limit,
			Weigher: func(key string, e *Entry) uint32 { return e.weigh(key) },
			// Its upkeep is short. Waking a thread for it cost a sixth of a small request.
			Executor: func(upkeep func()) { upkeep() }})
		sh.entries.Store(entries)
	}
	sh.store.makeRoom(sh, entries, uint64(e.weigh(key)))
	entries.Set(key, e)
}

func (s *Store) now() time.Duration { return time.Since(s.start) }
