package certs

import (
	"context"
	"errors"
	"regexp"
	"time"

	"github.com/caddyserver/certmagic"
	"github.com/mholt/acmez/v3/acme"

	"meshnode/node/cluster/sealed"
	"meshnode/store/spec"
)

// Let's Encrypt limits failed validations with a token bucket: five, plus one every twelve minutes (Rate Limits, "Authorization Failures
// per Identifier per Account"). Beyond that it refuses even valid orders. Other CAs allow at least as many.
const (
	failureBudget  = 5
	refillInterval = 12 * time.Minute
	reservedTokens = 2 // kept for a retry after the operator's fix
)

const retryPrefix = acmePrefix + "tries/"

// retryState tracks a host's failed validations at one CA. It is stored in the cluster configuration, because the CA's count outlasts a
// change of leader. Times are Unix seconds.
type retryState struct {
	ConfigID   string `json:"asked"`            // app releases and ACME account; a change triggers a retry
	Reason     string `json:"why,omitempty"`    // why the last order failed; empty if no failure is known
	Next       int64  `json:"next,omitempty"`   // time of the next attempt
	Fails      int    `json:"fails,omitempty"`  // consecutive failures
	RefilledAt int64  `json:"full,omitempty"`   // when the token bucket is full again
	AvoidType  string `json:"way,omitempty"`    // challenge type not to try next
	Outage     bool   `json:"outage,omitempty"` // the CA was down or unreachable; a new leader retries at once

	Records       string `json:"records,omitempty"` // the host's addresses at the last DNS lookup
	RecordChanges int    `json:"record_changes,omitempty"`
}

// spendToken returns the new RefilledAt after a failure at now.
func spendToken(refilledAt int64, now time.Time) int64 {
	return max(refilledAt, now.Unix()) + int64(refillInterval/time.Second)
}

// nextAllowed returns the earliest time at which the bucket has a token for one attempt, plus spare more.
func (r retryState) nextAllowed(now time.Time, spare int) time.Time {
	refilledAt := min(r.RefilledAt, now.Add(failureBudget*refillInterval).Unix()) // in case a server with a wrong clock wrote it
	at := time.Unix(refilledAt, 0).Add(-time.Duration(failureBudget-1-spare) * refillInterval)
	if at.Before(now) {
		return now
	}
	return at
}

// nextChallengeType returns HTTP-01 (port 80) or TLS-ALPN-01 (port 443). The type alternates after a failure and stays after a success.
func (h *hostState) nextChallengeType() string {
	if certmagic.SubjectIsIP(h.host) {
		return acme.ChallengeTypeHTTP01
	}
	return otherChallenge(h.retry.AvoidType)
}

func otherChallenge(challengeType string) string {
	if challengeType == acme.ChallengeTypeHTTP01 {
		return acme.ChallengeTypeTLSALPN01
	}
	return acme.ChallengeTypeHTTP01
}

// toStored returns the part of r that the next leader needs.
func (r retryState) toStored() retryState {
	if r.Reason != "" || r.RefilledAt > 0 {
		return r
	}
	if r.AvoidType != acme.ChallengeTypeHTTP01 { // HTTP-01 is tried first by default
		return retryState{}
	}
	return retryState{AvoidType: r.AvoidType}
}

func retrySecret(c *spec.Cluster, host string) string {
	if _, isAdded := c.AddedHosts[host]; isAdded {
		return addedRetryPrefix + issuerKey(c) + "/" + host
	}
	return retryPrefix + certmagic.StorageKeys.Safe(issuerKey(c)) + "/" + host
}

func (t *Terminator) loadRetryState(c *spec.Cluster, host string) retryState {
	return t.readRetrySecret(c, retrySecret(c, host))
}

func (t *Terminator) readRetrySecret(c *spec.Cluster, name string) retryState {
	state, _ := sealed.New[retryState](t.vault.store(), name).Load(c) // without it, the next order only comes sooner
	return state
}

// saveRetryState stores a host's retry state for the next leader, and its failure reason for operators.
func (m *orderManager) saveRetryState(ctx context.Context, h *hostState) {
	c := m.term.vault.cluster.State()
	if stored, next := m.term.loadRetryState(c, h.host), h.retry.toStored(); stored != next {
		err := sealed.New[retryState](m.term.vault.store(), retrySecret(c, h.host)).Put(ctx, next)
		if err != nil && ctx.Err() == nil {
			m.term.log.Warn("cannot save the certificate retry state", "what", h.host, "err", err)
		}
	}
	if _, isAdded := c.AddedHosts[h.host]; isAdded { // loadFailure reads its retry state
		return
	}
	if reason := h.retry.describeFailure(); m.term.loadFailure(c, h.host) != reason {
		m.term.saveText(ctx, failuresPrefix+h.host, reason)
	}
}

func (r retryState) describeFailure() string {
	if r.Reason == "" {
		return ""
	}
	return formatRetry(r.Reason, time.Unix(r.Next, 0))
}

var retryAfterPattern = regexp.MustCompile(`retry after (\d{4}-\d\d-\d\d \d\d:\d\d:\d\d) UTC`)

// parseRateLimit reports whether err is a rate limit error. until is zero if the CA gave no retry time.
func parseRateLimit(err error) (until time.Time, limited bool) {
	p := acme.Problem{}
	if !errors.As(err, &p) || p.Type != acme.ProblemTypeRateLimited {
		return until, false
	}
	if m := retryAfterPattern.FindStringSubmatch(p.Detail); m != nil {
		until, _ = time.Parse(time.DateTime, m[1])
	}
	return until, true
}
