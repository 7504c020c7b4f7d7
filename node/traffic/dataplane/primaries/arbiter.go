package primaries

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"meshnode/node/portable/api"
	"meshnode/node/workers/supervisor/serves"
	"meshnode/store/spec"
)

// A claim announces an instance as the primary. The higher epoch (the database's promotion count) wins, then the higher of these ranks.
const (
	rankNone     = iota // withdraws a claim
	rankCleared         // withdraws it, and clears the server's replaced status
	rankReplaced        // withdraws it, and marks the server as replaced
	rankGone            // the last primary, whose claim expired or was withdrawn
	rankUnsure          // serving, but its check gets no response
	rankWaiting         // reports being primary, not serving yet
	rankServing         // reports being primary, and has served
	rankPromoted        // was a replica a moment ago
)

const (
	claimTTL = 3 * time.Second
	// gracePeriod is how long an instance keeps serving without a majority, since one slow round may be a local delay.
	gracePeriod = claimTTL / 2
	// settleTime is how long a new worker waits for the claims of workers starting with it, so that the fastest does not win by chance.
	settleTime = claimTTL / 2
)

// roundResult is the outcome of sending a claim to the witnesses: the Raft voters and the servers that may run the app.
type roundResult struct {
	claims []api.PrimaryClaim // earlier claims known to the witnesses, including this server's
	cutOff bool               // most witnesses are silent, and one of them may run an instance
	// complete is set if claims is certain to include any other serving instance.
	complete  bool
	hasRivals bool // other servers may run the app
}

// Arbiter decides whether one instance of a database may serve as its only primary. It implements serves.Arbiter.
type Arbiter struct {
	announce   func(ctx context.Context, claim api.PrimaryClaim, waitForAll bool) roundResult
	resetCount func() int // how often the operator has reset the app
	claim      api.PrimaryClaim

	confirmedAt  time.Time // start of the last round that was not cut off
	promotedAt   time.Time
	losingSince  time.Time // since when a rival has had a better claim; zero if none has
	firstClaimAt time.Time
	successor    string // the server whose instance has replaced this one
	resetsSeen   int
	knowsHistory bool // has learned from the witnesses whether this server was replaced
	wasReplica   bool // its check reported "not primary", and it has not served since
	cutOff       bool // stopped serving for lack of a majority
}

// Confirm returns an error if the instance must not serve as the primary. status is the result of its "is primary" check, in ascending
// order: StatusNo, StatusDown, StatusUnsure, StatusYes.
func (a *Arbiter) Confirm(ctx context.Context, status serves.Status, role serves.Role) error {
	resets := a.resetCount()
	// Clear the replaced status after an operator's reset, a demotion to replica or a new epoch.
	if resets != a.resetsSeen ||
		(status == serves.StatusNo && !a.wasReplica) ||
		(a.successor != "" && role.Epoch > a.claim.Epoch) {
		a.successor, a.losingSince, a.knowsHistory, a.resetsSeen = "", time.Time{}, true, resets
		a.sendClaim(ctx, rankCleared)
	}
	a.claim.Epoch, a.wasReplica = role.Epoch, a.wasReplica || status == serves.StatusNo
	if a.successor != "" {
		a.sendClaim(ctx, rankReplaced)
		return newConflictError(a.successor)
	}
	if status < serves.StatusUnsure {
		if a.claim.Rank >= rankUnsure {
			a.sendClaim(ctx, rankNone)
		}
		return nil
	}
	start := time.Now()
	r := a.sendClaim(ctx, a.nextRank(status, role, start))
	if a.firstClaimAt.IsZero() {
		a.firstClaimAt = start
	}
	if err := a.checkRivals(r); err != nil {
		return err
	}
	return a.confirmWinner(r, start)
}

func (a *Arbiter) sendClaim(ctx context.Context, rank int) roundResult {
	a.claim.Rank, a.claim.Successor = rank, a.successor
	// Before starting to serve, wait for all witnesses: after restarts, only one may remember that this instance was replaced.
	return a.announce(ctx, a.claim, rank == rankWaiting && !a.wasReplica)
}

