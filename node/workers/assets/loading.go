package assets

import (
	"context"
	"time"

	"meshnode/node/portable/api"
)

const (
	// The retry delay doubles after each failure. Serving releases have a lower cap.
	minRetryDelay        = 250 * time.Millisecond
	maxRetryDelay        = time.Minute
	maxServingRetryDelay = 2 * time.Second
	// maxLoading limits concurrent manifest loads, separately for serving and previous releases: a bundle index may list 300,000 files.
	// loadTimeout keeps a stalled load from blocking others; chunks already fetched remain for the next attempt.
	maxLoading  = 4
	loadTimeout = 5 * time.Second
)

// startLoads loads missing manifests (asset lists) and prefetches the assets of previous releases. Each release gets its own goroutine, so
// an unavailable release delays no other. The caller holds mu.
func (mgr *Manager) startLoads(ctx context.Context, s *site) {
	for _, r := range s.ledger.Releases {
		l := s.loads[releaseKey(r)]
		// Prefetch only trimmed manifests, which belong to previous releases. A serving release's chunks arrive with its folder.
		if l == nil ||
			l.cancel != nil ||
			!s.needsManifests() ||
			ctx.Err() != nil ||
			(l.manifest != nil && (!l.manifest.trimmed || l.fetched)) {
			continue
		}
		loadCtx, cancel := context.WithCancel(ctx)
		m, maxDelay, begun := l.manifest, maxRetryDelay, time.Now()
		if isServing(r) {
			maxDelay = maxServingRetryDelay
		}
		l.cancel = cancel
		mgr.work.Go(func() {
			defer cancel()
			mgr.retryWithBackoff(loadCtx, s, maxDelay, func() error {
				var err error
				if m == nil {
					var loaded *manifest
					loaded, err = mgr.loadThrottled(loadCtx, r)
					hasFailed := err != nil && time.Since(begun) >= maxWait // a node that has just started knows no peers yet
					mgr.updateSite(ctx, s, func() { l.manifest, l.failed = loaded, hasFailed })
				} else {
					err = fetchMissing(loadCtx, mgr.opts.Chunks, chunksOf(m.refs, m.files))
				}
				return err
			})
			mgr.updateSite(ctx, s, func() { l.cancel, l.fetched = nil, m != nil })
		})
	}
}

func (mgr *Manager) loadThrottled(ctx context.Context, r api.AssetRelease) (*manifest, error) {
	ctx, cancel := context.WithTimeout(ctx, loadTimeout)
	defer cancel()
	sem := mgr.previousLoadSem
	if isServing(r) {
		sem = mgr.servingLoadSem
	}
	select {
	case sem <- struct{}{}:
		defer func() { <-sem }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	return loadManifest(ctx, mgr.opts.Chunks, r)
}

func (mgr *Manager) retryWithBackoff(ctx context.Context, s *site, maxDelay time.Duration, attempt func() error) {
	for delay, failures := minRetryDelay, 1; ; delay, failures = min(2*delay, maxDelay), failures+1 {
		err := attempt()
		if err == nil || ctx.Err() != nil {
			return
		}
		if failures == blockingAttempts { // warn once, and late: a node that has just started knows no peers yet
			mgr.opts.Logger.Warn("open pages may not find the assets of other releases here, trying again", "app", s.name, "err", err)
		}
		select {
		case <-time.After(delay):
		case <-ctx.Done():
			return
		}
	}
}

func (mgr *Manager) updateSite(ctx context.Context, s *site, change func()) {
	mgr.mu.Lock()
	defer mgr.mu.Unlock()
	if change(); mgr.sites[s.name] == s { // otherwise the app was deleted, and its name may have been reused
		mgr.publishSite(ctx, s)
	}
}
