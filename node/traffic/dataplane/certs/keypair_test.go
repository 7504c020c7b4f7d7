package certs

import (
	"crypto/x509"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestReadPair(t *testing.T) {
	root := newRoot(t)
	middle := root.issuer("middle")
	published := func(c *x509.Certificate) { c.IssuingCertificateURL = []string{"http://ca.example/middle.crt"} }
	cert, key := middle.issue(published, "Shop.example.com", "*.example.org", "192.0.2.1")
	_, other := middle.issue(nil, "shop.example.com")
	expired, expiredKey := root.issue(func(c *x509.Certificate) {
		c.NotBefore, c.NotAfter = time.Unix(1_000_000_000, 0), time.Unix(1_100_000_000, 0)
	}, "a.example.com")
	early, earlyKey := root.issue(func(c *x509.Certificate) {
		c.NotBefore, c.NotAfter = time.Now().Add(time.Hour), time.Now().Add(2*time.Hour)
	}, "a.example.com")
	nameless, namelessKey := root.issue(nil)
	client, clientKey := root.issue(func(c *x509.Certificate) { c.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth} },
		"a.example.com")
	private, privateKey := root.issue(nil, "a.example.com")
	chain := pemOf(middle.cert)
	for name, c := range map[string]struct {
		cert, key string
		want      string // part of the error; "" = accepted
	}{
		"with its chain":           {cert + chain, key, ""},
		"chain first":              {chain + cert, key, ""},
		"of a CA of one's own":     {private, privateKey, ""},
		"text around the blocks":   {"subject=x\r\n" + private, "\n" + privateKey + "\n", ""},
		"both in both":             {key + cert + chain, key + cert + chain, ""},
		"key of another":           {cert + chain, other, "does not belong to the certificate"},
		"wrong order of files":     {key, cert + chain, "wrong order"},
		"certificate twice":        {cert, cert, "no private key in the second"},
		"key twice":                {key, key, "no certificate in the first"},
		"no PEM":                   {"\x30\x82", "\x30\x82", "neither file is PEM"},
		"chain missing":            {cert, key, `the chain is missing: the certificate of the issuer "middle" must follow`},
		"chain of another":         {cert + pemOf(root.issuer("else").cert), key, "the chain is missing"},
		"expired":                  {expired, expiredKey, "expired at 2004-11-09"},
		"not valid yet":            {early, earlyKey, "is valid from"},
		"no name":                  {nameless, namelessKey, `names no host (subjectAltName); browsers do not look at its subject "site"`},
		"of a client":              {client, clientKey, "not made for servers"},
		"key with a passphrase":    {cert, "-----BEGIN ENCRYPTED PRIVATE KEY-----\nAAAA\n-----END ENCRYPTED PRIVATE KEY-----\n", "passphrase"},
		"key damaged":              {private, "-----BEGIN PRIVATE KEY-----\nAAAA\n-----END PRIVATE KEY-----\n", "cannot be read"},
		"key with an old password": {cert, "-----BEGIN RSA PRIVATE KEY-----\nDEK-Info: AES-128-CBC,00\n\nAAAA\n-----END RSA PRIVATE KEY-----\n", "passphrase"},
	} {
		p, err := parseKeyPair(c.cert, c.key)
		if err == nil {
			err = p.checkUsable(time.Now())
		}
		if (c.want == "" && err != nil) ||
			(c.want != "" &&
				(err == nil || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "\n"))) {
			t.Errorf("%s: %v, want %q", name, err, c.want)
		}
	}
	p, err := parseKeyPair(chain+cert, key)
	if err != nil || !slices.Equal(p.names, []string{"shop.example.com", "*.example.org", "192.0.2.1"}) || len(p.cert.Certificate) != 2 {
		t.Fatalf("%v, %v", p, err)
	}
	again, err := parseKeyPair(p.pemText, p.pemText)
	if err != nil || again.pemText != p.pemText || len(again.cert.Certificate) != 2 {
		t.Errorf("what is kept is read as something else: %v", err)
	}
}
