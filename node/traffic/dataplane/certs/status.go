package certs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"
	"time"

	"meshnode/node/portable/api/findings"

	"github.com/mholt/acmez/v3/acme"

	"meshnode/node/portable/api"
	"meshnode/store/fsm"
	"meshnode/store/spec"
)

// failuresPrefix prefixes the secrets that record why a host's order failed, so that every server can report it.
const failuresPrefix = acmePrefix + "failures/"

const (
	expiryWarning = 14 * 24 * time.Hour // warn this long before a certificate expires
	maxReasonLen  = 300                 // runes kept of a CA's error message
	timeLayout    = "2006-01-02 15:04 UTC"
)

// saveText stores a note for the other servers, overwriting any version (fsm.Any). An empty text clears the entry.
func (t *Terminator) saveText(ctx context.Context, name, text string) {
	var err error
	if _, exists := t.vault.cluster.State().Secrets[name]; text != "" {
		_, err = t.vault.putSecret(ctx, name, text, fsm.Any)
	} else if exists {
		_, err = t.vault.deleteSecret(ctx, name, fsm.Any)
	}
	if err != nil && ctx.Err() == nil {
		t.log.Warn("cannot share the certificate order status with other servers", "what", name, "err", err)
	}
}

func formatRetry(reason string, next time.Time) string {
	return reason + "; next try: " + next.UTC().Format(timeLayout)
}

func describeError(err error) string {
	text, urlErr := err.Error(), (*url.Error)(nil)
	if p := (acme.Problem{}); errors.As(err, &p) {
		text = cmp.Or(p.Detail, text)
	} else if errors.As(err, &urlErr) {
		text = fmt.Sprintf("the CA cannot be reached at %s: %s", urlErr.URL, urlErr.Err)
		if urlErr.Timeout() {
			text = fmt.Sprintf("the CA does not answer at %s", urlErr.URL)
		}
	} else if errors.Is(err, context.DeadlineExceeded) {
		text = fmt.Sprintf("the CA has not decided within %s", orderTimeout)
	}
	text = strings.Join(strings.Fields(text), " ")
	if r := []rune(text); len(r) > maxReasonLen {
		text = string(r[:maxReasonLen/2]) + "..." + string(r[len(r)-maxReasonLen/2:]) // the cause comes last
	}
	if p := (acme.Problem{}); errors.As(err, &p) && p.Type == acme.ProblemTypeExternalAccountRequired {
		text += "; give the key id and the MAC key of your account there: meshnode set acme_eab=<key id>:<MAC key>"
	}
	return text
}

// loadFailure returns why the host's last order failed, or "" if it did not.
func (t *Terminator) loadFailure(c *spec.Cluster, host string) string {
	if _, isAdded := c.AddedHosts[host]; isAdded {
		return t.loadRetryState(c, host).describeFailure()
	}
	return t.loadText(c, failuresPrefix+host)
}

// loadText returns a note of saveText, or "".
func (t *Terminator) loadText(c *spec.Cluster, name string) string {
	s, ok := c.Secrets[name]
	if !ok {
		return ""
	}
	text, err := t.vault.decryptSecret(name, s)
	if err != nil {
		return err.Error()
	}
	return text
}

// listMissing returns the app hosts that have no certificate, each with the reason.
func (t *Terminator) listMissing(c *spec.Cluster, served *certTable) []api.Certificate {
	managed := managedHosts(c)
	found := make(map[string]api.Certificate)
	for app := range c.Apps.Pointers() {
		mode := cmp.Or(app.Web.TLS, spec.TLSAuto)
		if !app.Web.IsHTTP() || (mode != spec.TLSAuto && mode != spec.TLSManual) {
			continue
		}
		for _, host := range app.Web.Hosts {
			if served.findCert(host, nil) != nil {
				continue
			}
			entry := api.Certificate{Name: host, Hosts: []string{host}, Source: api.CertificateImported, Error: reasonNotImported}
			switch {
			case mode == spec.TLSManual:
			case managed[host] > 0:
				entry.Source, entry.Error = api.CertificateACME, cmp.Or(t.loadFailure(c, host), reasonPending)
			case strings.HasPrefix(host, "*.") && c.Setting(spec.SettingDNSHook) == "":
				entry.Error = reasonNeedsHook
			default:
				entry.Error = reasonNoCA
			}
			found[host] = entry
		}
	}
	return slices.Collect(maps.Values(found))
}

