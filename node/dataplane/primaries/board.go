package primaries

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"meshnode/node/api"
	"meshnode/node/cluster"
)

// maxClaims is how many claims of one app a server keeps. Beyond it the weakest goes: it would lose against the others anyway.
const maxClaims = 64

// renewTime is less than the time between two claims, and more than between two that a link delivers when it is back.
const renewTime = 250 * time.Millisecond

// Board keeps the claims that this server has heard, and sends those of its own instances. It needs Close.
type Board struct {
	cluster *cluster.View
	sending sync.WaitGroup

	mu   sync.Mutex // guards the field below
	apps map[string]*appRecord
}

// appRecord is what a witness knows of one app.
type appRecord struct {
	id     uint64
	claims []heardClaim
	newest api.PrimaryClaim            // the last primary with the highest epoch
	losers map[string]api.PrimaryClaim // by server
	resets int
}

type heardClaim struct {
	api.PrimaryClaim
	at           time.Time // when it was heard last
	servingSince time.Time // since when it has said without a gap that it serves; zero if it does not say so
}

// NewBoard returns an empty board.
func NewBoard(view *cluster.View) *Board {
	return &Board{cluster: view, apps: make(map[string]*appRecord)}
}

// NewArbiter returns the arbiter of a worker on this server.
func (b *Board) NewArbiter(app, worker string) *Arbiter {
	b.forgetDeleted()
	a := b.newArbiter(api.PrimaryClaim{App: app, AppID: b.cluster.State().Apps.Named(app).Created, Node: b.cluster.Node, Worker: worker})
	a.announce = b.announce
	return a
}

func (b *Board) newArbiter(claim api.PrimaryClaim) *Arbiter {
	resets := func() int {
		b.mu.Lock()
		defer b.mu.Unlock()
		return b.record(claim).resets
	}
	return &Arbiter{claim: claim, resets: resets, resetsSeen: resets()}
}

// record returns the record of a claim's app. The lock is held.
func (b *Board) record(claim api.PrimaryClaim) *appRecord {
	r := b.apps[claim.App]
	if r == nil || r.id < claim.AppID { // a deleted app had the name
		r = &appRecord{id: claim.AppID, losers: make(map[string]api.PrimaryClaim)}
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
		clear(r.losers)
	}
}

// PeerRoutes are the operations that the board answers for peers.
func (b *Board) PeerRoutes() []api.Route {
	return []api.Route{api.OpClaimPrimary.By(func(_ context.Context, _ api.Request, claim api.PrimaryClaim) ([]api.PrimaryClaim, error) {
		b.forgetDeleted()
		return b.post(claim, time.Now()), nil
	})}
}

// post notes a claim, and returns the claims for its app that counted before.
func (b *Board) post(claim api.PrimaryClaim, now time.Time) (before []api.PrimaryClaim) {
	b.mu.Lock()
	defer b.mu.Unlock()
	r := b.record(claim)
	claims := slices.DeleteFunc(r.claims, func(c heardClaim) bool { return now.Sub(c.at) > claimLife })
	for _, c := range claims {
		before = append(before, c.PrimaryClaim)
	}
	if lost, found := r.losers[claim.Node]; found {
		before = append(before, lost)
	}
	since := findServingSince(claims, claim, now)
	contested := slices.ContainsFunc(claims, func(c heardClaim) bool { return c.Node != claim.Node && c.Rank >= rankServing })
	if claim.Rank == rankServing && contested && now.Sub(since) < renewTime { // the kernel may have kept it during a cut
		claim.Rank = rankWaiting
	}
	claims = slices.DeleteFunc(claims, func(c heardClaim) bool { return c.Node == claim.Node && c.Worker == claim.Worker })
	switch {
	case claim.Rank == rankCleared:
		delete(r.losers, claim.Node)
	case claim.Rank == rankReplaced:
		r.losers[claim.Node] = claim
	case claim.Rank >= rankUnsure:
		// A witness that has missed a reset must not end the service of the instance that the others have let in.
		if claim.Rank >= rankServing {
			delete(r.losers, claim.Node)
		}
		newestIsGone := !slices.ContainsFunc(claims, func(c heardClaim) bool { return c.Node == r.newest.Node })
		if claim.Node == r.newest.Node || claim.Epoch >= r.newest.Epoch || claim.Rank >= rankServing && newestIsGone {
			r.newest = claim
			r.newest.Rank = rankGone
		}
		claims = append(claims, heardClaim{claim, now, since})
	}
	if r.newest.Epoch > claim.Epoch { // so that an older primary does not serve while that one restarts
		before = append(before, r.newest)
	}
	slices.SortFunc(claims, func(a, b heardClaim) int { return compareClaims(b.PrimaryClaim, a.PrimaryClaim) })
	r.claims = claims[:min(len(claims), maxClaims)]
	return before
}

func findServingSince(claims []heardClaim, claim api.PrimaryClaim, now time.Time) time.Time {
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

// forgetDeleted drops what is known of apps that do not exist any more.
func (b *Board) forgetDeleted() {
	apps := b.cluster.State().Apps
	b.mu.Lock()
	defer b.mu.Unlock()
	maps.DeleteFunc(b.apps, func(app string, _ *appRecord) bool { return !apps.Has(app) })
}

// Close waits for the claims that are under way. The arbiters must not be used any more.
func (b *Board) Close() error {
	b.sending.Wait()
	return nil
}
