package certs

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"meshnode/mesh"
	"meshnode/store/fsm"
	"meshnode/store/spec"
)

// reloadApp creates a new release of the app web, as the reload command does.
func reloadApp(t *testing.T, term *Terminator) {
	t.Helper()
	put := fsm.Put{App: term.vault.cluster.State().Apps.Get("web"), PrevModified: fsm.Any, NewRelease: true}
	if _, err := term.vault.cluster.Propose(t.Context(), fsm.Command{Put: &put}); err != nil {
		t.Fatal(err)
	}
}

// Failed orders for an unresolvable host stay within the CA's limit of five, across reloads and leader changes.
func TestFailuresAreCountedAsByTheCA(t *testing.T) {
	if !runInNamespace(t) {
		return
	}
	leader := startNode(t)
	leader.vault.cluster.SetMembers(map[string]mesh.Member{})
	ca, roots := newPebble(t)
	putSite(t, leader, caURL, "nowhere.example.com")
	failed := func() int { return ca.countLogged("set INVALID by completed") }
	for i := 1; i <= failureBudget+2; i++ {
		next := startPeer(t, leader)
		next.roots = roots
		stop := startOrdering(t, next)
		recorded := func() bool {
			r := leader.loadRetryState(leader.vault.cluster.State(), "nowhere.example.com")
			return r.Fails == min(i, failureBudget) && (i <= failureBudget || time.Until(time.Unix(r.Next, 0)) > refillInterval/2)
		}
		if !waitFor(t, time.Minute, recorded) || failed() != min(i, failureBudget) {
			t.Fatalf("after %d releases and leaders the CA has seen %d failures", i, failed())
		}
		stop()
		r := leader.loadRetryState(leader.vault.cluster.State(), "nowhere.example.com")
		h := &hostState{host: "nowhere.example.com", retry: r}
		if next.newOrderManager().scheduleHost(t.Context(), h, r.ConfigID, time.Now()); h.next.Unix() != r.Next {
			t.Errorf("the next leader tries at %v, and not at %v", h.next, time.Unix(r.Next, 0))
		}
		reloadApp(t, leader)
	}
	if why := leader.loadFailure(leader.vault.cluster.State(), "nowhere.example.com"); !strings.Contains(why, "nowhere.example.com") ||
		!strings.Contains(why, "; next try: ") {
		t.Errorf("operators read %q", why)
	}
}

// Retries follow the rate limit of Let's Encrypt: a bucket of five tokens that gains one every twelve minutes.
func TestAllowance(t *testing.T) {
	now, r, tokens, tried := time.Unix(1_800_000_000, 0), retryState{}, float64(failureBudget), 0
	random := rand.New(rand.NewPCG(1, 2))
	for range 10_000 {
		pause := time.Duration(random.Int64N(int64(2 * refillInterval)))
		now, tokens = now.Add(pause), min(failureBudget, tokens+pause.Minutes()/refillInterval.Minutes())
		if r.nextAllowed(now, 0).After(now) {
			if tokens > 1.1 {
				t.Fatalf("nothing is tried, though the CA takes %.2f failures", tokens)
			}
			continue
		}
		if tried++; tokens < 0.99 { // times are rounded to seconds
			t.Fatalf("it is tried, though the CA takes %.2f failures", tokens)
		}
		r.RefilledAt, tokens = spendToken(r.RefilledAt, now), tokens-1
	}
	if ahead := (retryState{RefilledAt: now.AddDate(1, 0, 0).Unix()}); tried < 1000 || ahead.nextAllowed(now, 0).Sub(now) > refillInterval {
		t.Errorf("%d tries; after a wrong clock the next one is at %v", tried, ahead.nextAllowed(now, 0))
	}
}

func TestLimitOfTheCA(t *testing.T) {
	text := `too many failed authorizations (5) for "a.dev" in the last 1h0m0s, retry after 2027-01-02 03:04:05 UTC: see https://letsencrypt.org/docs/rate-limits/`
	until, ok := parseRateLimit(fmt.Errorf("order: %w", acmeProblem("rateLimited", text)))
	if !ok || until.UTC().Format(time.DateTime) != "2027-01-02 03:04:05" {
		t.Errorf("%v, %v", until, ok)
	}
	if _, ok := parseRateLimit(acmeProblem("dns", text)); ok {
		t.Error("another failure is taken for a limit")
	}
}

// A CA that requires external account binding issues certificates once the key is configured.
func TestExternalAccount(t *testing.T) {
	const host, key = "shop.example.com", "zWNDZM6eQGHWpSRTPal5eIUYFTu7EajVIoguysqZ9wG44nMEtx3MUAsUDkMTQ12W"
	if !runInNamespace(t, host) {
		return
	}
	leader, root := startNode(t), newRoot(t)
	leader.vault.cluster.SetMembers(map[string]mesh.Member{})
	startPebble(t, root, 0, `"externalAccountBindingRequired": true, "externalAccountMACKeys": {"kid-1": "`+key+`"}`)
	leader.roots = root.pool()
	serveChallenges(t, leader, 80)
	putSite(t, leader, caURL, host)
	defer startOrdering(t, leader)()
	if !waitFor(t, time.Minute, func() bool {
		return strings.Contains(leader.loadFailure(leader.vault.cluster.State(), host), "meshnode set acme_eab=")
	}) {
		t.Fatalf("operators read %q", leader.loadFailure(leader.vault.cluster.State(), host))
	}
	value, err := leader.MaskSetting(t.Context(), spec.SettingEAB, "kid-1:"+key+"==")
	if err != nil || value != "kid-1:"+spec.Masked {
		t.Fatalf("%q, %v", value, err)
	}
	if _, err := leader.vault.cluster.Propose(t.Context(), fsm.Command{Set: &fsm.Set{Values: map[string]string{spec.SettingEAB: value}}}); err != nil {
		t.Fatal(err)
	}
	if !waitFor(t, time.Minute, func() bool { return leader.CountMissing() == 0 }) {
		t.Errorf("no certificate: %s", leader.loadFailure(leader.vault.cluster.State(), host))
	}
}

// Switching to another CA and back, as operators do with a staging CA, never leaves a host without a certificate.
func TestAnotherCA(t *testing.T) {
	a, _ := newLeader(startNode(t))
	const host = "shop.example.com"
	served := func() string { a.Load(); return a.table.Load().findCert(host, nil).pemText }
	putSite(t, a, "https://real.test/dir", host)
	storeIssuedCert(t, a, host)
	real := served()
	putSite(t, a, "https://staging.test/dir", host)
	if served() != real {
		t.Error("there is no certificate until the new CA has given one")
	}
	storeIssuedCert(t, a, host)
	staging := served()
	if staging == real {
		t.Error("the new CA's certificate is not served")
	}
	putSite(t, a, "https://real.test/dir", host)
	if served() != real {
		t.Error("the certificate for tests is still served")
	}
	putSite(t, a, "https://refuses.test/dir", host)
	if served() == "" {
		t.Error("a CA that gives nothing costs the certificate of another")
	}
}
