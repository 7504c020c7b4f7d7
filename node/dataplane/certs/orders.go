package certs

import (
	"context"
	"crypto/x509"
	"fmt"
	"maps"
	"net/http"
	"path"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/caddyserver/certmagic"
	"github.com/mholt/acmez/v3/acme"

	"meshnode/store"
	"meshnode/store/spec"
)

const (
	maxParallelOrders  = 4
	checkInterval      = time.Hour // between renewal checks of a certificate
	orderTimeout       = 3 * time.Minute
	renewalInfoTimeout = 20 * time.Second
	caRequestTimeout   = 30 * time.Second
)

// orderManager obtains and renews certificates on the leader. The next leader can rebuild its state from the cluster configuration.
type orderManager struct {
	term    *Terminator
	storage *storage
	certs   map[string]storedCert
	hosts   map[string]*hostState
	client  *http.Client
	account string // fingerprint of the CA settings; a change retries all hosts
	outage  outage // shared backoff while the CA is down

	nextDNSCheck time.Time
}

type hostState struct {
	host        string
	retry       retryState
	current     storedCert // zero if the host has no certificate
	next        time.Time  // when the host is due for a check
	inOutage    bool       // due at outage.next instead of next
	lastAttempt time.Time
	renewalInfo acme.RenewalInfo // the CA's suggested renewal time (ARI, RFC 9773)
}

// manageCerts is the leader task that maintains a certificate for every host with automatic TLS.
func (t *Terminator) manageCerts(ctx context.Context, s *store.Store) {
	if t.vault.keys == nil || !t.waitForMembers(ctx) {
		return
	}
	m := t.newOrderManager()
	defer m.client.CloseIdleConnections()
	for changes := s.Watch(ctx); sleepOrChange(ctx, changes, m.reconcileHosts(ctx, s.State())); {
	}
}

func (t *Terminator) newOrderManager() *orderManager {
	return &orderManager{term: t, storage: &storage{vault: &t.vault}, hosts: make(map[string]*hostState), client: t.newHTTPClient()}
}

// reconcileHosts runs the checks and orders that are due, and returns the delay until its next call.
func (m *orderManager) reconcileHosts(ctx context.Context, c *spec.Cluster) time.Duration {
	m.certs, _ = m.term.readCerts(c)
	ca, account := m.newCAClient(c)
	if account != m.account {
		m.account, m.outage, m.hosts = account, outage{}, make(map[string]*hostState)
	}
	now, next := time.Now(), time.Now().Add(checkInterval)
	var due []*hostState
	wanted := managedHosts(c)
	m.pruneSecrets(ctx, wanted, now)
	ca.removeStaleRecords(ctx)
	maps.DeleteFunc(m.hosts, func(host string, _ *hostState) bool { return wanted[host] == 0 })
	for host, releases := range wanted {
		h, current, configID := m.hosts[host], m.issuedCert(c, host), fmt.Sprintf("%d %s", releases, account)
		switch {
		case h == nil:
			h = &hostState{host: host, current: current, retry: m.term.loadRetryState(c, host)}
			m.hosts[host] = h
			m.scheduleHost(ctx, h, configID, now)
		case h.retry.ConfigID != configID:
			m.scheduleHost(ctx, h, configID, now)
		case current.modified != h.current.modified:
			h.next, h.renewalInfo = time.Time{}, acme.RenewalInfo{}
		}
		h.current = current
		at := h.next
		if h.inOutage {
			at = m.outage.next
		}
		if !at.After(now) && !m.hasImportedCert(host, now) {
			due = append(due, h)
		} else if at.After(now) && at.Before(next) {
			next = at
		}
	}
	if len(due) == 0 {
		return min(m.retryOnDNSChange(ctx), time.Until(next))
	}
	if err := m.term.vault.checkWritable(); err != nil {
		m.term.log.Warn("no certificate is ordered for now", "err", err)
		return taskRetryDelay
	}
	if due = m.filterDue(ctx, ca, due); len(due) > 0 {
		m.orderCerts(ctx, ca, due)
	}
	return 0
}

// scheduleHost schedules a host that is new to this leader or whose apps, CA or account (configID) changed. A change cancels the backoff,
// so the host is retried as soon as the CA's rate limit allows.
func (m *orderManager) scheduleHost(ctx context.Context, h *hostState, configID string, now time.Time) {
	h.inOutage = false
	switch r := &h.retry; {
	case r.Reason == "":
		h.next = r.nextAllowed(now, 0)
	case r.ConfigID == configID && !r.Outage:
		h.next = time.Unix(r.Next, 0)
	default:
		h.next = r.nextAllowed(now, 0)
		r.Next, r.AvoidType = h.next.Unix(), ""
	}
	h.retry.ConfigID = configID
	m.saveRetryState(ctx, h)
}

