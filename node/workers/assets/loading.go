package assets

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"meshnode/mesh"
	"meshnode/node/api"
	"meshnode/node/cluster"
)

const (
	// firstRetry and lastRetry bound the pause after a failure, which doubles.
	firstRetry = 250 * time.Millisecond
	lastRetry  = 5 * time.Minute
	// maxAsks is how often the peers are asked for their ledgers until one answers. Requests wait for the first awaitedAsks of them.
	maxAsks     = 10
	awaitedAsks = 4
	// askedPeers is how many are asked at once.
	askedPeers = 5
)

// startWork has a goroutine do what a site needs of the disk and the network. The lock is held.
func (k *Keeper) startWork(ctx context.Context, s *site) {
	if s.wake != nil {
		signal(s.wake)
		return
	}
	wake := make(chan struct{}, 1)
	s.wake = wake
	k.work.Go(func() {
		for pause := firstRetry; ; {
			err := errors.Join(k.save(s), k.askPeers(ctx, s), k.loadReleases(ctx, s, wake), k.save(s))
			if ctx.Err() != nil || err == nil && k.endWork(s) {
				return
			}
			if err == nil {
				continue
			}
			if pause > time.Second { // a server that has just started knows no peers yet
				k.o.Logger.Warn("open pages may not find the assets of other releases here, trying again", "app", s.name, "err", err)
			}
			select {
			case <-wake:
			case <-time.After(pause):
				pause = min(2*pause, lastRetry)
			case <-ctx.Done():
			}
		}
	})
}

// endWork reports whether nothing has changed since the work began.
func (k *Keeper) endWork(s *site) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	select {
	case <-s.wake:
		return false
	default:
	}
	if s.wake = nil; len(s.ledger.Releases) == 0 {
		delete(k.sites, s.name)
	}
	return true
}

// update changes a site under the lock, and publishes it.
func (k *Keeper) update(s *site, change func()) {
	k.mu.Lock()
	defer k.mu.Unlock()
	change()
	k.publish(s)
}

// loadReleases loads all manifests, newest first, and then fetches the chunks of former releases. The chunks of serving ones come with
// their folders. It returns early when the site has changed, so that a release that cannot be had does not delay a new one.
func (k *Keeper) loadReleases(ctx context.Context, s *site, wake chan struct{}) (err error) {
	k.mu.Lock()
	releases := slices.Clone(s.ledger.Releases)
	if !s.needsManifests() {
		releases = nil
	}
	k.mu.Unlock()
	for _, step := range []func(context.Context, *site, api.AssetRelease) error{k.loadRelease, k.fetchRelease} {
		for _, r := range releases {
			if len(wake) > 0 {
				return err
			}
			if failure := step(ctx, s, r); failure != nil {
				err = fmt.Errorf("release %d: %w", r.Release, failure)
			}
		}
	}
	return err
}

// readLoad returns the load of a release with a copy of it, or nil if the release is no longer kept.
func (k *Keeper) readLoad(s *site, r api.AssetRelease) (*load, load) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if l := s.loads[keyOf(r)]; l != nil {
		return l, *l
	}
	return nil, load{}
}

func (k *Keeper) loadRelease(ctx context.Context, s *site, r api.AssetRelease) error {
	l, now := k.readLoad(s, r)
	if l == nil || now.manifest != nil {
		return nil
	}
	k.loading <- struct{}{} // those that hold a place end with ctx
	m, err := loadManifest(ctx, k.o.Chunks, r)
	<-k.loading
	k.update(s, func() { l.manifest, l.failed = m, err != nil })
	return err
}

func (k *Keeper) fetchRelease(ctx context.Context, s *site, r api.AssetRelease) error {
	l, now := k.readLoad(s, r)
	if isServing(r) || now.manifest == nil || now.fetched {
		return nil
	}
	err := fetchMissing(ctx, k.o.Chunks, piecesOf(now.manifest.pieces, now.manifest.files))
	k.mu.Lock()
	defer k.mu.Unlock()
	l.fetched = err == nil
	return err
}

// askPeers merges the ledgers of other servers, if this one has missed something.
func (k *Keeper) askPeers(ctx context.Context, s *site) error {
	k.mu.Lock()
	asks := s.asks
	k.mu.Unlock()
	if asks == 0 {
		return nil
	}
	peers := slices.SortedFunc(slices.Values(k.o.Cluster.Others()), cluster.CompareKeepers)
	answers, answered := k.collectLedgers(ctx, peers[:min(len(peers), askedPeers)], s.name)
	answered = answered || len(k.o.Cluster.Store.Servers()) == 1
	k.update(s, func() {
		for _, a := range answers {
			if len(s.ledger.Releases) > 0 {
				s.ledger = mergeLedger(s.ledger, a.Value.Apps[s.name], a.At, a.Value.Now)
			}
		}
		if s.asks = max(s.asks-1, 0); answered {
			s.asks = 0
		}
	})
	if !answered {
		return errors.New("no other server has said which releases it keeps")
	}
	return nil
}

type peerLedgers = cluster.Answer[api.AssetLedgers]

// collectLedgers returns the answers of peers. One of an older version counts as having answered.
func (k *Keeper) collectLedgers(ctx context.Context, peers []mesh.Member, app string) (all []peerLedgers, answered bool) {
	ctx, cancel := context.WithTimeout(ctx, cluster.PeerTimeout)
	defer cancel()
	here := func(context.Context) (api.AssetLedgers, error) { return api.AssetLedgers{}, errors.ErrUnsupported }
	there := func(ctx context.Context, c *api.Client) (api.AssetLedgers, error) {
		return api.Ask(ctx, c, api.OpAssetLedgers, []string{app})
	}
	for _, a := range cluster.Ask(ctx, k.o.Cluster, peers, here, there) {
		if answered = answered || a.Err == nil || api.IsUnknownRoute(a.Err); a.Err == nil {
			all = append(all, a)
		}
	}
	return all, answered
}

// PeerRoutes are the operations that this package answers for other servers.
func (k *Keeper) PeerRoutes() []api.Route {
	return []api.Route{api.OpAssetLedgers.By(func(_ context.Context, _ api.Request, apps []string) (api.AssetLedgers, error) {
		k.mu.Lock()
		defer k.mu.Unlock()
		answer := api.AssetLedgers{Now: time.Now(), Apps: make(map[string]api.AssetLedger)}
		for _, app := range apps {
			if s := k.sites[app]; s != nil {
				answer.Apps[app] = s.ledger
			}
		}
		return answer, nil
	})}
}
