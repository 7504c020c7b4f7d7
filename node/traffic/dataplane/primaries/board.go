package primaries

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"meshnode/node/cluster"
	"meshnode/node/portable/api"
)

// maxClaims bounds the claims stored per app. The weakest are dropped, since they would lose anyway.
const maxClaims = 64

// minRenewalGap distinguishes a real renewal from a burst of delayed claims that arrives when a network link recovers.
const minRenewalGap = 250 * time.Millisecond

// Board stores received claims ("this instance is the primary") and sends the claims of local instances. Call Close when done.
type Board struct {
	cluster *cluster.View
	sending sync.WaitGroup

	mu   sync.Mutex // guards apps
	apps map[string]*appRecord
}

type appRecord struct {
	appID    uint64
	claims   []receivedClaim
	newest   api.PrimaryClaim            // the last primary with the highest epoch (promotion count)
	replaced map[string]api.PrimaryClaim // primaries that lost to another instance, by server
	resets   int                         // calls to Reset
}

type receivedClaim struct {
	api.PrimaryClaim
	receivedAt   time.Time
	servingSince time.Time // start of its unbroken run of serving claims; zero if not serving
}

// NewBoard returns an empty board.
func NewBoard(view *cluster.View) *Board {
	return &Board{cluster: view, apps: make(map[string]*appRecord)}
}

// NewArbiter returns an Arbiter, which decides whether a local worker may serve as the primary.
func (b *Board) NewArbiter(app, worker string) *Arbiter {
	b.pruneDeletedApps()
	a := b.newArbiter(api.PrimaryClaim{App: app, AppID: b.cluster.State().Apps.Get(app).Created, Node: b.cluster.Node, Worker: worker})
	a.announce = b.broadcastClaim
	return a
}

func (b *Board) newArbiter(claim api.PrimaryClaim) *Arbiter {
	resets := func() int {
		b.mu.Lock()
		defer b.mu.Unlock()
		return b.ensureRecord(claim).resets
	}
	return &Arbiter{claim: claim, resetCount: resets, resetsSeen: resets()}
}

// ensureRecord returns the record of a claim's app, creating it if necessary. The caller holds b.mu.
func (b *Board) ensureRecord(claim api.PrimaryClaim) *appRecord {
	r := b.apps[claim.App]
	if r == nil || r.appID < claim.AppID { // a lower ID belongs to a deleted app of the same name
		r = &appRecord{appID: claim.AppID, replaced: make(map[string]api.PrimaryClaim)}
		b.apps[claim.App] = r
	}
	return r
}

// Reset forgets which instances of an app were replaced.
func (b *Board) Reset(app string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if r := b.apps[app]; r != nil {
		r.resets++
		r.newest = api.PrimaryClaim{}
		clear(r.replaced)
	}
}

// PeerRoutes returns the API routes on which the board receives claims from peers.
func (b *Board) PeerRoutes() []api.Route {
	return []api.Route{api.OpClaimPrimary.Handle(func(_ context.Context, _ api.Request,
		claim api.PrimaryClaim) ([]api.PrimaryClaim, error) {
		b.pruneDeletedApps()
		return b.recordClaim(claim, time.Now()), nil
	})}
}

// recordClaim stores a claim and returns the app's claims that were in force before it. Ranks below rankUnsure withdraw a claim, and ranks
// from rankServing up mean that the instance serves or was just promoted.
func (b *Board) recordClaim(claim api.PrimaryClaim, now time.Time) (prior []api.PrimaryClaim) {
	b.mu.Lock()
	defer b.mu.Unlock()
	r := b.ensureRecord(claim)
	claims := slices.DeleteFunc(r.claims, func(c receivedClaim) bool { return now.Sub(c.receivedAt) > claimTTL })
	for _, c := range claims {
		prior = append(prior, c.PrimaryClaim)
	}
	if lost, found := r.replaced[claim.Node]; found {
		prior = append(prior, lost)
	}
	since := findServingSince(claims, claim, now)
	contested := slices.ContainsFunc(claims, func(c receivedClaim) bool { return c.Node != claim.Node && c.Rank >= rankServing })
	if claim.Rank == rankServing && contested && now.Sub(since) < minRenewalGap { // may have been buffered during a partition
		claim.Rank = rankWaiting
	}
	claims = slices.DeleteFunc(claims, func(c receivedClaim) bool { return c.Node == claim.Node && c.Worker == claim.Worker })
	switch {
	case claim.Rank == rankCleared:
		delete(r.replaced, claim.Node)
	case claim.Rank == rankReplaced:
		r.replaced[claim.Node] = claim
	case claim.Rank >= rankUnsure:
		// Other servers have accepted a serving instance, so its entry in replaced is stale: this server missed a Reset.
		if claim.Rank >= rankServing {
			delete(r.replaced, claim.Node)
		}
		newestIsGone := !slices.ContainsFunc(claims, func(c receivedClaim) bool { return c.Node == r.newest.Node })
		if claim.Node == r.newest.Node ||
			claim.Epoch >= r.newest.Epoch ||
			(claim.Rank >= rankServing && newestIsGone) {
			r.newest = claim
			r.newest.Rank = rankGone
		}
		claims = append(claims, receivedClaim{claim, now, since})
	}
	if r.newest.Epoch > claim.Epoch { // keeps an older primary from serving while the newest restarts
		prior = append(prior, r.newest)
	}
	slices.SortFunc(claims, func(a, b receivedClaim) int { return compareClaims(b.PrimaryClaim, a.PrimaryClaim) })
	r.claims = claims[:min(len(claims), maxClaims)]
	return prior
}

func findServingSince(claims []receivedClaim, claim api.PrimaryClaim, now time.Time) time.Time {
	if claim.Rank < rankServing {
		return time.Time{}
	}
	for _, c := range claims {
		if c.Node == claim.Node && !c.servingSince.IsZero() && c.servingSince.Before(now) {
			now = c.servingSince
		}
	}
	return now
}

func (b *Board) pruneDeletedApps() {
	apps := b.cluster.State().Apps
	b.mu.Lock()
	defer b.mu.Unlock()
	maps.DeleteFunc(b.apps, func(app string, _ *appRecord) bool { return !apps.Has(app) })
}

// Close waits for the claims in flight. The arbiters must not be used afterwards.
func (b *Board) Close() error {
	b.sending.Wait()
	return nil
}
