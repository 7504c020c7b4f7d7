package certs

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"meshnode/node/portable/api"
	"meshnode/store/fsm"
	"meshnode/store/spec"
)

// Routes returns the API routes for managing certificates.
func (t *Terminator) Routes() []api.Route {
	return []api.Route{api.OpCertificates.Handle(t.listCerts), api.OpImportCertificate.Handle(t.importCert),
		api.OpDeleteCertificate.Handle(t.deleteImport)}
}

// listCerts returns all certificates and all hosts that lack one, sorted by name.
func (t *Terminator) listCerts(context.Context, api.Request, api.None) ([]api.Certificate, error) {
	c, now := t.vault.cluster.State(), time.Now()
	certs, _ := t.readCerts(c)
	served, listed, ca := buildTable(c, certs), managedHosts(c), newIssuerFolders(c)
	out := t.listMissing(c, served)
	for _, sc := range certs {
		if isOnlyForAddedHost(c, listed, sc) { // host list shows it
			continue
		}
		// List a certificate from a previous CA only while it is still served.
		if sc.keyPair != nil &&
			(sc.isImported() || ca.holds(sc) || served.findCert(sc.names[0], nil) == sc.keyPair) {
			entry := toAPICert(sc, now)
			entry.Error = t.loadFailure(c, entry.Name)
			out = append(out, entry)
		}
	}
	slices.SortFunc(out, func(a, b api.Certificate) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Source, b.Source))
	})
	return out, nil
}

func toAPICert(sc storedCert, now time.Time) api.Certificate {
	leaf := sc.cert.Leaf
	c := api.Certificate{Name: sc.names[0], Hosts: sc.names, Source: api.CertificateImported,
		Issuer:  cmp.Or(leaf.Issuer.CommonName, strings.Join(leaf.Issuer.Organization, " ")),
		Expires: leaf.NotAfter.UTC(), Expired: now.After(leaf.NotAfter)}
	if !sc.isImported() {
		c.Source = api.CertificateACME
	}
	return c
}

// importCert stores a certificate and its key, replacing an earlier import with the same first host.
func (t *Terminator) importCert(ctx context.Context, _ api.Request, r api.CertificateRequest) (api.Certificate, error) {
	now := time.Now()
	p, err := parseKeyPair(r.Certificate, r.Key)
	if err == nil {
		err = p.checkUsable(now)
	}
	if err != nil {
		return api.Certificate{}, api.Errorf(api.CodeInvalid, "", "%s", err)
	}
	if err := t.vault.checkWritable(); err != nil {
		return api.Certificate{}, err
	}
	sc := storedCert{keyPair: p, secretName: spec.ImportedPrefix + p.names[0]}
	if _, err := t.vault.putSecret(ctx, sc.secretName, p.pemText, fsm.Any); err != nil {
		return api.Certificate{}, err
	}
	t.log.Info("imported a certificate", "what", p.names[0])
	return toAPICert(sc, now), nil
}

func (t *Terminator) deleteImport(ctx context.Context, r api.Request, _ api.None) (api.Certificate, error) {
	host, now := normalizeHost(r.Param("host")), time.Now()
	certs, _ := t.readCerts(t.vault.cluster.State())
	sc, ok := certs[spec.ImportedPrefix+host]
	if !ok {
		for _, other := range certs {
			if other.keyPair != nil && !other.isImported() && other.names[0] == host {
				return api.Certificate{}, api.Errorf(api.CodeConflict, "remove the host from the app, or set tls: off for the app",
					"the certificate for %s was not imported: the cluster orders and renews it as long as an app names the host", host)
			}
			if other.keyPair != nil && slices.Contains(other.names, host) {
				return api.Certificate{}, api.Errorf(api.CodeNotFound, "meshnode cert delete "+other.names[0],
					"the certificate for %s is that of %s, with %d hosts", host, other.names[0], len(other.names))
			}
		}
		return api.Certificate{}, api.Errorf(api.CodeNotFound, "see: meshnode cert list", "there is no certificate for %q", host)
	}
	out := api.Certificate{Name: host, Source: api.CertificateImported}
	if sc.keyPair != nil {
		out = toAPICert(sc, now)
	}
	_, err := t.vault.deleteSecret(ctx, sc.secretName, fsm.Any)
	if errors.Is(err, errConflict) { // already deleted
		err = nil
	}
	return out, err
}
