package certs

import (
	"context"
	"errors"
	"net/url"
	"strings"
	"time"

	"github.com/mholt/acmez/v3/acme"
)

// outage tracks a period in which the CA issues nothing. All hosts share one backoff, so that retries do not grow with their number.
type outage struct {
	fails int       // consecutive failed attempts; 0 means no outage
	next  time.Time // when to try again
}

type backoff struct{ initial, limit time.Duration }

const (
	fallbackDelay  = time.Minute // after a host's first failure, since the other challenge type may work
	minRetryDelay  = 5 * time.Minute
	maxRetryDelay  = 6 * time.Hour // after a refusal; CAs allow few failed orders per hour
	slowRetryAfter = 40            // failures (about ten days); Let's Encrypt allows daily retries indefinitely
	slowRetryDelay = 24 * time.Hour
	maxOutageDelay = time.Hour // shorter: these retries use up no rate limit, and sites should recover soon
	minServerError = 500       // HTTP status
)

func (b backoff) delayAfter(fails int) time.Duration { return min(b.initial<<min(fails, 10), b.limit) }

// recordOutage extends the outage and makes the hosts wait for its next retry.
func (m *orderManager) recordOutage(ctx context.Context, hosts []*hostState, cause error) {
	if now := time.Now(); !m.outage.next.After(now) { // a new host's attempt between retries does not extend the backoff
		m.outage.next = now.Add(m.term.outageBackoff.delayAfter(m.outage.fails))
		m.outage.fails++
	}
	text := formatRetry(describeError(cause), m.outage.next)
	m.term.log.Warn("the CA is not issuing certificates; existing ones stay in use", "err", text)
	m.pause = pause{until: m.outage.next, reason: describeError(cause)}
	for _, h := range hosts {
		if !h.isAdded() && !h.next.After(time.Now()) { // the host got no result in this round
			h.inOutage = true
			h.retry.Reason, h.retry.Next, h.retry.Outage = describeError(cause), m.outage.next.Unix(), true
			m.saveRetryState(ctx, h)
		}
	}
}

// isOutage reports whether an order failed for a reason that affects all hosts: an unreachable, slow or faulty CA, or no account.
func isOutage(err error) bool {
	if errors.As(err, &dnsError{}) {
		return false
	}
	if errors.As(err, &accountError{}) {
		return true
	}
	if p := (acme.Problem{}); errors.As(err, &p) {
		return p.Status >= minServerError || p.Type == acme.ProblemTypeBadNonce // acmez has already tried ten nonces
	}
	var urlErr *url.Error
	return errors.As(err, &urlErr) || errors.Is(err, context.DeadlineExceeded) ||
		(err != nil && strings.Contains(err.Error(), ": HTTP 5")) // from a proxy in front of the CA; acmez has no error type for it
}
