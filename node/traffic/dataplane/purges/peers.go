package purges

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"meshnode/mesh"
	"meshnode/node/portable/api"
)

const (
	// maxBatch keeps a message below the API's limit.
	maxBatch = 2500
	// pausePerPeer spaces the rounds in which a server passes on what it has heard, because all servers do that.
	pausePerPeer = 50 * time.Millisecond
	minPause     = 200 * time.Millisecond
)

// peer is what this server knows of another one's process.
type peer struct {
	id        string
	startedAt time.Time
	has       int64 // this server's version up to which it has confirmed all purges
	isFailing bool
}

// findPeer starts anew with each process, which may have lost its files. It needs l.mu.
func (l *Ledger) findPeer(m mesh.Member) *peer {
	p := l.peers[m.Name]
	if p == nil || p.id != m.ID || !p.startedAt.Equal(m.StartedAt) {
		p = &peer{id: m.ID, startedAt: m.StartedAt}
		l.peers[m.Name] = p
	}
	return p
}

// Wake has Run look for servers that lack a purge. Call it when the members have changed. It does not block.
func (l *Ledger) Wake() {
	select {
	case l.wake <- struct{}{}:
	default:
	}
}

// Run sends each server what it lacks, wherever it was made: the purge's own server may be gone.
func (l *Ledger) Run(ctx context.Context) {
	var work sync.WaitGroup
	defer work.Wait()
	work.Go(func() { l.stall.run(ctx, l.fetchAll) })
	work.Go(func() { l.runQueue(ctx) })
	for {
		isDirty := l.tendTables()
		members, _ := l.opts.Peers()
		behind := l.listBehind(members)
		if len(behind) == 0 && !isDirty {
			select {
			case <-l.wake:
				continue
			case <-ctx.Done():
				return
			}
		}
		l.exchangeAll(ctx, behind)
		select {
		case <-time.After(max(minPause, time.Duration(len(members))*pausePerPeer)):
		case <-ctx.Done():
			return
		}
	}
}

func (l *Ledger) listBehind(members []mesh.Member) []mesh.Member {
	l.mu.Lock()
	defer l.mu.Unlock()
	maps.DeleteFunc(l.peers, func(name string, _ *peer) bool {
		return !slices.ContainsFunc(members, func(m mesh.Member) bool { return m.Name == name })
	})
	return slices.DeleteFunc(slices.Clone(members), func(m mesh.Member) bool { return l.findPeer(m).has >= l.version })
}

func (l *Ledger) exchangeAll(ctx context.Context, members []mesh.Member) {
	var work sync.WaitGroup
	for _, m := range members {
		work.Go(func() { _ = l.exchange(ctx, m) }) // the peer stays behind, and Run tries again
	}
	work.Wait()
}

// fetchAll asks all servers for what this one has missed. It is false while they are not known.
func (l *Ledger) fetchAll(ctx context.Context) bool {
	members, areKnown := l.opts.Peers()
	l.exchangeAll(ctx, members)
	return areKnown
}

// spread sends a new purge to all servers. It does not wait for one that has just failed, or each edit would until gossip notices.
func (l *Ledger) spread(ctx context.Context) (behind []string) {
	members, _ := l.opts.Peers()
	results := make([]chan error, len(members))
	l.mu.Lock()
	for i, m := range members {
		result := make(chan error, 1)
		if !l.findPeer(m).isFailing {
			results[i] = result
		}
		go func() { result <- l.exchange(context.WithoutCancel(ctx), m) }() // it ends within the timeout
	}
	l.mu.Unlock()
	for i, m := range members {
		if results[i] == nil || <-results[i] != nil {
			behind = append(behind, m.Name)
		}
	}
	slices.Sort(behind)
	return behind
}

// exchange sends a peer all that it lacks, and takes what it has for this server.
func (l *Ledger) exchange(ctx context.Context, m mesh.Member) error {
	ctx, cancel := context.WithTimeout(ctx, l.opts.Timeout())
	defer cancel()
	l.mu.Lock()
	p, wanted := l.findPeer(m), l.version
	l.mu.Unlock()
	for {
		has, err := l.sendBatch(ctx, m, p)
		if err != nil || has >= wanted {
			return err
		}
	}
}

func (l *Ledger) sendBatch(ctx context.Context, m mesh.Member, p *peer) (has int64, err error) {
	l.mu.Lock()
	batch, upTo := l.listSince(p.has)
	l.mu.Unlock()
	theirs, err := l.opts.Ask(ctx, m, batch)
	l.mu.Lock()
	defer l.mu.Unlock()
	p.isFailing = err != nil
	if err != nil {
		return 0, err
	}
	p.has = max(p.has, upTo)
	return p.has, l.mergeAll(theirs)
}

// mergeAll needs l.mu.
func (l *Ledger) mergeAll(purges api.Purges) (err error) {
	for app, list := range purges.Apps {
		err = errors.Join(err, l.mergeInto(l.Table(app), list))
	}
	return err
}

// Receive takes a peer's purges, and returns those that it has not confirmed yet.
func (l *Ledger) Receive(theirs api.Purges) (api.Purges, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	var has int64
	if p := l.peers[theirs.Node]; p != nil {
		has = p.has
	}
	ours, _ := l.listSince(has)
	return ours, l.mergeAll(theirs)
}
