package assets

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"meshnode/mesh"
	"meshnode/node/cluster"
	"meshnode/node/portable/api"
)

const (
	// maxSyncAttempts limits the attempts to get a complete ledger from peers. Client requests wait during the first blockingAttempts.
	maxSyncAttempts  = 10
	blockingAttempts = 4
	peersPerAttempt  = 5
	// maxPeerWait is how long a node that has just started may take to find its first peer.
	maxPeerWait = 10 * time.Second
)

// startSync completes a site's ledger (the releases whose assets are kept) from peers, in the background. restart replaces a running sync,
// whose backoff may have grown long. The caller holds mu.
func (mgr *Manager) startSync(ctx context.Context, s *site, restart bool) {
	if !s.ledger.Incomplete ||
		(s.syncsLeft > 0 && !restart) ||
		ctx.Err() != nil {
		return
	}
	if s.cancelSync != nil {
		s.cancelSync()
	}
	syncCtx, stop := context.WithCancel(ctx)
	s.syncsLeft, s.cancelSync = maxSyncAttempts, stop
	mgr.work.Go(func() {
		defer stop()
		mgr.awaitPeers(syncCtx)
		mgr.retryWithBackoff(syncCtx, s, maxRetryDelay, func() error { return mgr.syncLedger(ctx, s) })
	})
}

// awaitPeers keeps the attempts that requests wait for from being used up while there is nobody to ask.
func (mgr *Manager) awaitPeers(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, maxPeerWait)
	defer cancel()

	for len(mgr.opts.Cluster.LivePeers()) == 0 && len(mgr.opts.Cluster.Store.Servers()) > 1 {
		select {
		case <-time.After(minRetryDelay):
		case <-ctx.Done():
			return
		}
	}
}

// syncLedger makes one attempt. It returns nil if a peer has a complete ledger, all peers have responded, or no attempts are left.
func (mgr *Manager) syncLedger(ctx context.Context, s *site) (err error) {
	others := mgr.opts.Cluster.LivePeers()
	responses := mgr.collectLedgers(ctx, choosePeers(others), s.name)
	responded := 0
	mgr.updateSite(ctx, s, func() {
		complete := false
		for _, resp := range responses {
			if resp.Err == nil {
				responded++
			}
			if peer, ok := resp.Value.Apps[s.name]; ok && len(s.ledger.Releases) > 0 {
				s.ledger = mergeLedger(s.ledger, peer, resp.At, resp.Value.Now)
				// The peer's ledger must be for the same app (Created) and cover at least the same releases (Seen).
				complete = complete ||
					(!peer.Incomplete && peer.Created == s.ledger.Created && peer.Seen >= s.ledger.Seen)
			}
		}
		allResponded := responded == len(others) && (responded > 0 || len(mgr.opts.Cluster.Store.Servers()) == 1)
		if s.syncsLeft--; ctx.Err() == nil &&
			(complete || allResponded || s.syncsLeft <= 0) {
			s.syncsLeft, s.ledger.Incomplete = 0, !mgr.caughtUp // the current configuration starts another sync
		} else {
			err = errors.New("no other server has said which releases it keeps")
		}
	})
	return err
}

// choosePeers returns a random sample that prefers permanent servers, which have seen more releases.
func choosePeers(others []mesh.Member) []mesh.Member {
	rand.Shuffle(len(others), func(i, j int) { others[i], others[j] = others[j], others[i] })
	permanent := slices.DeleteFunc(slices.Clone(others), mesh.Member.IsTemporary)
	all := append(permanent, slices.DeleteFunc(slices.Clone(others), func(m mesh.Member) bool { return !m.IsTemporary() })...)
	return all[:min(len(all), peersPerAttempt)]
}

func (mgr *Manager) collectLedgers(ctx context.Context, peers []mesh.Member, app string) []cluster.Response[api.AssetLedgers] {
	ctx, cancel := context.WithTimeout(ctx, mgr.opts.Cluster.PeerTimeout())
	defer cancel()
	local := func(context.Context) (api.AssetLedgers, error) { return api.AssetLedgers{}, errors.ErrUnsupported }
	return cluster.FanOut(ctx, mgr.opts.Cluster, peers, local, func(ctx context.Context, c *api.Client) (api.AssetLedgers, error) {
		return api.Ask(ctx, c, api.OpAssetLedgers, []string{app})
	})
}

// PeerRoutes returns the API route through which peers read this server's ledgers.
func (mgr *Manager) PeerRoutes() []api.Route {
	return []api.Route{api.OpAssetLedgers.Handle(func(_ context.Context, _ api.Request, apps []string) (api.AssetLedgers, error) {
		mgr.mu.Lock()
		defer mgr.mu.Unlock()
		if !mgr.caughtUp { // its ledgers may be weeks old
			return api.AssetLedgers{}, api.Errorf(api.CodeFailed, "try again", "this server is catching up with the configuration")
		}
		resp := api.AssetLedgers{Now: time.Now(), Apps: make(map[string]api.AssetLedger)}
		for _, app := range apps {
			if s := mgr.sites[app]; s != nil {
				resp.Apps[app] = s.ledger
			}
		}
		return resp, nil
	})}
}
