package primaries

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"meshnode/node/portable/api"
	"meshnode/node/workers/supervisor/serves"
)

// TCP retransmissions on the old connection have backed off, so its stale claim arrives after newer claims.
func TestClaimFromBeforeACutIsOvertaken(t *testing.T) {
	b, now := NewBoard(nil), time.Now()
	successor := api.PrimaryClaim{App: "db", Node: "b", Rank: rankServing}
	b.recordClaim(successor, now)
	for i, rank := range []int{rankWaiting, rankWaiting, rankServing} {
		b.recordClaim(api.PrimaryClaim{App: "db", Node: "a", Rank: rank}, now.Add(time.Duration(i)*400*time.Millisecond))
	}
	claims := b.recordClaim(successor, now.Add(time.Second))
	if slices.ContainsFunc(claims, func(c api.PrimaryClaim) bool { return c.Node == "a" && c.Rank >= rankServing }) {
		t.Errorf("the late claim ties with the successor's: %+v", claims)
	}
}

func TestWitnessThatMissedAResetForgetsTheLoser(t *testing.T) {
	b, now := NewBoard(nil), time.Now()
	b.recordClaim(api.PrimaryClaim{App: "db", Node: "a", Rank: rankReplaced, Successor: "b"}, now)
	b.recordClaim(api.PrimaryClaim{App: "db", Node: "a", Rank: rankServing}, now.Add(time.Minute))
	claims := b.recordClaim(api.PrimaryClaim{App: "db", Node: "a", Worker: "next", Rank: rankWaiting}, now.Add(time.Hour))
	if len(claims) > 0 {
		t.Errorf("the next worker of the primary hears %+v", claims)
	}
}

// Both database servers have restarted. Only the third server remembers the newer timeline, and it answers last.
func TestOldPrimaryHearsEveryWitness(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		own, restarted, third := NewBoard(nil), NewBoard(nil), NewBoard(nil)
		third.recordClaim(api.PrimaryClaim{App: "db", Node: "b", Epoch: 2, Rank: rankServing}, time.Now().Add(-time.Minute))
		all := []witness{{rival: true, voter: true}, {voter: true}}
		old := own.newArbiter(api.PrimaryClaim{App: "db", Node: "a"})
		old.announce = func(_ context.Context, claim api.PrimaryClaim, hearAll bool) roundResult {
			replies := make(chan reply, len(all))
			replies <- reply{from: all[0], claims: restarted.recordClaim(claim, time.Now())}
			replies <- reply{from: all[1], claims: third.recordClaim(claim, time.Now())}
			return collectReplies(replies, all, 3, hearAll)
		}
		for round := range 30 {
			if old.Confirm(t.Context(), serves.StatusYes, serves.Role{Epoch: 1}) == nil {
				t.Fatalf("the old timeline serves in round %d", round)
			}
			time.Sleep(serves.RenewInterval)
		}
	})
}
