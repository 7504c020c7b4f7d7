package cache

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"meshnode/balancer/web/http1"
)

func loadBytes(size int, lifetime time.Duration) Loader {
	return func(string) (Response, error) {
		return Response{Headers: []http1.Header{}, Body: make([]byte, size), Version: "1", Lifetime: lifetime}, nil
	}
}

// fill loads count entries of 10 kB, and returns how many of them the shelf has then.
func fill(sh *Shelf, count int) (kept int) {
	for i := range count {
		<-sh.Load(fmt.Sprint(i), loadBytes(10_000, time.Hour))
	}
	synctest.Wait()
	return countEntries(sh, count)
}

func countEntries(sh *Shelf, count int) (kept int) {
	for i := range count {
		if sh.peek(fmt.Sprint(i)) != nil {
			kept++
		}
	}
	return kept
}

func TestShelvesShareTheLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit, fitting = 6 << 20, 200
		store := NewStore(limit)
		large, small, other := store.NewShelf(), store.NewShelf(), store.NewShelf()
		if kept := fill(large, 10*fitting); kept < fitting*9/10 {
			t.Errorf("a shelf that is alone keeps %d entries", kept)
		}
		fill(small, 20)
		keptOfOther := fill(other, 10*fitting)
		keptOfSmall, keptOfLarge := countEntries(small, 20), countEntries(large, 10*fitting)
		if keptOfSmall != 20 || min(keptOfLarge, keptOfOther) < fitting*4/10 || keptOfSmall+keptOfLarge+keptOfOther > fitting+5 {
			t.Errorf("the shelves keep %d, %d and %d entries", keptOfSmall, keptOfLarge, keptOfOther)
		}
		if size := store.Stats().Bytes; size > limit {
			t.Errorf("the store has %d bytes", size)
		}
		for _, sh := range []*Shelf{large, small, other} {
			sh.Close()
		}
		if size := store.Stats().Bytes; size != 0 || large.Load("0", nil) != nil {
			t.Errorf("closed shelves have %d bytes, or still load", size)
		}
	})
}

func TestEntryEndsUnlessItsSourceConfirmsIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sh, key := NewStore(Limit).NewShelf(), []byte("/a")
		expect := func(after time.Duration, wantFound, wantDue bool) {
			t.Helper()
			time.Sleep(after)
			if e, isDue := sh.Get(key); (e != nil) != wantFound || isDue != wantDue {
				t.Errorf("found: %v, due: %v", e != nil, isDue)
			}
		}
		<-sh.Load("/a", loadBytes(1, 10*time.Second))
		expect(4*time.Second, true, false)
		expect(2*time.Second, true, true)
		expect(0, true, false)
		<-sh.Load("/a", func(version string) (Response, error) {
			return Response{IsUnchanged: version == "1", Lifetime: 10 * time.Second}, nil
		})
		expect(9*time.Second, true, true)
		<-sh.Load("/a", func(string) (Response, error) { return Response{}, errors.New("the disk has failed") })
		expect(time.Second, false, false)
	})
}

func TestHungSourceHoldsUpNoOtherShelf(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store, release := NewStore(Limit), make(chan struct{})
		defer close(release)
		hung, started := store.NewShelf(), 0
		for i := range 2 * maxLoads {
			if hung.Load(fmt.Sprint(i), func(string) (Response, error) { <-release; return Response{}, nil }) != nil {
				started++
			}
		}
		if kept := fill(store.NewShelf(), 5); started != maxLoads || kept != 5 || store.Stats().Refused != maxLoads {
			t.Errorf("%d loads hang, another shelf has %d entries; %+v", started, kept, store.Stats())
		}
	})
}

func TestLoadsOfASiteThatDoesNotFitAreRationed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sh := NewStore(Limit).NewShelf()
		countLoads := func(prefix string) (loads int) {
			for i := range 100 {
				if done := sh.Load(fmt.Sprint(prefix, i), loadBytes(1<<20, time.Hour)); done != nil {
					<-done
					loads++
				}
			}
			return loads
		}
		first := countLoads("a")
		time.Sleep(10 * time.Second)
		if later := countLoads("b"); first != loadBurst>>20 || later != 3 {
			t.Errorf("%d loads of 1 MiB at first, and %d after 10 s", first, later)
		}
	})
}
