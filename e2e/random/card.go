package random

import (
	"crypto/tls"
	"path/filepath"
	"testing"
	"time"

	"meshnode/e2e/lab"
)

// Files of the certificate that a site has, and that its clients show too.
const (
	cardFile    = "cert.pem"
	cardKeyFile = "key.pem"
)

// newCard writes a certificate for a site, which is its own authority, and returns what its clients need.
func newCard(t testing.TB, dir, name string) *tls.Config {
	t.Helper()
	roots := lab.SelfSignedFor(t, 90*24*time.Hour, dir, name)
	pair, err := tls.LoadX509KeyPair(filepath.Join(dir, cardFile), filepath.Join(dir, cardKeyFile))
	if err != nil {
		t.Fatal(err)
	}
	return &tls.Config{RootCAs: roots, ServerName: name, Certificates: []tls.Certificate{pair}}
}
