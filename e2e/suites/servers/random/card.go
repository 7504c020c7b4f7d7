package random

import (
	"crypto/tls"
	"path/filepath"
	"testing"
	"time"

	"meshnode/e2e/lab"
)

// Files of the certificate that serves as both the site's and its clients' certificate.
const (
	certFile    = "cert.pem"
	certKeyFile = "key.pem"
)

// newMutualTLS writes a self-signed certificate for a site and returns the TLS configuration for its clients.
func newMutualTLS(t testing.TB, dir, name string) *tls.Config {
	t.Helper()
	roots := lab.SelfSignedFor(t, 90*24*time.Hour, dir, name)
	pair, err := tls.LoadX509KeyPair(filepath.Join(dir, certFile), filepath.Join(dir, certKeyFile))
	if err != nil {
		t.Fatal(err)
	}
	return &tls.Config{RootCAs: roots, ServerName: name, Certificates: []tls.Certificate{pair}}
}
