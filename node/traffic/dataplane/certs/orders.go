package certs

import (
	"context"
	"maps"
	"net/http"
	"path"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/mholt/acmez/v3/acme"

	"meshnode/store"
	"meshnode/store/spec"
)

const (
	maxParallelOrders  = 4
	checkInterval      = time.Hour // between renewal checks of a certificate
	pruneInterval      = 10 * time.Minute
	orderTimeout       = 3 * time.Minute
	renewalInfoTimeout = 20 * time.Second
	caRequestTimeout   = 30 * time.Second
)

// orderManager obtains and renews certificates on the leader. The next leader can rebuild its state from the cluster configuration.
type orderManager struct {
	term    *Terminator
	storage *storage
	certs   map[string]storedCert // by secret name
	issued  map[string]storedCert // the latest from the current CA, by host
	imports []storedCert
	index   uint64 // of the configuration that they were read from
	hosts   map[string]*hostState
	client  *http.Client
	account string // fingerprint of the CA settings; a change retries all hosts
	outage  outage // shared backoff while the CA is down
	pause   pause

	nextDNSCheck time.Time
	prunedAt     time.Time
}

type hostState struct {
	host        string
	retry       retryState
	current     storedCert // zero if the host has no certificate
	next        time.Time  // when the host is due for a check
	inOutage    bool       // due at outage.next instead of next
	lastAttempt time.Time
	renewalInfo acme.RenewalInfo // the CA's suggested renewal time (ARI, RFC 9773)

	added         spec.AddedHost // zero for a host that an app lists
	leadsHere     bool           // by the last lookup of an added host
	reasonChanges int            // how often the reason why it does not has changed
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
	ca, account := m.newCAClient(c)
	now := time.Now()
	if c.Index != m.index || account != m.account || now.Sub(m.prunedAt) >= pruneInterval {
		m.followConfig(ctx, c, account, now)
	}
	m.sharePause(ctx, c)
	ca.removeStaleRecords(ctx)
	dueListed, dueAdded, next := m.listDue(now)
	if len(dueListed)+len(dueAdded) == 0 {
		return min(m.retryOnDNSChange(ctx), time.Until(next))
	}
	if err := m.term.vault.checkWritable(); err != nil {
		m.term.log.Warn("no certificate is ordered for now", "err", err)
		return taskRetryDelay
	}
	due := append(m.filterDue(ctx, ca, dueListed), m.filterOrderable(ctx, ca, c, dueAdded)...)
	if len(due) > 0 {
		m.orderCerts(ctx, ca, due)
	}
	m.retryOnDNSChange(ctx) // added hosts may be due for hours on end
	return 0
}

// followConfig updates all hosts, and deletes what is obsolete. With thousands of hosts, that is too much for each round.
func (m *orderManager) followConfig(ctx context.Context, c *spec.Cluster, account string, now time.Time) {
	m.loadCerts(c)
	if account != m.account {
		m.account, m.outage, m.pause, m.hosts = account, outage{}, pause{}, make(map[string]*hostState)
	}
	wanted := managedHosts(c)
	added := managedAddedHosts(c, wanted)
	for host := range added {
		wanted[host] = 1 // a deploy must not retry thousands of hosts
	}
	m.pruneSecrets(ctx, wanted, now)
	m.pruneAddedSecrets(ctx, c, wanted, now)
	m.prunedAt = now
	maps.DeleteFunc(m.hosts, func(host string, _ *hostState) bool { return wanted[host] == 0 })
	for host, releases := range wanted {
		m.updateHost(ctx, c, host, strconv.FormatUint(releases, 10)+" "+account, now)
		m.hosts[host].followAddition(added[host], now)
	}
}

// loadCerts reads the certificates, and indexes them so that no host needs a search.
func (m *orderManager) loadCerts(c *spec.Cluster) {
	m.certs, _ = m.term.readCerts(c)
	m.index = c.Index
	m.issued, m.imports = make(map[string]storedCert, len(m.certs)), nil
	ca := newIssuerFolders(c)
	for _, sc := range m.certs {
		switch {
		case sc.keyPair == nil:
		case sc.isImported():
			m.imports = append(m.imports, sc)
		case ca.holds(sc) && sc.modified > m.issued[sc.names[0]].modified:
			m.issued[sc.names[0]] = sc
		}
	}
}

// updateHost brings the state of a host in line with the configuration.
func (m *orderManager) updateHost(ctx context.Context, c *spec.Cluster, host, configID string, now time.Time) {
	h, current := m.hosts[host], m.issued[host]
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
}

// listDue returns the hosts that are due for a check, and when the next of the others is.
func (m *orderManager) listDue(now time.Time) (listed, added []*hostState, next time.Time) {
	next = now.Add(checkInterval)
	for _, h := range m.hosts {
		at := h.next
		if h.inOutage {
			at = m.outage.next
		}
		if h.isAdded() && h.leadsHere {
			at = maxTime(at, m.pause.until)
		}
		switch {
		case at.After(now):
			if h.isAdded() { // many share one round, which takes a look at all hosts
				at = at.Truncate(dnsPollInterval).Add(dnsPollInterval)
			}
			if at.Before(next) {
				next = at
			}
		case m.hasImportedCert(h.host, now):
		case h.isAdded():
			added = append(added, h)
		default:
			listed = append(listed, h)
		}
	}
	return listed, added, next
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
		if sc.keyPair != nil &&
			!sc.isImported() &&
			!sc.isCompact() &&
			now.After(sc.cert.Leaf.NotAfter) &&
			(wanted[sc.names[0]] == 0 || (m.issued[sc.names[0]].keyPair != nil && m.issued[sc.names[0]].secretName != name)) {
			obsolete = append(obsolete, path.Dir(strings.TrimPrefix(name, acmePrefix)))
		}
	}
	for name := range c.Secrets {
		host, isFailure := strings.CutPrefix(name, failuresPrefix)
		expired := false
		if !isFailure &&
			strings.HasPrefix(name, retryPrefix) &&
			(wanted[path.Base(name)] == 0 || name != retrySecret(c, path.Base(name))) {
			expired = m.term.readRetrySecret(c, name).RefilledAt <= now.Unix() // the failures no longer count against the CA's rate limit
		}
		if (isFailure && wanted[host] == 0) || expired {
			obsolete = append(obsolete, strings.TrimPrefix(name, acmePrefix))
		}
	}
	for _, name := range obsolete {
		if err := m.storage.Delete(ctx, name); err != nil && ctx.Err() == nil {
			m.term.log.Warn("cannot delete an unused certificate", "what", name, "err", err)
		}
	}
}

// hasImportedCert reports whether an imported certificate covers host. An expiring one is ignored, so that it is replaced in time.
func (m *orderManager) hasImportedCert(host string, now time.Time) bool {
	for _, sc := range m.imports {
		if !sc.isExpiring(now) && (slices.Contains(sc.names, host) || slices.Contains(sc.names, spec.Wildcard(host))) {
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
	var outageErr, limitErr atomic.Pointer[error]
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
		if h.isAdded() && isOrderLimit(err) {
			limitErr.CompareAndSwap(nil, &err)
			return false
		}
		m.recordResult(ctx, h, challenge, err)
		return true
	})
	if cause := limitErr.Load(); cause != nil {
		m.recordOrderLimit(*cause)
	}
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
	if h.isAdded() {
		a.isAdded, a.knownIndex = true, m.index
	}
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
	if h.isAdded() {
		m.term.log.Info("no certificate was given for an added host", "what", h.host, "err", formatRetry(r.Reason, h.next))
		return
	}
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