// forEachParallel calls do for each host until a call returns false. Concurrent calls get distinct slots, numbered from 0.
func forEachParallel(hosts []*hostState, do func(slot int, h *hostState) bool) {
	var wg sync.WaitGroup
	var stopped atomic.Bool
	slots := make(chan int, maxParallelOrders)
	for i := range maxParallelOrders {
		slots <- i
	}
	for _, h := range hosts {
		slot := <-slots
		if stopped.Load() {
			break
		}
		wg.Go(func() {
			if !do(slot, h) {
				stopped.Store(true)
			}
			slots <- slot
		})
	}
	wg.Wait()
}

// pruneSecrets deletes expired ACME certificates that are unused or replaced by the current CA's, and obsolete failure and retry records.
func (m *orderManager) pruneSecrets(ctx context.Context, wanted map[string]uint64, now time.Time) {
	c := m.term.vault.cluster.State()
	var obsolete []string
	for name, sc := range m.certs {
		if sc.keyPair != nil && !sc.isImported() && now.After(sc.cert.Leaf.NotAfter) &&
			(wanted[sc.names[0]] == 0 || !sc.isFromCurrentCA(c) && m.issuedCert(c, sc.names[0]).keyPair != nil) {
			obsolete = append(obsolete, path.Dir(strings.TrimPrefix(name, acmePrefix)))
		}
	}
	for name := range c.Secrets {
		host, isFailure := strings.CutPrefix(name, failuresPrefix)
		expired := false
		if !isFailure && strings.HasPrefix(name, retryPrefix) && (wanted[path.Base(name)] == 0 || name != retrySecret(c, path.Base(name))) {
			expired = m.term.readRetrySecret(c, name).RefilledAt <= now.Unix() // the failures no longer count against the CA's rate limit
		}
		if isFailure && wanted[host] == 0 || expired {
			obsolete = append(obsolete, strings.TrimPrefix(name, acmePrefix))
		}
	}
	for _, name := range obsolete {
		if err := m.storage.Delete(ctx, name); err != nil && ctx.Err() == nil {
			m.term.log.Warn("cannot delete an unused certificate", "what", name, "err", err)
		}
	}
}

// managedHosts maps each host with automatic TLS to the sum of its apps' release numbers, which changes with each new release. Wildcards
// need the DNS hook, the operator's program for DNS-01 challenges.
func managedHosts(c *spec.Cluster) map[string]uint64 {
	found := make(map[string]uint64)
	hasHook := c.Setting(spec.SettingDNSHook) != ""
	for app := range c.Apps.Pointers() {
		if !app.Web.IsHTTP() || app.Web.TLS != "" && app.Web.TLS != spec.TLSAuto {
			continue
		}
		for _, host := range app.Web.Hosts {
			if (hasHook || !strings.HasPrefix(host, "*.")) && CanCertify(c, host) {
				found[host] += app.Release
			}
		}
	}
	return found
}

// CanCertify reports whether the cluster's CA can issue for host.
func CanCertify(c *spec.Cluster, host string) bool {
	return c.Setting(spec.SettingCA) != certmagic.LetsEncryptProductionCA || isPublicName(host)
}

// isPublicName reports whether a public CA can issue for host. Orders for private or reserved (RFC 2606) names would count as failures.
func isPublicName(host string) bool {
	for _, reserved := range []string{"example.com", "example.net", "example.org", "example", "test", "invalid"} {
		if host == reserved || strings.HasSuffix(host, "."+reserved) {
			return false
		}
	}
	return strings.Contains(host, ".") && certmagic.SubjectQualifiesForPublicCert(host)
}

// issuedCert returns the host's certificate from the current CA, or the zero value.
func (m *orderManager) issuedCert(c *spec.Cluster, host string) storedCert {
	sc := m.certs[acmePrefix+certmagic.StorageKeys.SiteCert(issuerKey(c), host)]
	if sc.keyPair == nil {
		return storedCert{}
	}
	return sc
}

// hasImportedCert reports whether an imported certificate covers host. An expiring one is ignored, so that it is replaced in time.
func (m *orderManager) hasImportedCert(host string, now time.Time) bool {
	for _, sc := range m.certs {
		if sc.keyPair != nil && sc.isImported() && !sc.isExpiring(now) &&
			(slices.Contains(sc.names, host) || slices.Contains(sc.names, spec.Wildcard(host))) {
			return true
		}
	}
	return false
}

