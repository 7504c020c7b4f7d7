package certs

import (
	"net"
	"testing"
	"time"

	"github.com/caddyserver/certmagic"

	"meshnode/store/spec"
)

// Valid certificates are preferred to expired ones, imported to ordered ones, and exact names to wildcards.
func TestWhichCertificateIsServed(t *testing.T) {
	root := newRoot(t)
	cert := func(name string, modified uint64, expired bool, host string) storedCert {
		p := root.pair(host)
		if expired {
			p.cert.Leaf.NotAfter = time.Now().Add(-time.Minute)
		}
		return storedCert{keyPair: p, secretName: name, modified: modified}
	}
	const host, domain = "www.site.test", "*.site.test"
	ca, imported := acmePrefix+"x.crt", spec.ImportedPrefix+"x"
	expiring := cert(imported, 2, false, host)
	expiring.cert.Leaf.NotBefore, expiring.cert.Leaf.NotAfter = time.Now().Add(-80*24*time.Hour), time.Now().Add(10*24*time.Hour)
	if o := (&orderManager{imports: []storedCert{expiring}}); o.hasImportedCert(host, time.Now()) ||
		!o.hasImportedCert(host, time.Now().Add(-10*24*time.Hour)) {
		t.Error("the CA is not asked before an imported certificate ends, or is while that is good for long")
	}
	for name, c := range map[string]struct{ served, other storedCert }{
		"the host's of the CA's":        {cert(ca, 1, false, host), cert(ca, 2, false, domain)},
		"the host's of the operator's":  {cert(imported, 1, false, host), cert(imported, 2, false, domain)},
		"the operator's for the domain": {cert(imported, 1, false, domain), cert(ca, 2, false, host)},
		"one that is valid":             {cert(imported, 1, false, domain), cert(imported, 2, true, host)},
		"the CA's that is valid":        {cert(ca, 1, false, host), cert(imported, 2, true, domain)},
		"the CA's before an import that ends": {cert(acmePrefix+certmagic.StorageKeys.SiteCert(issuerKey(&spec.Cluster{}), host), 1, false,
			host), expiring},
		"the last import": {cert(imported, 2, false, host), cert(imported, 1, false, host)},
	} {
		table := buildTable(&spec.Cluster{}, map[string]storedCert{"a": c.served, "b": c.other})
		if got := table.findCert("WWW.site.test.", nil); got != c.served.keyPair {
			t.Errorf("%s: another one is served: %v", name, got)
		}
	}
	table := buildTable(&spec.Cluster{}, map[string]storedCert{"a": cert(ca, 1, true, host), "b": cert(ca, 1, false, "shop.test")})
	if got := table.findCert("", &net.TCPAddr{IP: net.IPv4(192, 0, 2, 1)}); got == nil || got.names[0] != "shop.test" {
		t.Errorf("a client that names no host gets %v", got)
	}
	if got := newCertTable(nil).findCert("", nil); got != nil {
		t.Errorf("without a certificate it gets %v", got)
	}
}
