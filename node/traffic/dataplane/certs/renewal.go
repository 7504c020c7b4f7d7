package certs

import (
	"context"
	"crypto/x509"
	"time"
)

// renewalTime returns the CA's suggested time or, if that is missing or in the last 5% of the lifetime, the start of the last third.
func (c *caClient) renewalTime(ctx context.Context, h *hostState) time.Time {
	leaf := h.current.cert.Leaf
	if retryAt := h.renewalInfo.RetryAfter; retryAt == nil || time.Now().After(*retryAt) {
		info, err := c.GetRenewalInfo(ctx, leaf)
		if err == nil && info.SameWindow(h.renewalInfo) { // keep the random time already chosen within this window
			info.SelectedTime = h.renewalInfo.SelectedTime
		}
		if err == nil {
			h.renewalInfo = info
		}
	}
	if at := h.renewalInfo.SelectedTime; !at.IsZero() && at.Before(lastFractionStart(leaf, 20)) {
		return at
	}
	return lastFractionStart(leaf, 3)
}

// lastFractionStart returns when the last 1/n of a certificate's lifetime begins.
func lastFractionStart(leaf *x509.Certificate, n time.Duration) time.Time {
	return leaf.NotAfter.Add(-leaf.NotAfter.Sub(leaf.NotBefore) / n)
}