// filterDue returns the hosts that need a new or renewed certificate, and reschedules the others.
func (m *orderManager) filterDue(ctx context.Context, ca *caClient, hosts []*hostState) []*hostState {
	ctx, cancel := context.WithTimeout(ctx, renewalInfoTimeout) // shared, so that an unresponsive CA cannot hold up new hosts
	defer cancel()
	forEachParallel(hosts, func(slot int, h *hostState) bool {
		if h.current.keyPair == nil || h.inOutage {
			return true
		}
		if left := time.Until(ca.renewalTime(ctx, h)); left > 0 {
			h.next = time.Now().Add(min(left, checkInterval))
		}
		return true
	})
	now := time.Now()
	return slices.DeleteFunc(hosts, func(h *hostState) bool { return h.next.After(now) })
}

// orderCerts orders certificates for the due hosts. During a CA outage, it only probes with the least recently tried host.
func (m *orderManager) orderCerts(ctx context.Context, ca *caClient, due []*hostState) {
	batch := due
	if m.outage.fails > 0 {
		batch = []*hostState{slices.MinFunc(due, func(a, b *hostState) int { return a.lastAttempt.Compare(b.lastAttempt) })}
	}
	var outageErr atomic.Pointer[error]
	forEachParallel(batch, func(slot int, h *hostState) bool {
		h.lastAttempt = time.Now()
		challenge, err := m.attemptOrder(ctx, ca, h)
		if ctx.Err() != nil {
			return false
		}
		if isOutage(err) {
			outageErr.CompareAndSwap(nil, &err)
			return false
		}
		m.recordResult(ctx, h, challenge, err)
		return true
	})
	switch cause := outageErr.Load(); {
	case ctx.Err() != nil:
	case cause != nil:
		m.recordOutage(ctx, due, *cause)
	default:
		m.outage = outage{}
	}
}

// attemptOrder places one order. The CA limits failed validations with a token bucket, which is full again at RefilledAt. A token is spent
// in advance and refunded on success, so that a failure still counts if this leader dies. AvoidType is the challenge not to try next.
func (m *orderManager) attemptOrder(ctx context.Context, ca *caClient, h *hostState) (challenge string, err error) {
	refilledAt, charged := h.retry.RefilledAt, false
	a := attempt{caClient: ca, host: h.host, current: h.current, challengeType: h.nextChallengeType(), onValidation: func(passed bool) {
		if charged = !passed; passed {
			h.retry.RefilledAt = refilledAt
			return
		}
		h.retry.RefilledAt = spendToken(refilledAt, time.Now())
		m.saveRetryState(ctx, h)
	}}
	err = a.run(ctx)
	if charged { // the CA counts the failure from this moment
		h.retry.RefilledAt, h.retry.AvoidType = spendToken(refilledAt, time.Now()), a.challengeType
	}
	return a.challengeType, err
}

func (m *orderManager) recordResult(ctx context.Context, h *hostState, challenge string, err error) {
	h.inOutage = false
	now, r := time.Now(), &h.retry
	if err == nil {
		h.next, *r = now.Add(checkInterval), retryState{ConfigID: r.ConfigID, AvoidType: otherChallenge(challenge)}
		m.saveRetryState(ctx, h)
		m.term.log.Info("a certificate was given", "what", h.host)
		return
	}
	delay := m.term.hostBackoff.delayAfter(r.Fails)
	if r.Fails == 0 && r.AvoidType != "" {
		delay = min(delay, fallbackDelay)
	}
	if r.Fails > slowRetryAfter {
		delay = max(delay, slowRetryDelay)
	}
	h.next = maxTime(now.Add(delay), r.nextAllowed(now, reservedTokens))
	if until, limited := parseRateLimit(err); !limited || r.Reason == "" { // a rate limit error must not hide the original cause
		r.Reason = describeError(err)
	} else {
		h.next = maxTime(h.next, until)
	}
	r.Fails, r.Next, r.Outage = r.Fails+1, h.next.Unix(), false
	m.saveRetryState(ctx, h)
	if strings.HasPrefix(h.host, "*.") {
		m.term.log.Warn("no certificate was given; check the program of acme_dns", "what", h.host, "err", formatRetry(r.Reason, h.next))
		return
	}
	m.term.log.Warn("no certificate was given; see that the host's address is that of these servers, and that ports 80 and 443 are reached",
		"what", h.host, "err", formatRetry(r.Reason, h.next))
}

func maxTime(a, b time.Time) time.Time {
	if a.Before(b) {
		return b
	}
	return a
}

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
