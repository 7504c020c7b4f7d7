package api

import (
	"time"
)

// Sources of certificates.
const (
	CertificateImported = "imported" // CertificateImported is supplied by an operator.
	CertificateACME     = "acme"     // CertificateACME is ordered and renewed by the cluster.
)

// Certificate is a site's certificate, issued or pending.
type Certificate struct {
	Name    string    `json:"name"`             // its first host
	Hosts   []string  `json:"hosts"`            // all hosts that it covers
	Source  string    `json:"source"`           // CertificateImported or CertificateACME
	Issuer  string    `json:"issuer"`           // the CA's name
	Expires time.Time `json:"expires,omitzero"` // when it expires; nil = not issued yet
	Expired bool      `json:"expired"`          // by the responding node's clock
	Error   string    `json:"error"`            // why it is missing or was not renewed; empty otherwise
}

// CertificateRequest imports a certificate.
type CertificateRequest struct {
	Certificate string `json:"certificate"` // PEM, with its chain
	Key         string `json:"key"`         // PEM: a secret
}

// note adds the host to the pending audit entry.
func (c Certificate) note(audit *draft) { audit.note("host", c.Name) }

// filled makes nil Hosts encode as [] instead of null.
func (c Certificate) filled() Certificate {
	if c.Hosts == nil {
		c.Hosts = []string{}
	}
	return c
}
