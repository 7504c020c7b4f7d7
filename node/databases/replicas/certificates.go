package replicas

import (
	"cmp"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"net/netip"
	"time"
)

// NewAuthority returns the certificate and key of a new CA, as PEM.
func NewAuthority() (string, error) {
	template := &x509.Certificate{Subject: pkix.Name{CommonName: "meshnode replicas"}, KeyUsage: x509.KeyUsageCertSign, IsCA: true}
	return signCertificate(template, nil)
}

// IssueCertificate returns a member's certificate with its key, and the CA's without. Its name is the user that it logs in as.
func IssueCertificate(authority string, addresses ...netip.Addr) (identity, root string, _ error) {
	ca, err := tls.X509KeyPair([]byte(authority), []byte(authority))
	if err != nil {
		return "", "", err
	}
	template := &x509.Certificate{Subject: pkix.Name{CommonName: "postgres"}, KeyUsage: x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}}
	for _, ip := range addresses {
		template.IPAddresses = append(template.IPAddresses, ip.AsSlice())
	}
	identity, err = signCertificate(template, &ca)
	return identity, encodePEM("CERTIFICATE", ca.Leaf.Raw), err
}

// signCertificate sets no real end (RFC 5280, 4.1.2.5), because only an operator with root could renew it.
func signCertificate(template *x509.Certificate, ca *tls.Certificate) (string, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return "", err
	}
	template.NotBefore, template.NotAfter = time.Unix(0, 0), time.Date(9999, time.December, 31, 23, 59, 59, 0, time.UTC)
	template.BasicConstraintsValid = true
	ca = cmp.Or(ca, &tls.Certificate{Leaf: template, PrivateKey: key})
	certificate, err := x509.CreateCertificate(rand.Reader, template, ca.Leaf, key.Public(), ca.PrivateKey)
	keyBytes, keyErr := x509.MarshalPKCS8PrivateKey(key)
	return encodePEM("CERTIFICATE", certificate) + encodePEM("PRIVATE KEY", keyBytes), cmp.Or(err, keyErr)
}

func encodePEM(kind string, data []byte) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: data}))
}
