package primaries

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"meshnode/node/api"
	"meshnode/node/supervisor/serves"
	"meshnode/store/spec"
)

// Ranks of a claim. Between two claims of one epoch the higher rank wins.
const (
	rankNone     = iota // withdraws a claim
	rankCleared         // the same, and its server has not lost any more
	rankReplaced        // the same, and its server has lost for good
	rankGone            // it was the last primary, and its claim has expired or was withdrawn
	rankUnsure          // it serves, but its check has no answer
	rankWaiting         // it says yes, and does not serve yet
	rankServing         // it says yes, and has served
	rankPromoted        // it was a replica a moment ago
)

const (
	// claimLife is how long a claim counts after it was heard.
	claimLife = 3 * time.Second
	// graceTime is how long an instance serves without a majority. One slow round may be this server's own delay.
	graceTime = claimLife / 2
	// settleTime is how long a new worker waits for the claims of those that start with it, so that the quickest does not win by chance.
	settleTime = claimLife / 2
)

// round is what came of telling the witnesses of a claim.
type round struct {
	claims []api.PrimaryClaim // what they had heard before, of this server too
	cutOff bool               // most witnesses are silent, and another instance may be among them
	// complete is set if the claims include that of any other instance which serves.
	complete bool
	rivals   bool // other servers may run the app
}

// Arbiter decides whether one worker may serve. It implements serves.Arbiter.
type Arbiter struct {
	announce func(ctx context.Context, claim api.PrimaryClaim, hearAll bool) round
	resets   func() int // how often the operator has reset the app
	claim    api.PrimaryClaim

	confirmed  time.Time // when the last round began that was not cut off
	promoted   time.Time
	lostSince  time.Time
	first      time.Time // of its first claim
	successor  string    // the server whose instance has won for good
	resetsSeen int
	informed   bool // it knows what the witnesses remember of its server
	wasReplica bool // its check said no, and it has not served since
	cutOff     bool
}

// Confirm implements serves.Arbiter.
func (a *Arbiter) Confirm(ctx context.Context, status serves.Status, role serves.Role) error {
	resets := a.resets()
	if resets != a.resetsSeen || status == serves.StatusNo && !a.wasReplica || a.successor != "" && role.Epoch > a.claim.Epoch {
		a.successor, a.lostSince, a.informed, a.resetsSeen = "", time.Time{}, true, resets
		a.post(ctx, rankCleared)
	}
	a.claim.Epoch, a.wasReplica = role.Epoch, a.wasReplica || status == serves.StatusNo
	if a.successor != "" {
		a.post(ctx, rankReplaced)
		return conflictError(a.successor)
	}
	if status < serves.StatusUnsure {
		if a.claim.Rank >= rankUnsure {
			a.post(ctx, rankNone)
		}
		return nil
	}
	begun := time.Now()
	r := a.post(ctx, a.nextRank(status, role, begun))
	if a.first.IsZero() {
		a.first = begun
	}
	if err := a.compare(r); err != nil {
		return err
	}
	return a.confirmWinner(r, begun)
}

func (a *Arbiter) post(ctx context.Context, rank int) round {
	a.claim.Rank, a.claim.Successor = rank, a.successor
	// A majority has every living claim. But after restarts, a single witness may remember that this instance was replaced.
	return a.announce(ctx, a.claim, rank == rankWaiting && !a.wasReplica)
}

// confirmWinner returns an error if an instance without a known rival may have an unknown one.
func (a *Arbiter) confirmWinner(r round, begun time.Time) error {
	waiting := a.claim.Rank == rankWaiting
	// Once it was cut off, it goes on only when it would have heard of a successor.
	if a.cutOff = a.cutOff && !r.complete || r.cutOff && (waiting || time.Since(a.confirmed) > graceTime); a.cutOff {
		return fmt.Errorf("%w from most servers, where another instance may have been promoted", serves.ErrCutOff)
	}
	if waiting && r.rivals && !a.wasReplica && begun.Sub(a.first) < settleTime {
		return serves.ErrUndecided
	}
	if !r.cutOff {
		a.confirmed = begun
	}
	if a.wasReplica = false; waiting {
		a.claim.Rank = rankServing
	}
	return nil
}

func conflictError(winner string) error {
	return serves.WithCause(spec.StandbyConflict,
		errors.New("it calls itself the primary, but clients were given to "+winner))
}

func (a *Arbiter) nextRank(status serves.Status, role serves.Role, now time.Time) int {
	if role.Promoted {
		a.promoted = now
	}
	switch {
	case status == serves.StatusUnsure:
		return rankUnsure
	case now.Sub(a.promoted) < claimLife:
		return rankPromoted
	case a.claim.Rank < rankUnsure || !a.lostSince.IsZero() || now.Sub(a.confirmed) > claimLife:
		return rankWaiting // the witnesses have forgotten it, and may have let another one serve
	case a.claim.Rank == rankWaiting:
		return rankWaiting
	}
	return rankServing
}

func compareClaims(a, b api.PrimaryClaim) int {
	return cmp.Or(cmp.Compare(a.Epoch, b.Epoch), cmp.Compare(a.Rank, b.Rank))
}

// compare returns an error unless this instance's claim is better than those of all other servers.
func (a *Arbiter) compare(r round) error {
	var rival api.PrimaryClaim
	informed := a.informed
	a.informed = a.informed || r.complete
	for _, c := range r.claims {
		switch {
		case c.Rank == rankReplaced:
			if !informed && c.Node == a.claim.Node && c.Epoch >= a.claim.Epoch {
				a.successor = c.Successor
				return conflictError(a.successor)
			}
		case c.Node != a.claim.Node && compareClaims(c, rival) > 0:
			rival = c
		case c.Node == a.claim.Node && c.Rank >= rankServing && a.claim.Rank == rankWaiting && a.lostSince.IsZero() &&
			!a.cutOff:
			a.claim.Rank = rankServing // after a reload or an upgrade it is the same instance
		}
	}
	switch order := compareClaims(a.claim, rival); {
	case rival.Node == "" || order > 0:
		a.lostSince = time.Time{}
		return nil
	case order == 0:
		a.confirmed = time.Now() // both keep their ranks, so that chance does not decide
		return serves.WithCause(spec.StandbyConflict,
			errors.New(rival.Node+" calls itself the primary too, and nothing tells which one is right"))
	case a.lostSince.IsZero():
		a.lostSince = time.Now()
	}
	// A claim that outlasts its life was renewed, so its server is not one that has just died. A replica that now says yes was
	// probably promoted, and waits for the other to step down.
	if !a.wasReplica && (rival.Epoch > a.claim.Epoch && rival.Rank != rankGone || time.Since(a.lostSince) > 2*claimLife) {
		a.successor = rival.Node
	}
	return conflictError(rival.Node)
}
