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

	"meshnode/node/api/findings"

	"github.com/mholt/acmez/v3/acme"

	"meshnode/node/api"
	"meshnode/store/fsm"
	"meshnode/store/spec"
)

// failuresPrefix begins the names of secrets that say why no certificate was given for a host, so that every server can tell.
const failuresPrefix = acmePrefix + "failures/"

const (
	soon      = 14 * 24 * time.Hour // before a certificate expires there is a warning
	maxReason = 300                 // letters of a CA's reason that are kept
	minute    = "2006-01-02 15:04 UTC"
)

// fail keeps why no certificate was given for a host; empty when one was given.
func (t *Terminator) fail(ctx context.Context, host, why string) {
	name, err := failuresPrefix+host, error(nil)
	if _, known := t.vault.cluster.State().Secrets[name]; why != "" {
		_, err = t.vault.put(ctx, name, why, fsm.Any)
	} else if known {
		_, err = t.vault.drop(ctx, name, fsm.Any)
	}
	if err != nil && ctx.Err() == nil {
		t.log.Warn("other servers do not hear how an order went", "what", host, "err", err)
	}
}

// untilNext says what is wrong, and when it is tried again.
func untilNext(why string, next time.Time) string {
	return why + "; next try: " + next.UTC().Format(minute)
}

// reasonOf is what the CA says, or else what is wrong with reaching it, in one line.
func reasonOf(err error) string {
	text, failed := err.Error(), (*url.Error)(nil)
	if p := (acme.Problem{}); errors.As(err, &p) {
		text = cmp.Or(p.Detail, text)
	} else if errors.As(err, &failed) {
		text = fmt.Sprintf("the CA cannot be reached at %s: %s", failed.URL, failed.Err)
		if failed.Timeout() {
			text = fmt.Sprintf("the CA does not answer at %s", failed.URL)
		}
	} else if errors.Is(err, context.DeadlineExceeded) {
		text = fmt.Sprintf("the CA has not decided within %s", orderLimit)
	}
	text = strings.Join(strings.Fields(text), " ")
	if r := []rune(text); len(r) > maxReason {
		text = string(r[:maxReason/2]) + "..." + string(r[len(r)-maxReason/2:]) // the cause comes last
	}
	if p := (acme.Problem{}); errors.As(err, &p) && p.Type == acme.ProblemTypeExternalAccountRequired {
		text += "; give the key id and the MAC key of your account there: meshnode set acme_eab=<key id>:<MAC key>"
	}
	return text
}

// failure is why no certificate was given for a host when it was last asked for; empty = nothing is wrong.
func (t *Terminator) failure(c *spec.Cluster, host string) string {
	s, ok := c.Secrets[failuresPrefix+host]
	if !ok {
		return ""
	}
	text, err := t.vault.open(failuresPrefix+host, s)
	if err != nil {
		return err.Error()
	}
	return text
}

// lacking lists the hosts of apps that there is no certificate for, with the reason.
func (t *Terminator) lacking(c *spec.Cluster, known map[string]kept) []api.Certificate {
	now, ordered := tableOf(c, known), hostsOf(c)
	found := make(map[string]api.Certificate)
	for app := range c.Apps.Shared() {
		mode := cmp.Or(app.Web.TLS, spec.TLSAuto)
		if !app.Web.HTTP() || mode != spec.TLSAuto && mode != spec.TLSManual {
			continue
		}
		for _, host := range app.Web.Hosts {
			if now.find(host, nil) != nil {
				continue
			}
			lack := api.Certificate{Name: host, Hosts: []string{host}, Source: api.CertificateImported, Error: "none was imported; see: meshnode help cert"}
			switch {
			case mode == spec.TLSManual:
			case ordered[host] > 0:
				lack.Source, lack.Error = api.CertificateACME, cmp.Or(t.failure(c, host), beingOrdered)
			case strings.HasPrefix(host, "*.") && c.Setting(spec.SettingDNSHook) == "":
				lack.Error = needsHook
			default:
				lack.Error = "a CA gives none for such a name by itself: import one; see: meshnode help cert"
			}
			found[host] = lack
		}
	}
	return slices.Collect(maps.Values(found))
}

// needsHook is the reason why a wildcard has no certificate without the DNS hook.
const needsHook = "the CA wants a TXT record: name a program that adds it (meshnode set acme_dns=<program>), " +
	"or import a certificate; see: meshnode help cert"

// beingOrdered is the reason why there is no certificate yet when nothing is wrong.
const beingOrdered = "it is being ordered"

// Missing is how many hosts of apps have no certificate (count).
func (t *Terminator) Missing() int {
	return len(t.lacking(t.vault.cluster.State(), *t.known.Load()))
}

// Expiry is when the first of the certificates that are served expires; the zero time where there is none.
func (t *Terminator) Expiry() time.Time {
	var first time.Time
	for _, p := range t.table.Load().names {
		if at := p.cert.Leaf.NotAfter; first.IsZero() || at.Before(first) {
			first = at
		}
	}
	return first
}

// Warnings are what operators should see to. The leader reports on the certificates, each server on its DNS hook.
func (t *Terminator) Warnings() []api.Warning {
	c := t.vault.cluster.State()
	out := t.hookWarnings(c)
	if t.vault.cluster.Store.Status().State != "leader" {
		return out
	}
	known, _ := t.read(c)
	for _, l := range t.lacking(c, known) {
		if l.Source != api.CertificateACME || t.failure(c, l.Name) != "" {
			out = append(out, findings.CertificateMissing.New(findings.Subject(l.Name), l.Error))
		}
	}
	now, ordered := tableOf(c, known), hostsOf(c)
	for _, k := range known {
		if k.pair == nil || now.find(k.names[0], nil) != k.pair { // another has taken its place
			continue
		}
		leaf := k.cert.Leaf
		if life := leaf.NotAfter.Sub(leaf.NotBefore); time.Until(leaf.NotAfter) < min(soon, life/4) {
			kind, why := findings.CertificateExpiring, t.failure(c, k.names[0])
			switch {
			case k.imported():
				kind = findings.ImportExpiring
			case !k.of(c) && ordered[k.names[0]] == 0:
				kind = findings.NotRenewable
			case why != "":
				kind = findings.RenewalFailing
			}
			out = append(out, kind.New(findings.Subject(k.names[0]), leaf.NotAfter.UTC().Format(minute), why))
		}
	}
	return out
}
