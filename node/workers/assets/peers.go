package assets

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"meshnode/mesh"
	"meshnode/node/api"
	"meshnode/node/cluster"
)

const (
	// maxAsks is how often the peers are asked for their ledgers until one knows. Requests wait for the first awaitedAsks of them.
	maxAsks     = 10
	awaitedAsks = 4
	// askedPeers is how many are asked at once.
	askedPeers = 5
)

// startAsking has a goroutine complete a site's ledger from those of other servers. again begins anew if one does already, because its
// pause may be long by now. The lock is held.
func (k *Keeper) startAsking(ctx context.Context, s *site, again bool) {
	if !s.ledger.Incomplete || !k.current || s.asks > 0 && !again || ctx.Err() != nil {
		return
	}
	if s.stopAsking != nil {
		s.stopAsking()
	}
	attempts, stop := context.WithCancel(ctx)
	s.asks, s.stopAsking = maxAsks, stop
	k.work.Go(func() {
		defer stop()
		k.retry(attempts, s, lastRetry, func() error { return k.askPeers(ctx, s) })
	})
}

// askPeers is done when a peer has a complete ledger, or when all servers have said what they know.
func (k *Keeper) askPeers(ctx context.Context, s *site) (err error) {
	others := k.o.Cluster.Others()
	answers := k.collectLedgers(ctx, choosePeers(others), s.name)
	heard := 0
	k.update(ctx, s, func() {
		complete := false
		for _, a := range answers {
			if a.Err == nil || api.IsUnknownRoute(a.Err) { // an older version has no ledger
				heard++
			}
			if peer, ok := a.Value.Apps[s.name]; ok && len(s.ledger.Releases) > 0 {
				s.ledger = mergeLedger(s.ledger, peer, a.At, a.Value.Now)
				complete = complete || !peer.Incomplete && peer.Created == s.ledger.Created && peer.Seen >= s.ledger.Seen
			}
		}
		heardAll := heard == len(others) && (heard > 0 || len(k.o.Cluster.Store.Servers()) == 1)
		if s.asks--; ctx.Err() == nil && (complete || heardAll || s.asks <= 0) {
			s.asks, s.ledger.Incomplete = 0, false
		} else {
			err = errors.New("no other server has said which releases it keeps")
		}
	})
	return err
}

// choosePeers prefers permanent servers, which have seen more. Each attempt draws anew.
func choosePeers(others []mesh.Member) []mesh.Member {
	rand.Shuffle(len(others), func(i, j int) { others[i], others[j] = others[j], others[i] })
	permanent := slices.DeleteFunc(slices.Clone(others), mesh.Member.IsTemporary)
	all := append(permanent, slices.DeleteFunc(slices.Clone(others), func(m mesh.Member) bool { return !m.IsTemporary() })...)
	return all[:min(len(all), askedPeers)]
}

func (k *Keeper) collectLedgers(ctx context.Context, peers []mesh.Member, app string) []cluster.Answer[api.AssetLedgers] {
	ctx, cancel := context.WithTimeout(ctx, cluster.PeerTimeout)
	defer cancel()
	here := func(context.Context) (api.AssetLedgers, error) { return api.AssetLedgers{}, errors.ErrUnsupported }
	return cluster.Ask(ctx, k.o.Cluster, peers, here, func(ctx context.Context, c *api.Client) (api.AssetLedgers, error) {
		return api.Ask(ctx, c, api.OpAssetLedgers, []string{app})
	})
}

// PeerRoutes are the operations that this package answers for other servers.
func (k *Keeper) PeerRoutes() []api.Route {
	return []api.Route{api.OpAssetLedgers.By(func(_ context.Context, _ api.Request, apps []string) (api.AssetLedgers, error) {
		k.mu.Lock()
		defer k.mu.Unlock()
		if !k.current { // its ledgers may be weeks old
			return api.AssetLedgers{}, api.Errorf(api.CodeFailed, "try again", "this server is catching up with the configuration")
		}
		answer := api.AssetLedgers{Now: time.Now(), Apps: make(map[string]api.AssetLedger)}
		for _, app := range apps {
			if s := k.sites[app]; s != nil {
				answer.Apps[app] = s.ledger
			}
		}
		return answer, nil
	})}
}
