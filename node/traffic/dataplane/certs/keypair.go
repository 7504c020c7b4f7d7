package certs

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

type keyPair struct {
	cert    tls.Certificate
	names   []string // lowercase DNS names, then IP addresses
	pemText string   // leaf, chain and key
}

const (
	pemTypeCert = "CERTIFICATE"
	pemTypeKey  = "PRIVATE KEY" // suffix of all private key types
)

// parseKeyPair parses a PEM chain, in any order, and its key. Errors are worded for the operator and never quote the input.
func parseKeyPair(chain, key string) (*keyPair, error) {
	certs, keys := decodePEM(chain), decodePEM(key)
	switch {
	case len(certs) == 0 && len(keys) == 0:
		return nil, errors.New("neither file is PEM text (-----BEGIN ...); to convert a .pfx: openssl pkcs12 -in site.pfx -nodes")
	case hasBlock(keys, pemTypeCert) && !hasBlock(keys, pemTypeKey) && hasBlock(certs, pemTypeKey):
		return nil, errors.New("the files are in the wrong order: the certificate comes first, then the key")
	case !hasBlock(certs, pemTypeCert):
		return nil, errors.New("there is no certificate in the first file (-----BEGIN CERTIFICATE-----)")
	case !hasBlock(keys, pemTypeKey):
		return nil, errors.New("there is no private key in the second file (-----BEGIN PRIVATE KEY-----)")
	}
	certs = slices.DeleteFunc(certs, func(b *pem.Block) bool { return b.Type != pemTypeCert })
	i := slices.IndexFunc(keys, func(b *pem.Block) bool { return strings.HasSuffix(b.Type, pemTypeKey) })
	if b := keys[i]; strings.Contains(b.Type, "ENCRYPTED") || b.Headers["DEK-Info"] != "" {
		return nil, errors.New("the key is protected by a passphrase, which nobody could type at a start; take it off: " +
			"openssl pkey -in key.pem -out plain.pem")
	}
	return assembleKeyPair(certs, keys[i])
}

// assembleKeyPair finds the leaf certificate that matches key and orders the chain from leaf to root.
func assembleKeyPair(certs []*pem.Block, key *pem.Block) (*keyPair, error) {
	keyPEM := pem.EncodeToMemory(key)
	for i, b := range certs {
		cert, err := tls.X509KeyPair(pem.EncodeToMemory(b), keyPEM)
		if err != nil && strings.Contains(err.Error(), "does not match") {
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("the certificate or its key cannot be read: %s", strings.TrimPrefix(err.Error(), "tls: "))
		}
		p := &keyPair{cert: cert, names: certHosts(cert.Leaf)}
		last, rest := cert.Leaf, slices.Delete(slices.Clone(certs), i, i+1)
		text := pem.EncodeToMemory(b)
		for len(rest) > 0 {
			next := slices.IndexFunc(rest, func(b *pem.Block) bool { return isSignedBy(last, b.Bytes) })
			if next < 0 {
				break
			}
			p.cert.Certificate = append(p.cert.Certificate, rest[next].Bytes)
			text = append(text, pem.EncodeToMemory(rest[next])...)
			last, _ = x509.ParseCertificate(rest[next].Bytes)
			rest = slices.Delete(rest, next, next+1)
		}
		p.pemText = string(append(text, keyPEM...))
		return p, nil
	}
	return nil, errors.New("the key does not belong to the certificate; compare: openssl x509 -in cert.pem -noout -pubkey; " +
		"openssl pkey -in key.pem -pubout")
}

func isSignedBy(cert *x509.Certificate, parentDER []byte) bool {
	parent, err := x509.ParseCertificate(parentDER)
	return err == nil && cert.CheckSignatureFrom(parent) == nil
}

// checkUsable returns an error if clients would reject the certificate.
func (p *keyPair) checkUsable(now time.Time) error {
	leaf := p.cert.Leaf
	switch {
	case now.After(leaf.NotAfter):
		return fmt.Errorf("the certificate expired at %s; get another one", leaf.NotAfter.UTC().Format(timeLayout))
	case now.Before(leaf.NotBefore):
		return fmt.Errorf("the certificate is valid from %s on; is this server's clock right?", leaf.NotBefore.UTC().Format(timeLayout))
	case len(p.names) == 0:
		return fmt.Errorf("the certificate names no host (subjectAltName); browsers do not look at its subject %q", leaf.Subject.CommonName)
	case len(leaf.ExtKeyUsage) > 0 && !slices.Contains(leaf.ExtKeyUsage, x509.ExtKeyUsageServerAuth) &&
		!slices.Contains(leaf.ExtKeyUsage, x509.ExtKeyUsageAny):
		return errors.New("the certificate is not made for servers (extendedKeyUsage serverAuth)")
	case len(p.cert.Certificate) == 1 && len(leaf.IssuingCertificateURL) > 0: // the CA expects servers to send its intermediate
		return fmt.Errorf("the chain is missing: the certificate of the issuer %q must follow; give that file too (ca_bundle.crt, "+
			"chain.pem), or fullchain.pem in place of both", leaf.Issuer.CommonName)
	}
	return nil
}

func certHosts(leaf *x509.Certificate) []string {
	var out []string
	for _, name := range leaf.DNSNames {
		out = append(out, normalizeHost(name))
	}
	for _, ip := range leaf.IPAddresses {
		out = append(out, ip.String())
	}
	return out
}

func decodePEM(text string) []*pem.Block {
	var out []*pem.Block
	for rest := []byte(text); ; {
		b, more := pem.Decode(rest)
		if b == nil {
			return out
		}
		out, rest = append(out, b), more
	}
}

func hasBlock(blocks []*pem.Block, kind string) bool {
	return slices.ContainsFunc(blocks, func(b *pem.Block) bool { return strings.HasSuffix(b.Type, kind) })
}
