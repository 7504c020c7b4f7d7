package assets

import (
	"context"
	"time"

	"meshnode/node/api"
)

const (
	// The pause after a failure doubles from firstRetry to lastRetry, or to lastServingRetry for a release that serves.
	firstRetry       = 250 * time.Millisecond
	lastRetry        = time.Minute
	lastServingRetry = 2 * time.Second
	// maxLoading is how many manifests of serving releases are loaded at a time, and how many of former ones: the index of a bundle may
	// have 300,000 files. maxLoadTime frees the place of one whose chunks do not arrive; what has come stays for the next attempt.
	maxLoading  = 4
	maxLoadTime = 5 * time.Second
)

// startLoads gives each release that needs it a goroutine of its own, so that one that cannot be had delays no other. The lock is held.
func (k *Keeper) startLoads(ctx context.Context, s *site) {
	for _, r := range s.ledger.Releases {
		l := s.loads[keyOf(r)]
		// The chunks of a serving release come with its folder.
		if l == nil || l.cancel != nil || !s.needsManifests() || ctx.Err() != nil ||
			l.manifest != nil && (!l.manifest.trimmed || l.fetched) {
			continue
		}
		attempts, cancel := context.WithCancel(ctx)
		m, longest := l.manifest, lastRetry
		if isServing(r) {
			longest = lastServingRetry
		}
		l.cancel = cancel
		k.work.Go(func() {
			defer cancel()
			k.retry(attempts, s, longest, func() error {
				var err error
				if m == nil {
					var loaded *manifest
					loaded, err = k.loadInTurn(attempts, r)
					k.update(ctx, s, func() { l.manifest, l.failed = loaded, err != nil })
				} else {
					err = fetchMissing(attempts, k.o.Chunks, piecesOf(m.pieces, m.files))
				}
				return err
			})
			k.update(ctx, s, func() { l.cancel, l.fetched = nil, m != nil })
		})
	}
}

func (k *Keeper) loadInTurn(ctx context.Context, r api.AssetRelease) (*manifest, error) {
	ctx, cancel := context.WithTimeout(ctx, maxLoadTime)
	defer cancel()
	places := k.loadingFormer
	if isServing(r) {
		places = k.loadingServing
	}
	select {
	case places <- struct{}{}:
		defer func() { <-places }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	return loadManifest(ctx, k.o.Chunks, r)
}

// retry returns when an attempt has succeeded, or ctx has ended.
func (k *Keeper) retry(ctx context.Context, s *site, longest time.Duration, attempt func() error) {
	for pause, failures := firstRetry, 1; ; pause, failures = min(2*pause, longest), failures+1 {
		err := attempt()
		if err == nil || ctx.Err() != nil {
			return
		}
		if failures == awaitedAsks { // a server that has just started knows no peers yet
			k.o.Logger.Warn("open pages may not find the assets of other releases here, trying again", "app", s.name, "err", err)
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return
		}
	}
}

// update changes a site under the lock, and publishes it.
func (k *Keeper) update(ctx context.Context, s *site, change func()) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if change(); k.sites[s.name] == s { // else its app is gone, and another may have its name
		k.publish(ctx, s)
	}
}