const reasonNeedsHook = "the CA wants a TXT record: name a program that adds it (meshnode set acme_dns=<program>), " +
	"or import a certificate; see: meshnode help cert"

const (
	reasonPending     = "it is being ordered"
	reasonNotImported = "none was imported; see: meshnode help cert"
	reasonNoCA        = "no CA issues one automatically for such a name: import one; see: meshnode help cert"
)

// CountMissing returns the number of app hosts without a certificate.
func (t *Terminator) CountMissing() int {
	return len(t.listMissing(t.vault.cluster.State(), t.table.Load()))
}

// EarliestExpiry returns the earliest expiry among the served certificates, or the zero time if there are none. Added hosts do not count.
func (t *Terminator) EarliestExpiry() time.Time {
	var first time.Time
	c, served := t.vault.cluster.State(), t.table.Load()
	listed := managedHosts(c)
	for _, sc := range *t.certs.Load() {
		isServed := func(name string) bool { return served.names[name] == sc.keyPair }
		if sc.keyPair == nil || isOnlyForAddedHost(c, listed, sc) || !slices.ContainsFunc(sc.names, isServed) {
			continue
		}
		if at := sc.cert.Leaf.NotAfter; first.IsZero() || at.Before(first) {
			first = at
		}
	}
	return first
}

// Warnings returns problems that need the operator's attention. Each server checks its DNS hook; only the leader checks certificates.
func (t *Terminator) Warnings() []api.Warning {
	c := t.vault.cluster.State()
	out := t.hookWarnings(c)
	if t.vault.cluster.Store.Status().State != "leader" {
		return out
	}
	certs, served := t.readServed(c)
	for _, missing := range t.listMissing(c, served) {
		if missing.Source != api.CertificateACME || t.loadFailure(c, missing.Name) != "" {
			out = append(out, findings.CertificateMissing.New(aboutHost(c, missing.Name), missing.Error))
		}
	}
	return append(out, t.listExpiryWarnings(c, certs, served)...)
}

// aboutHost names the app of a preview's host, which makes the finding a note.
func aboutHost(c *spec.Cluster, host string) findings.About {
	about := findings.Subject(host)
	for app := range c.Apps.Pointers() {
		if app.IsPreview() && slices.Contains(app.Web.Hosts, host) {
			about.App = app.Name
		}
	}
	return about
}

// listExpiryWarnings reports the certificates that expire soon. The first one stands for all added hosts whose renewal fails.
func (t *Terminator) listExpiryWarnings(c *spec.Cluster, certs map[string]storedCert, served *certTable) (out []api.Warning) {
	managed, ca := managedHosts(c), newIssuerFolders(c)
	var added []storedCert
	for _, sc := range certs {
		if sc.keyPair == nil {
			continue
		}
		host, leaf := sc.names[0], sc.cert.Leaf
		isNear := time.Until(leaf.NotAfter) < min(expiryWarning, leaf.NotAfter.Sub(leaf.NotBefore)/4)
		if !isNear || served.findCert(host, nil) != sc.keyPair {
			continue
		}
		if isOnlyForAddedHost(c, managed, sc) {
			if t.isRenewalFailing(c, host) {
				added = append(added, sc)
			}
			continue
		}
		kind, reason := findings.CertificateExpiring, t.loadFailure(c, host)
		switch {
		case sc.isImported():
			kind = findings.ImportExpiring
		case !ca.holds(sc) && managed[host] == 0:
			kind = findings.NotRenewable
		case reason != "":
			kind = findings.RenewalFailing
		}
		out = append(out, kind.New(findings.Subject(host), leaf.NotAfter.UTC().Format(timeLayout), reason))
	}
	if len(added) == 0 {
		return out
	}
	first := slices.MinFunc(added, func(a, b storedCert) int {
		return cmp.Or(a.cert.Leaf.NotAfter.Compare(b.cert.Leaf.NotAfter), cmp.Compare(a.secretName, b.secretName))
	})
	host, expires := first.names[0], first.cert.Leaf.NotAfter.UTC().Format(timeLayout)
	reason := cmp.Or(t.loadFailure(c, host), t.loadText(c, pauseSecret))
	return append(out, findings.RenewalFailing.New(findings.Subject(host), expires, reason))
}
