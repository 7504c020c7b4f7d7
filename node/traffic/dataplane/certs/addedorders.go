package certs

import (
	"context"
	"errors"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/mholt/acmez/v3/acme"

	"meshnode/store/fsm"
	"meshnode/store/spec"
)

const (
	addedRetryPrefix = spec.HostSecretPrefix + "tries/"
	// pauseSecret says why no added host is ordered for now. One record for all spares a commit for each of them.
	pauseSecret = spec.HostSecretPrefix + "pause"
)

const (
	// maxAddedPerRound keeps thousands of added hosts from holding up the apps' own hosts, and new ones.
	maxAddedPerRound = 32
	// orderLimitMargin is how long added hosts wait beyond the CA's limit on new orders. It leaves some orders to the apps' own hosts.
	orderLimitMargin = 10 * time.Minute
	// maxUnusedCerts is how many certificates of removed hosts are kept until they expire, in case they return, as in a restore.
	maxUnusedCerts = spec.MaxAddedHosts
)

// pause stops the orders of all added hosts.
type pause struct {
	until  time.Time
	reason string
}

func (h *hostState) isAdded() bool { return h.added.App != "" }

// managedAddedHosts returns the added hosts that need their own automatic certificate. listed is the result of managedHosts.
func managedAddedHosts(c *spec.Cluster, listed map[string]uint64) map[string]spec.AddedHost {
	found := make(map[string]spec.AddedHost, len(c.AddedHosts))
	isAutomatic := make(map[string]bool) // by app
	for host, added := range c.AddedHosts {
		if _, isKnown := isAutomatic[added.App]; !isKnown {
			site := c.SiteOf(added.App)
			isAutomatic[added.App] = site.Host != "" && hasAutomaticTLS(site.App.Web)
		}
		if isAutomatic[added.App] &&
			listed[host] == 0 &&
			listed[spec.Wildcard(host)] == 0 &&
			CanCertify(c, host) {
			found[host] = added
		}
	}
	return found
}

// followAddition makes a host due when it is added again, as an app does once its customer has changed the records.
func (h *hostState) followAddition(added spec.AddedHost, now time.Time) {
	if h.added.Time != added.Time {
		h.reasonChanges = 0
		allowed := h.retry.nextAllowed(now, reservedTokens)
		if h.isAdded() && allowed.Before(h.next) {
			h.next = allowed
		}
	}
	h.added = added
}

// pickAdded returns one round's share of the due hosts. Half are the latest, so a signup never waits for a backlog. Half have waited
// longest, so none waits for ever.
func pickAdded(due []*hostState) []*hostState {
	slices.SortFunc(due, func(a, b *hostState) int { return b.next.Compare(a.next) })
	if len(due) <= maxAddedPerRound {
		return due
	}
	const half = maxAddedPerRound / 2
	return slices.Concat(due[:half], due[len(due)-half:])
}

// filterOrderable returns the due added hosts for which the CA may be asked now.
func (m *orderManager) filterOrderable(ctx context.Context, ca *caClient, c *spec.Cluster, due []*hostState) []*hostState {
	due = m.filterDue(ctx, ca, pickAdded(due))
	if len(due) == 0 {
		return nil
	}
	leading := m.filterLeadingHere(ctx, c, due)
	if time.Now().Before(m.pause.until) {
		return nil
	}
	return leading
}

// isOrderLimit reports whether the CA refuses new orders of the whole account. The words are those of Let's Encrypt.
func isOrderLimit(err error) bool {
	problem, isProblem := errors.AsType[acme.Problem](err)
	return isProblem && problem.Type == acme.ProblemTypeRateLimited && strings.Contains(problem.Detail, "too many new orders")
}

func (m *orderManager) recordOrderLimit(cause error) {
	until, _ := parseRateLimit(cause)
	m.pause = pause{until: maxTime(until, time.Now()).Add(orderLimitMargin), reason: describeError(cause)}
	m.term.log.Info("added hosts wait for the CA's limit on new orders", "err", formatRetry(m.pause.reason, m.pause.until))
}

// sharePause tells the other servers whether added hosts are paused.
func (m *orderManager) sharePause(ctx context.Context, c *spec.Cluster) {
	text := ""
	if len(c.AddedHosts) > 0 && time.Now().Before(m.pause.until) {
		text = formatRetry(m.pause.reason, m.pause.until)
	}
	if m.term.loadText(c, pauseSecret) != text {
		m.term.saveText(ctx, pauseSecret, text)
	}
}

// pruneAddedSecrets deletes some of what removed hosts and former CAs have left. Each deletion starts another round.
func (m *orderManager) pruneAddedSecrets(ctx context.Context, c *spec.Cluster, wanted map[string]uint64, now time.Time) {
	obsolete := m.listObsoleteCerts(wanted, now)
	currentRetries := addedRetryPrefix + issuerKey(c) + "/"
	for name := range c.Secrets {
		switch {
		case strings.HasPrefix(name, waitingPrefix) && wanted[path.Base(name)] == 0:
			obsolete = append(obsolete, name)
		case strings.HasPrefix(name, addedRetryPrefix) && (wanted[path.Base(name)] == 0 || !strings.HasPrefix(name, currentRetries)):
			if m.term.readRetrySecret(c, name).RefilledAt <= now.Unix() { // until then, its failures count at the CA
				obsolete = append(obsolete, name)
			}
		}
	}
	for _, name := range obsolete[:min(len(obsolete), maxAddedPerRound)] {
		_, err := m.term.vault.deleteSecret(ctx, name, fsm.Any)
		if err != nil && !isGone(err) && ctx.Err() == nil {
			m.term.log.Warn("cannot delete a record of a removed host", "what", name, "err", err)
		}
	}
}

// listObsoleteCerts returns the secrets of the unused certificates that have expired or exceed maxUnusedCerts.
func (m *orderManager) listObsoleteCerts(wanted map[string]uint64, now time.Time) (names []string) {
	unused := 0
	for name, sc := range m.certs {
		if sc.keyPair == nil || !sc.isCompact() {
			continue
		}
		host := sc.names[0]
		current := m.issued[host]
		if wanted[host] > 0 && (current.keyPair == nil || current.secretName == name) {
			continue
		}
		unused++
		if unused > maxUnusedCerts || now.After(sc.cert.Leaf.NotAfter) {
			names = append(names, name)
		}
	}
	return names
}
