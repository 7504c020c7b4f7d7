package certs

import (
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mholt/acmez/v3/acme"

	"meshnode/mesh"
	"meshnode/node/portable/api"
	"meshnode/store/fsm"
	"meshnode/store/spec"
)

func TestHostsWithoutACertificate(t *testing.T) { synctest.Test(t, hostsWithoutACertificate) }

func hostsWithoutACertificate(t *testing.T) {
	a, root := startNode(t), newRoot(t)
	for name, web := range map[string]spec.Web{
		"auto": {Hosts: []string{"new.shop.dev", "failed.shop.dev", "imported.shop.dev", "intranet", "site.test", "*.shop.app"}}, "manual": {Hosts: []string{"by-hand.shop.dev"}, TLS: spec.TLSManual},
		"off": {Hosts: []string{"off.shop.dev"}, TLS: spec.TLSOff}, "tcp": {},
	} {
		app := spec.App{Name: name, Command: []string{"x"}, Dir: "/", Care: spec.Care{Web: web}}
		if _, err := a.vault.cluster.Propose(t.Context(), fsm.Command{Put: &fsm.Put{App: app, PrevModified: fsm.Any}}); err != nil {
			t.Fatal(err)
		}
	}
	importCert(t, a, root, "imported.shop.dev")
	a.saveText(t.Context(), failuresPrefix+"failed.shop.dev",
		formatRetry(describeError(fmt.Errorf("order: %w", acme.Problem{Type: "x", Detail: "the address\nis private"})),
			time.Now().Add(time.Hour)))
	list, err := a.listCerts(t.Context(), api.Request{}, api.None{})
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, c := range list {
		got = append(got, c.Name+" "+c.Source+" "+c.Error)
	}
	want := []string{"*.shop.app imported the CA wants a TXT record: name a program that adds it (meshnode set acme_dns=<program>), or import a certificate; see: meshnode help cert",
		"by-hand.shop.dev imported none was imported; see: meshnode help cert", "failed.shop.dev acme the address is private; next try: 2000-01-01 01:00 UTC", "imported.shop.dev imported ",
		"intranet imported no CA issues one automatically for such a name: import one; see: meshnode help cert",
		"new.shop.dev acme it is being ordered",
		"site.test imported no CA issues one automatically for such a name: import one; see: meshnode help cert"}
	if !slices.Equal(got, want) {
		t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
	hasWarning := func(text string) bool {
		return slices.ContainsFunc(a.Warnings(), func(w api.Warning) bool { return strings.Contains(w.What, text) })
	}
	if n := len(a.Warnings()); n != 5 || hasWarning("new.shop.dev") ||
		!hasWarning("failed.shop.dev has no certificate: the address is private") {
		t.Errorf("%+v", a.Warnings())
	}
	cert, key := root.issue(func(c *x509.Certificate) {
		c.NotBefore, c.NotAfter = time.Now().AddDate(-1, 0, 0), time.Now().AddDate(0, 0, 13)
	}, "imported.shop.dev")
	if _, err := a.importCert(t.Context(), api.Request{}, api.CertificateRequest{Certificate: cert, Key: key}); err != nil {
		t.Fatal(err)
	}
	synctest.Wait()
	if left := time.Until(a.EarliestExpiry()); a.CountMissing() != 6 || left < 12*24*time.Hour || left > 13*24*time.Hour {
		t.Errorf("%d hosts lack one, and the first expires in %v", a.CountMissing(), left)
	}
	if !hasWarning("the certificate of imported.shop.dev expires at") {
		t.Errorf("nobody is warned before a certificate expires: %+v", a.Warnings())
	}
	a.saveText(t.Context(), failuresPrefix+"failed.shop.dev", "")
	a.saveText(t.Context(), failuresPrefix+"new.shop.dev", "")
	if got := a.loadFailure(a.vault.cluster.State(), "failed.shop.dev"); got != "" {
		t.Errorf("a failure is remembered after success: %s", got)
	}
	if got := describeError(errors.New(strings.Repeat("x", 1000))); len(got) > maxReasonLen+3 {
		t.Errorf("a reason of %d letters", len(got))
	}
}

func TestFailedOrderIsTold(t *testing.T) {
	if !runInNamespace(t) {
		return
	}
	leader := startNode(t)
	leader.vault.cluster.SetMembers(map[string]mesh.Member{})
	ca, roots := newPebble(t)
	leader.roots = roots
	putSite(t, leader, caURL, "nowhere.example.com")
	defer startOrdering(t, leader)()
	failure := func() string {
		return startPeer(t, leader).loadFailure(leader.vault.cluster.State(), "nowhere.example.com")
	}
	if !waitFor(t, time.Minute, func() bool { return failure() != "" }) {
		t.Fatalf("no failure\n%s", ca.text.String())
	}
	if why := failure(); !strings.Contains(why, "nowhere.example.com") || strings.Contains(why, "\n") {
		t.Errorf("it says %q", why)
	}
	if n := ca.countLogged("set INVALID by completed"); n != 1 {
		t.Errorf("one attempt costs %d failures", n)
	}
	locked := func() bool {
		for name := range leader.vault.cluster.State().Secrets {
			if strings.HasPrefix(name, locksPrefix) {
				return true
			}
		}
		return false
	}
	if !waitFor(t, 10*time.Second, func() bool { return !locked() }) {
		t.Error("the lock is held until the next attempt")
	}
}

func acmeProblem(kind, detail string) error {
	return acme.Problem{Type: acme.ProblemTypeNamespace + kind, Detail: detail, Status: 403}
}
