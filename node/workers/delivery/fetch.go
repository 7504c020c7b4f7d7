package delivery

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"meshnode/mesh"
	"meshnode/node/portable/api"
	"meshnode/node/portable/bundle"
)

const (
	maxParallelPeers = 6
	chunksPerRequest = 16
	// Backoff for a peer that returned nothing. It may be busy, or still fetching the same chunks.
	minPeerBackoff = 50 * time.Millisecond
	maxPeerBackoff = 800 * time.Millisecond
	// stallTimeout ends a fetch when no chunk has arrived for this long.
	stallTimeout    = 15 * time.Second
	responseTimeout = 30 * time.Second
)

// fetchBundle downloads the missing chunks of a bundle (a release's packed files): root, then index, then contents.
func (dl *download) fetchBundle(ctx context.Context, name bundle.Name) (bundle.Root, error) {
	root, index, err := ChunkReader{dl.delivery}.Open(ctx, name)
	if err != nil {
		return root, err
	}
	sizes, total := make(map[bundle.Name]int64), int64(0)
	for _, chunk := range index.Data {
		if sizes[chunk.Name] == 0 {
			sizes[chunk.Name] = int64(chunk.Size)
			total += int64(chunk.Size)
		}
	}
	names := dl.delivery.chunks.Missing(index.Names())
	remaining := int64(0)
	for _, n := range names {
		remaining += sizes[n]
	}
	dl.updateState(func(s *api.Delivery) { s.Done, s.Total = total-remaining, total })
	if len(names) == 0 {
		return root, nil
	}
	spaceNeeded := remaining
	if !dl.packedOnly {
		spaceNeeded += root.Bytes
	}
	if err := dl.delivery.collector.makeRoom(dl.dir, spaceNeeded); err != nil {
		return root, err
	}
	return root, dl.delivery.fetchChunks(ctx, names, func(n bundle.Name) { dl.updateState(func(s *api.Delivery) { s.Done += sizes[n] }) })
}

// fetchQueue holds the outstanding chunks of one fetch, shared by its per-peer goroutines.
type fetchQueue struct {
	chunks *bundle.ChunkStore
	absent map[bundle.Name]bool // not on disk at the start; others are refetched, as they may be corrupt

	mu          sync.Mutex
	idlePeers   []mesh.Member
	pending     []bundle.Name
	inFlight    int // number of chunks being requested
	lastArrival time.Time
	lastErr     error
}

// newFetchQueue shuffles the chunks, so that servers fetching the same bundle can supply each other.
func newFetchQueue(chunks *bundle.ChunkStore, names []bundle.Name) *fetchQueue {
	q := &fetchQueue{chunks: chunks, absent: make(map[bundle.Name]bool), pending: slices.Clone(names), lastArrival: time.Now()}
	rand.Shuffle(len(q.pending), func(i, k int) { q.pending[i], q.pending[k] = q.pending[k], q.pending[i] })
	for _, n := range chunks.Missing(names) {
		q.absent[n] = true
	}
	return q
}

// takeBatch dequeues chunks that are not in peerLacks. done is true when nothing is pending or in flight.
func (q *fetchQueue) takeBatch(peerLacks map[bundle.Name]bool) (batch []bundle.Name, done bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	kept := q.pending[:0]
	for i, n := range q.pending {
		if len(batch) == chunksPerRequest {
			kept = append(kept, q.pending[i:]...)
			break
		}
		if peerLacks[n] {
			kept = append(kept, n)
		} else {
			batch = append(batch, n)
		}
	}
	q.pending = kept
	q.inFlight += len(batch)
	return batch, len(q.pending)+q.inFlight == 0
}

// skipArrived filters out the chunks that another fetch has stored meanwhile, and reports them to onChunk. A new server fetches the current
// and the rollback release concurrently, and they share most chunks.
func (q *fetchQueue) skipArrived(names []bundle.Name, onChunk func(bundle.Name)) (needed []bundle.Name) {
	missing := q.chunks.Missing(names)
	for _, n := range names {
		if !q.absent[n] || slices.Contains(missing, n) {
			needed = append(needed, n)
		} else if onChunk != nil {
			onChunk(n)
		}
	}
	return needed
}

