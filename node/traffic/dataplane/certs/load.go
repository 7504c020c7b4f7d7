package certs

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/caddyserver/certmagic"

	"meshnode/store/spec"
)

// storedCert is a certificate loaded from the cluster configuration.
type storedCert struct {
	*keyPair   // nil if unreadable
	secretName string
	modified   uint64    // configuration index of the last write
	sealed     [2]string // encrypted certificate and key; rotating the cluster key changes only this field
}

func (sc storedCert) isImported() bool { return strings.HasPrefix(sc.secretName, spec.ImportedPrefix) }

// issuerFolders are the beginnings of the names of one CA's certificates.
type issuerFolders struct{ listed, added string }

func newIssuerFolders(c *spec.Cluster) issuerFolders {
	issuer := issuerKey(c)
	return issuerFolders{listed: acmePrefix + certmagic.StorageKeys.CertsPrefix(issuer) + "/", added: addedCertSecret(issuer, "")}
}

func (f issuerFolders) holds(sc storedCert) bool {
	return strings.HasPrefix(sc.secretName, f.listed) || strings.HasPrefix(sc.secretName, f.added)
}

// Run reloads the certificates whenever the cluster configuration changes, until ctx is done.
func (t *Terminator) Run(ctx context.Context) {
	for changes := t.vault.cluster.Store.Watch(ctx); sleepOrChange(ctx, changes, checkInterval); {
		t.Load()
	}
}

type loadState struct {
	tickets string    // encrypted session ticket keys
	issuer  string    // storage name of the CA that the table was built for
	builtAt time.Time // when the certificate table was built
}

// Load installs the certificates and session ticket keys from the cluster configuration. Call it once before accepting connections, so that
// the first clients are not refused; Run calls it from then on.
func (t *Terminator) Load() {
	c := t.vault.cluster.State()
	if s := c.Secrets[ticketsSecret]; s.Text != t.loaded.tickets {
		t.loaded.tickets = s.Text
		keys, err := t.vault.decryptSecret(ticketsSecret, s)
		if err == nil {
			err = t.setTicketKeys(keys)
		}
		if err != nil {
			t.log.Warn("cannot resume TLS sessions from other servers", "err", err)
		}
	}
	certs, changed := t.readCerts(c)
	t.certs.Store(&certs)
	if ca := issuerKey(c); changed || ca != t.loaded.issuer || time.Since(t.loaded.builtAt) >= checkInterval { // recheck expiry
		t.loaded.issuer, t.loaded.builtAt = ca, time.Now()
		t.table.Store(buildTable(c, certs))
	}
	t.loadedIndex.Store(c.Index)
}

// readServed returns the certificates in c and their table. Unless Load lags, that costs nothing, however many they are.
func (t *Terminator) readServed(c *spec.Cluster) (map[string]storedCert, *certTable) {
	if t.loadedIndex.Load() == c.Index {
		return *t.certs.Load(), t.table.Load()
	}
	certs, _ := t.readCerts(c)
	return certs, buildTable(c, certs)
}

// readCerts returns the certificates in c by secret name, and whether they changed since the last Load. Unchanged entries are reused.
func (t *Terminator) readCerts(c *spec.Cluster) (next map[string]storedCert, changed bool) {
	certs := *t.certs.Load()
	next = make(map[string]storedCert, len(certs))
	added := addedCertReader{vault: &t.vault, config: c, chains: make(map[string][][]byte)}
	for name := range c.Secrets {
		key, ok := keySecretName(name)
		if !ok {
			continue
		}
		old, modified := certs[name], max(c.Secrets[name].Modified, c.Secrets[key].Modified)
		sealed := [2]string{c.Secrets[name].Text, c.Secrets[key].Text}
		if old.sealed == sealed {
			next[name] = old
			continue
		}
		var p *keyPair
		var err error
		if strings.HasPrefix(name, addedCertsPrefix) {
			p, err = added.read(name)
		} else {
			p, err = t.loadKeyPair(c, name, key)
		}
		switch {
		case err != nil && old.keyPair != nil && !old.isImported(): // mid-renewal: the new key is stored just before its certificate
			next[name] = old
			continue
		case errors.Is(err, errNoChain): // a restore brings it later
			continue
		case err != nil:
			t.log.Warn("a certificate cannot be served; if that lasts, import it again", "what", name, "err", err)
		}
		changed, next[name] = true, storedCert{p, name, modified, sealed}
	}
	return next, changed || len(next) != len(certs)
}

// keySecretName maps a certificate's secret to its key's secret, which is the same for imports and added hosts. ok is false for
// other secrets.
func keySecretName(name string) (key string, ok bool) {
	if strings.HasPrefix(name, spec.ImportedPrefix) || strings.HasPrefix(name, addedCertsPrefix) {
		return name, true
	}
	if strings.HasPrefix(name, spec.HostSecretPrefix) {
		return "", false
	}
	site, ok := strings.CutSuffix(name, ".crt")
	return site + ".key", ok && strings.HasPrefix(name, acmePrefix)
}

func (t *Terminator) loadKeyPair(c *spec.Cluster, name, key string) (*keyPair, error) {
	certPEM, err := t.vault.decryptSecret(name, c.Secrets[name])
	if err != nil {
		return nil, err
	}
	keyPEM, err := t.vault.decryptSecret(key, c.Secrets[key])
	if err != nil {
		return nil, err
	}
	return parseKeyPair(certPEM, keyPEM)
}

// isExpiring reports whether the certificate is in the last sixth of its lifetime, by when tools like certbot would have renewed it.
func (sc storedCert) isExpiring(now time.Time) bool {
	leaf := sc.cert.Leaf
	return now.After(leaf.NotAfter.Add(-leaf.NotAfter.Sub(leaf.NotBefore) / 6))
}

// buildTable selects the certificate for each name. In order of preference: imported and not expiring (even a wildcard), from the current
// CA, imported but expiring, from a previous CA (possibly a test CA), expired. Within a rank, the most recently stored wins.
func buildTable(c *spec.Cluster, certs map[string]storedCert) *certTable {
	var all []storedCert
	for _, sc := range certs {
		if sc.keyPair != nil {
			all = append(all, sc)
		}
	}
	now, ca := time.Now(), newIssuerFolders(c)
	rank := func(sc storedCert) int {
		switch {
		case now.After(sc.cert.Leaf.NotAfter):
			return 0
		case sc.isImported() && !sc.isExpiring(now):
			return 4
		case ca.holds(sc):
			return 3
		case sc.isImported():
			return 2
		}
		return 1
	}
	ranks := make(map[*keyPair]int, len(all))
	for _, sc := range all {
		ranks[sc.keyPair] = rank(sc)
	}
	slices.SortFunc(all, func(a, b storedCert) int {
		return cmp.Or(cmp.Compare(ranks[a.keyPair], ranks[b.keyPair]), cmp.Compare(a.modified, b.modified))
	})
	pairs := make([]*keyPair, len(all))
	var fallback *keyPair
	for i, sc := range all {
		pairs[i] = sc.keyPair
		if !sc.isCompact() { // a client that names no host must not learn a customer's
			fallback = sc.keyPair
		}
	}
	t := newCertTable(pairs)
	t.rank, t.fallback = ranks, fallback
	return t
}