// confirmWinner lets the best known claim serve, unless a partition or a simultaneous start may be hiding a rival.
func (a *Arbiter) confirmWinner(r roundResult, start time.Time) error {
	waiting := a.claim.Rank == rankWaiting
	// A cut-off instance resumes only after a round that would have revealed a successor.
	if a.cutOff = (a.cutOff && !r.complete) ||
		(r.cutOff && (waiting || time.Since(a.confirmedAt) > gracePeriod)); a.cutOff {
		return fmt.Errorf("%w from most servers, where another instance may have been promoted", serves.ErrCutOff)
	}
	if waiting &&
		r.hasRivals &&
		!a.wasReplica &&
		start.Sub(a.firstClaimAt) < settleTime {
		return serves.ErrUndecided
	}
	if !r.cutOff {
		a.confirmedAt = start
	}
	if a.wasReplica = false; waiting {
		a.claim.Rank = rankServing
	}
	return nil
}

func newConflictError(winner string) error {
	return serves.WithCause(spec.StandbyConflict,
		errors.New("it calls itself the primary, but clients were given to "+winner))
}

func (a *Arbiter) nextRank(status serves.Status, role serves.Role, now time.Time) int {
	if role.Promoted {
		a.promotedAt = now
	}
	switch {
	case status == serves.StatusUnsure:
		return rankUnsure
	case now.Sub(a.promotedAt) < claimTTL:
		return rankPromoted
	case a.claim.Rank < rankUnsure || !a.losingSince.IsZero() || now.Sub(a.confirmedAt) > claimTTL:
		return rankWaiting // the claim has lapsed, so another instance may be serving
	case a.claim.Rank == rankWaiting:
		return rankWaiting
	}
	return rankServing
}

func compareClaims(a, b api.PrimaryClaim) int {
	return cmp.Or(cmp.Compare(a.Epoch, b.Epoch), cmp.Compare(a.Rank, b.Rank))
}

// checkRivals returns an error unless this instance has the best claim of all servers.
func (a *Arbiter) checkRivals(r roundResult) error {
	var rival api.PrimaryClaim
	knewHistory := a.knowsHistory
	a.knowsHistory = a.knowsHistory || r.complete
	for _, c := range r.claims {
		switch {
		case c.Rank == rankReplaced:
			if !knewHistory && c.Node == a.claim.Node && c.Epoch >= a.claim.Epoch {
				a.successor = c.Successor
				return newConflictError(a.successor)
			}
		case c.Node != a.claim.Node && compareClaims(c, rival) > 0:
			rival = c
		case c.Node == a.claim.Node &&
			c.Rank >= rankServing &&
			a.claim.Rank == rankWaiting &&
			a.losingSince.IsZero() &&
			!a.cutOff:
			a.claim.Rank = rankServing // the same instance, after a reload or an upgrade
		}
	}
	switch order := compareClaims(a.claim, rival); {
	case rival.Node == "" || order > 0:
		a.losingSince = time.Time{}
		return nil
	case order == 0:
		a.confirmedAt = time.Now() // keep the claim from lapsing, or timing would break the tie
		return serves.WithCause(spec.StandbyConflict,
			errors.New(rival.Node+" calls itself the primary too, and nothing tells which one is right"))
	case a.losingSince.IsZero():
		a.losingSince = time.Now()
	}
	// Give up permanently against a live higher epoch, or a claim that outlasts its TTL: it was renewed, so its server is alive. A recent
	// replica does not give up: it was probably promoted, and waits for the rival to step down.
	if !a.wasReplica &&
		((rival.Epoch > a.claim.Epoch && rival.Rank != rankGone) || time.Since(a.losingSince) > 2*claimTTL) {
		a.successor = rival.Node
	}
	return newConflictError(rival.Node)
}
