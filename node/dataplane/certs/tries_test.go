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

// again makes a further release of the app, as the verb reload does.
func again(t *testing.T, term *Terminator) {
	t.Helper()
	put := fsm.Put{App: term.vault.cluster.State().Apps.Named("web"), PrevModified: fsm.Any, NewRelease: true}
	if _, err := term.vault.cluster.Propose(t.Context(), fsm.Command{Put: &put}); err != nil {
		t.Fatal(err)
	}
}

// TestFailuresAreCountedAsByTheCA has an operator reload the app of a name that leads nowhere, and another server lead after each time. The CA takes five failures.
func TestFailuresAreCountedAsByTheCA(t *testing.T) {
	if !own(t) {
		return
	}
	leader := alone(t)
	leader.vault.cluster.SetMembers(map[string]mesh.Member{})
	ca, roots := newPebble(t)
	site(t, leader, caURL, "nowhere.example.com")
	failed := func() int { return ca.said("set INVALID by completed") }
	for i := 1; i <= allowance+2; i++ {
		next := another(t, leader)
		next.roots = roots
		stop := lead(t, next)
		told := func() bool {
			r := leader.triesOf(leader.vault.cluster.State(), "nowhere.example.com")
			return r.Fails == min(i, allowance) && (i <= allowance || time.Until(time.Unix(r.Next, 0)) > refill/2)
		}
		if !within(t, time.Minute, told) || failed() != min(i, allowance) {
			t.Fatalf("after %d releases and leaders the CA has seen %d failures", i, failed())
		}
		stop()
		r := leader.triesOf(leader.vault.cluster.State(), "nowhere.example.com")
		h := &order{host: "nowhere.example.com", tries: r}
		if next.orders().resume(t.Context(), h, r.Asked, time.Now()); h.next.Unix() != r.Next {
			t.Errorf("the next leader tries at %v, and not at %v", h.next, time.Unix(r.Next, 0))
		}
		again(t, leader)
	}
	if why := leader.failure(leader.vault.cluster.State(), "nowhere.example.com"); !strings.Contains(why, "nowhere.example.com") || !strings.Contains(why, "; next try: ") {
		t.Errorf("operators read %q", why)
	}
}

// TestAllowance compares what is tried with what Let's Encrypt takes: a bucket of five tokens, and another one every twelve minutes.
func TestAllowance(t *testing.T) {
	now, r, left, tried := time.Unix(1_800_000_000, 0), tries{}, float64(allowance), 0
	random := rand.New(rand.NewPCG(1, 2))
	for range 10_000 {
		pause := time.Duration(random.Int64N(int64(2 * refill)))
		now, left = now.Add(pause), min(allowance, left+pause.Minutes()/refill.Minutes())
		if r.free(now, 0).After(now) {
			if left > 1.1 {
				t.Fatalf("nothing is tried, though the CA takes %.2f failures", left)
			}
			continue
		}
		if tried++; left < 0.99 { // whole seconds
			t.Fatalf("it is tried, though the CA takes %.2f failures", left)
		}
		r.Full, left = spent(r.Full, now), left-1
	}
	if ahead := (tries{Full: now.AddDate(1, 0, 0).Unix()}); tried < 1000 || ahead.free(now, 0).Sub(now) > refill {
		t.Errorf("%d tries; after a wrong clock the next one is at %v", tried, ahead.free(now, 0))
	}
}

func TestLimitOfTheCA(t *testing.T) {
	text := `too many failed authorizations (5) for "a.dev" in the last 1h0m0s, retry after 2027-01-02 03:04:05 UTC: see https://letsencrypt.org/docs/rate-limits/`
	until, is := limited(fmt.Errorf("order: %w", problem("rateLimited", text)))
	if !is || until.UTC().Format(time.DateTime) != "2027-01-02 03:04:05" {
		t.Errorf("%v, %v", until, is)
	}
	if _, is := limited(problem("dns", text)); is {
		t.Error("another failure is taken for a limit")
	}
}

// TestExternalAccount is a CA that makes accounts only for customers of its operator.
func TestExternalAccount(t *testing.T) {
	const host, key = "shop.example.com", "zWNDZM6eQGHWpSRTPal5eIUYFTu7EajVIoguysqZ9wG44nMEtx3MUAsUDkMTQ12W"
	if !own(t, host) {
		return
	}
	leader, root := alone(t), newRoot(t)
	leader.vault.cluster.SetMembers(map[string]mesh.Member{})
	startPebble(t, root, 0, `"externalAccountBindingRequired": true, "externalAccountMACKeys": {"kid-1": "`+key+`"}`)
	leader.roots = root.pool()
	answer(t, leader, 80)
	site(t, leader, caURL, host)
	defer lead(t, leader)()
	if !within(t, time.Minute, func() bool {
		return strings.Contains(leader.failure(leader.vault.cluster.State(), host), "meshnode set acme_eab=")
	}) {
		t.Fatalf("operators read %q", leader.failure(leader.vault.cluster.State(), host))
	}
	value, err := leader.Setting(t.Context(), spec.SettingEAB, "kid-1:"+key+"==")
	if err != nil || value != "kid-1:"+spec.Masked {
		t.Fatalf("%q, %v", value, err)
	}
	if _, err := leader.vault.cluster.Propose(t.Context(), fsm.Command{Set: &fsm.Set{Values: map[string]string{spec.SettingEAB: value}}}); err != nil {
		t.Fatal(err)
	}
	if !within(t, time.Minute, func() bool { return leader.Missing() == 0 }) {
		t.Errorf("no certificate: %s", leader.failure(leader.vault.cluster.State(), host))
	}
}

// TestAnotherCA goes from one CA to another and back, as operators do with a staging CA.
func TestAnotherCA(t *testing.T) {
	a, _ := leading(alone(t))
	const host = "shop.example.com"
	served := func() string { a.Load(); return a.table.Load().find(host, nil).text }
	site(t, a, "https://real.test/dir", host)
	given(t, a, host)
	real := served()
	site(t, a, "https://staging.test/dir", host)
	if served() != real {
		t.Error("there is no certificate until the new CA has given one")
	}
	given(t, a, host)
	staging := served()
	if staging == real {
		t.Error("the new CA's certificate is not served")
	}
	site(t, a, "https://real.test/dir", host)
	if served() != real {
		t.Error("the certificate for tests is still served")
	}
	site(t, a, "https://refuses.test/dir", host)
	if served() == "" {
		t.Error("a CA that gives nothing costs the certificate of another")
	}
}
