package cache

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/maypok86/otter/v2"
	"golang.org/x/time/rate"
)

// Limit is the memory that a node's store may take.
const Limit = 128 << 20

// Loads are paid for in bytes. They must cost little beside the requests even if no entry is ever asked for twice.
const (
	loadBurst   = Limit / 2
	loadRate    = 256 << 10 // each second
	minLoadCost = 8 << 10
)

// Store is the memory of all shelves.
type Store struct {
	limit  uint64
	start  time.Time
	counts struct{ loads, refused atomic.Uint64 }
	// compressing has a place for each encoding, so that Brotli holds up no request that waits for gzip.
	compressing [encodings]sync.Mutex

	mu      sync.Mutex // guards all below
	shelves map[*Shelf]*share
}

// share is what the store knows of a shelf.
type share struct {
	entries *otter.Cache[string, *Entry] // nil before the first
	budget  *rate.Limiter
}

// Stats are a store's gauge and counters.
type Stats struct {
	Bytes          uint64 // of its limit
	Loads, Refused uint64
}

// NewStore returns an empty store.
func NewStore(limit uint64) *Store {
	return &Store{limit: limit, start: time.Now(), shelves: make(map[*Shelf]*share)}
}

// Stats returns the present figures.
func (s *Store) Stats() Stats {
	s.mu.Lock()
	defer s.mu.Unlock()
	stats := Stats{Loads: s.counts.loads.Load(), Refused: s.counts.refused.Load()}
	for _, own := range s.shelves {
		stats.Bytes += own.measure()
	}
	return stats
}

func (own *share) measure() uint64 {
	if own.entries == nil {
		return 0
	}
	return own.entries.WeightedSize()
}

// findShare needs s.mu.
func (s *Store) findShare(sh *Shelf) *share {
	if s.shelves[sh] == nil {
		s.shelves[sh] = &share{budget: rate.NewLimiter(loadRate, loadBurst)}
	}
	return s.shelves[sh]
}

func (s *Store) removeShelf(sh *Shelf) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.shelves, sh)
}

func (s *Store) mayLoad(sh *Shelf) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	own := s.shelves[sh]
	return own == nil || own.budget.Tokens() > 0
}

// chargeLoad may leave the budget in debt.
func (s *Store) chargeLoad(sh *Shelf, size int) {
	s.counts.loads.Add(1)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.findShare(sh).budget.ReserveN(time.Now(), max(size, minLoadCost))
}

func (s *Store) addGzip(e *Entry) *Entry {
	s.compressing[Gzip].Lock()
	defer s.compressing[Gzip].Unlock()
	return e.withEncoding(Gzip)
}

// makeRoom sets the maximum of each shelf, before sh grows by size. A shelf may use all that is free, and the largest ones give way.
func (s *Store) makeRoom(sh *Shelf, entries *otter.Cache[string, *Entry], size uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	growing := s.findShare(sh)
	growing.entries = entries
	wanted := make(map[*share]uint64, len(s.shelves))
	for _, own := range s.shelves {
		wanted[own] = own.measure()
	}
	wanted[growing] += size
	level := findLevel(slices.Sorted(maps.Values(wanted)), s.limit)
	for own, bytes := range wanted {
		if own == growing || bytes > level {
			own.entries.SetMaximum(level)
		}
	}
}

// findLevel returns the size to which the largest of the sorted sizes must be cut, or may grow, so that all fit into the limit.
func findLevel(sizes []uint64, limit uint64) uint64 {
	for i, size := range sizes {
		left := uint64(len(sizes) - i)
		if size*left >= limit || left == 1 {
			return limit / left
		}
		limit -= size
	}
	return limit
}
