package delivery

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"meshnode/mesh"
	"meshnode/node/api"
	"meshnode/node/bundle"
)

const (
	// maxSources is how many servers are asked at a time (count).
	maxSources = 6
	// batch is how many chunks one of them is asked for at once (count).
	batch = 16
	// askAgain is when a server that gave nothing is asked again: it may be fetching the same, or have others to serve. Each time it is twice as long, up to askLast.
	askAgain = 50 * time.Millisecond
	askLast  = 800 * time.Millisecond
	// stalled is after how long without a chunk an attempt ends.
	stalled = 15 * time.Second
	// answerLimit is how long one answer may take.
	answerLimit = 30 * time.Second
)

// fetch gets what is missing of a bundle: its root, then its index, then the contents.
func (p *parcel) fetch(ctx context.Context, name bundle.Name) (bundle.Root, error) {
	root, index, err := ChunkReader{p.d}.Open(ctx, name)
	if err != nil {
		return root, err
	}
	sizes, total := make(map[bundle.Name]int64), int64(0)
	for _, piece := range index.Data {
		if sizes[piece.Name] == 0 {
			sizes[piece.Name] = int64(piece.Size)
			total += int64(piece.Size)
		}
	}
	names := p.d.depot.Missing(index.Names())
	left := int64(0)
	for _, n := range names {
		left += sizes[n]
	}
	p.set(func(s *api.Delivery) { s.Done, s.Total = total-left, total })
	if len(names) == 0 {
		return root, nil
	}
	room := left
	if !p.packed {
		room += root.Bytes
	}
	if err := p.d.collector.makeRoom(p.dir, room); err != nil {
		return root, err
	}
	return root, p.d.get(ctx, names, func(n bundle.Name) { p.set(func(s *api.Delivery) { s.Done += sizes[n] }) })
}

// wanted are the chunks that are still to come. Those who ask other servers take of them.
type wanted struct {
	depot  *bundle.Depot
	absent map[bundle.Name]bool // absent had no file when the fetch began. The others are fetched in any case: theirs may be unreadable.

	mu      sync.Mutex
	reserve []mesh.Member // reserve are the servers that are not being asked.
	left    []bundle.Name
	asked   int       // asked is how many somebody is being asked for (count).
	last    time.Time // last is when the last one came.
	why     error     // why is what a server said that could not give any.
}

// newWanted shuffles the chunks, so that servers that fetch the same have something for each other.
func newWanted(depot *bundle.Depot, names []bundle.Name) *wanted {
	w := &wanted{depot: depot, absent: make(map[bundle.Name]bool), left: slices.Clone(names), last: time.Now()}
	rand.Shuffle(len(w.left), func(i, k int) { w.left[i], w.left[k] = w.left[k], w.left[i] })
	for _, n := range depot.Missing(names) {
		w.absent[n] = true
	}
	return w
}

// take returns chunks that were not asked for in vain; over is true when none is left at all.
func (w *wanted) take(lacked map[bundle.Name]bool) (some []bundle.Name, over bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	kept := w.left[:0]
	for i, n := range w.left {
		if len(some) == batch {
			kept = append(kept, w.left[i:]...)
			break
		}
		if lacked[n] {
			kept = append(kept, n)
		} else {
			some = append(some, n)
		}
	}
	w.left = kept
	w.asked += len(some)
	return some, len(w.left)+w.asked == 0
}

// skipArrived leaves out the chunks that another fetch has brought meanwhile, and reports them to got. A new server fetches
// the current release and the one that a rollback needs at the same time, and they share most chunks.
func (w *wanted) skipArrived(names []bundle.Name, got func(bundle.Name)) (needed []bundle.Name) {
	missing := w.depot.Missing(names)
	for _, n := range names {
		if !w.absent[n] || slices.Contains(missing, n) {
			needed = append(needed, n)
		} else if got != nil {
			got(n)
		}
	}
	return needed
}

// back returns the chunks of a take that did not come.
func (w *wanted) back(taken, lacking []bundle.Name, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.asked -= len(taken)
	w.left = append(w.left, lacking...)
	if len(lacking) < len(taken) {
		w.last = time.Now()
	}
	if err != nil {
		w.why = err
	}
}

func (w *wanted) stalled() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return time.Since(w.last) > stalled
}

// swap returns the server to ask in place of one that gave nothing. Temporary servers have only what they run.
func (w *wanted) swap(m mesh.Member) mesh.Member {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.reserve = append(w.reserve, m)
	m, w.reserve = w.reserve[0], w.reserve[1:]
	return m
}

// get brings chunks here, from several servers at once.
func (d *Delivery) get(ctx context.Context, names []bundle.Name, got func(bundle.Name)) error {
	w := newWanted(d.depot, names)
	sources := d.o.Cluster.Others()
	rand.Shuffle(len(sources), func(i, k int) { sources[i], sources[k] = sources[k], sources[i] })
	first := min(len(sources), maxSources)
	w.reserve = slices.Clone(sources[first:])
	var asking sync.WaitGroup
	for _, m := range sources[:first] {
		asking.Go(func() { d.ask(ctx, m, w, got) })
	}
	asking.Wait()
	switch {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case len(w.left) == 0:
		return nil
	case w.why != nil:
		return fmt.Errorf("%d of the pieces are on no server that was asked: %w", len(w.left), w.why)
	}
	return fmt.Errorf("%d of the pieces are on no other server that can be reached; if the server that it was deployed from is gone for good, deploy again", len(w.left))
}

// ask gets chunks from one server at a time, until there are none left or the attempt has stalled.
func (d *Delivery) ask(ctx context.Context, m mesh.Member, w *wanted, got func(bundle.Name)) {
	lacked := make(map[bundle.Name]bool)
	wait := askAgain
	for ctx.Err() == nil && !w.stalled() {
		some, over := w.take(lacked)
		if over {
			return
		}
		if len(some) > 0 {
			lacking, err := d.receive(ctx, d.o.Cluster.Client(m), w.skipArrived(some, got), got)
			w.back(some, lacking, err)
			for _, n := range lacking {
				lacked[n] = true
			}
			if err == nil && len(lacking) < len(some) {
				wait = askAgain
				continue
			}
			if next := w.swap(m); next.Name != m.Name {
				m, wait = next, askAgain
				clear(lacked)
			}
		} else {
			clear(lacked)
		}
		select {
		case <-time.After(wait):
		case <-ctx.Done():
		}
		wait = min(2*wait, askLast)
	}
}

// receive asks a server once, keeps what it gives, and returns what it did not.
func (d *Delivery) receive(ctx context.Context, client *api.Client, names []bundle.Name, got func(bundle.Name)) (lacking []bundle.Name, err error) {
	if len(names) == 0 {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, answerLimit)
	defer cancel()
	answer, err := api.Ask(ctx, client, api.OpChunks, api.ChunkNames{Names: texts(names)})
	if err != nil {
		return names, err
	}
	chunks, err := bundle.Frames(answer)
	here := make(map[bundle.Name]bool, len(chunks))
	for _, c := range chunks {
		if err = d.depot.Put(c); err != nil {
			break
		}
		if here[c.Name] = true; got != nil {
			got(c.Name)
		}
	}
	for _, n := range names {
		if !here[n] {
			lacking = append(lacking, n)
		}
	}
	return lacking, err
}

func texts(names []bundle.Name) []string {
	out := make([]string, len(names))
	for i, n := range names {
		out[i] = n.String()
	}
	return out
}