func (q *fetchQueue) finishBatch(batch, missing []bundle.Name, err error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.inFlight -= len(batch)
	q.pending = append(q.pending, missing...)
	if len(missing) < len(batch) {
		q.lastArrival = time.Now()
	}
	if err != nil {
		q.lastErr = err
	}
}

func (q *fetchQueue) isStalled() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return time.Since(q.lastArrival) > stallTimeout
}

// rotatePeer swaps m, which returned nothing, for an idle peer. Not every server stores every bundle.
func (q *fetchQueue) rotatePeer(m mesh.Member) mesh.Member {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.idlePeers = append(q.idlePeers, m)
	m, q.idlePeers = q.idlePeers[0], q.idlePeers[1:]
	return m
}

// fetchChunks downloads chunks from several peers in parallel. onChunk, if not nil, is called for each arrival.
func (d *Delivery) fetchChunks(ctx context.Context, names []bundle.Name, onChunk func(bundle.Name)) error {
	q := newFetchQueue(d.chunks, names)
	peers := d.opts.Cluster.LivePeers()
	rand.Shuffle(len(peers), func(i, k int) { peers[i], peers[k] = peers[k], peers[i] })
	active := min(len(peers), maxParallelPeers)
	q.idlePeers = slices.Clone(peers[active:])
	var wg sync.WaitGroup
	for _, m := range peers[:active] {
		wg.Go(func() { d.fetchLoop(ctx, m, q, onChunk) })
	}
	wg.Wait()
	switch {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case len(q.pending) == 0:
		return nil
	case q.lastErr != nil:
		return fmt.Errorf("%d of the pieces are on no server that was asked: %w", len(q.pending), q.lastErr)
	}
	return fmt.Errorf("%d of the pieces are on no other server that can be reached; "+
		"if the server that it was deployed from is gone for good, deploy again", len(q.pending))
}

func (d *Delivery) fetchLoop(ctx context.Context, m mesh.Member, q *fetchQueue, onChunk func(bundle.Name)) {
	peerLacks := make(map[bundle.Name]bool)
	wait := minPeerBackoff
	for ctx.Err() == nil && !q.isStalled() {
		batch, done := q.takeBatch(peerLacks)
		if done {
			return
		}
		if len(batch) > 0 {
			missing, err := d.requestChunks(ctx, d.opts.Cluster.Client(m), q.skipArrived(batch, onChunk), onChunk)
			q.finishBatch(batch, missing, err)
			for _, n := range missing {
				peerLacks[n] = true
			}
			if err == nil && len(missing) < len(batch) {
				wait = minPeerBackoff
				continue
			}
			if next := q.rotatePeer(m); next.Name != m.Name {
				m, wait = next, minPeerBackoff
				clear(peerLacks)
			}
		} else {
			clear(peerLacks)
		}
		select {
		case <-time.After(wait):
		case <-ctx.Done():
		}
		wait = min(2*wait, maxPeerBackoff)
	}
}

// requestChunks sends one request, stores the chunks received, and returns the names of the rest.
func (d *Delivery) requestChunks(ctx context.Context, client *api.Client, names []bundle.Name,
	onChunk func(bundle.Name)) (missing []bundle.Name, err error) {
	if len(names) == 0 {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, responseTimeout)
	defer cancel()
	resp, err := api.Ask(ctx, client, api.OpChunks, api.ChunkNames{Names: formatNames(names)})
	if err != nil {
		return names, err
	}
	chunks, err := bundle.ParseFrames(resp)
	received := make(map[bundle.Name]bool, len(chunks))
	for _, c := range chunks {
		if err = d.chunks.Put(c); err != nil {
			break
		}
		if received[c.Name] = true; onChunk != nil {
			onChunk(c.Name)
		}
	}
	for _, n := range names {
		if !received[n] {
			missing = append(missing, n)
		}
	}
	return missing, err
}

func formatNames(names []bundle.Name) []string {
	out := make([]string, len(names))
	for i, n := range names {
		out[i] = n.String()
	}
	return out
}
