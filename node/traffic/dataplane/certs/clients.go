package certs

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"slices"

	"meshnode/store/spec"
)

// clientCACache indexes the hosts that request client certificates. It is rebuilt when the cluster configuration changes.
type clientCACache struct {
	config *spec.Cluster
	hosts  map[string]*x509.CertPool // acceptable CAs, advertised so that clients can pick a certificate
}

// findClientCAs returns the CAs for a host's client certificates, or nil if the host requests none.
func (t *Terminator) findClientCAs(host string) *x509.CertPool {
	if t.vault.cluster == nil {
		return nil
	}
	c := t.vault.cluster.State()
	cache := t.clientCAs.Load()
	if cache == nil || cache.config != c {
		cache = &clientCACache{config: c, hosts: make(map[string]*x509.CertPool)}
		for _, app := range c.Apps.All() {
			if app.Web.ClientCA == "" {
				continue
			}
			for _, h := range app.Web.Hosts {
				if cache.hosts[h] == nil {
					cache.hosts[h] = x509.NewCertPool()
				}
				cache.hosts[h].AppendCertsFromPEM([]byte(app.Web.ClientCA))
			}
		}
		t.clientCAs.Store(cache)
	}
	host = normalizeHost(host)
	if pool := cache.hosts[host]; pool != nil {
		return pool
	}
	if added, isAdded := c.AddedHosts[host]; isAdded && len(cache.hosts) > 0 {
		return cache.hosts[c.SiteOf(added.App).Host]
	}
	return cache.hosts[spec.Wildcard(host)]
}

// newClientAuthConfig returns a config that requests a client certificate. It is verified per request instead of here, because apps may
// share a host and a rejected client should see the reason. Session resumption is off because it would omit the certificate.
func (t *Terminator) newClientAuthConfig(pool *x509.CertPool) *tls.Config {
	return &tls.Config{MinVersion: tls.VersionTLS12, NextProtos: []string{protocolHTTP2, protocolHTTP}, DynamicRecordSizingDisabled: true,
		GetCertificate: t.getCertificate, ClientAuth: tls.RequestClientCert, ClientCAs: pool, SessionTicketsDisabled: true}
}

// ClientCerts returns the chain that the client has shown, in DER.
func (c *Conn) ClientCerts() (chain [][]byte) {
	for _, cert := range c.ConnectionState().PeerCertificates {
		chain = append(chain, cert.Raw)
	}
	return chain
}

// VerifyClientCert reports whether a client's chain leads to a CA in caPEM, and returns its certificate as an RFC 9440 header for workers.
func VerifyClientCert(der [][]byte, caPEM string) (header string, ok bool) {
	chain, err := x509.ParseCertificates(slices.Concat(der...))
	if err != nil || len(chain) == 0 {
		return "", false
	}
	roots, intermediates := x509.NewCertPool(), x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(caPEM))
	for _, cert := range chain[1:] {
		intermediates.AddCert(cert)
	}
	_, err = chain[0].Verify(x509.VerifyOptions{Roots: roots, Intermediates: intermediates,
		KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}})
	return ":" + base64.StdEncoding.EncodeToString(chain[0].Raw) + ":", err == nil
}
