package certfile

import (
	"bytes"
	"crypto"
	"crypto/x509"
	"encoding/asn1"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"software.sslmate.com/src/go-pkcs12"

	"meshnode/node/portable/text/plaintext"
)

const (
	blockCert = "CERTIFICATE"
	blockKey  = "PRIVATE KEY" // suffix of the PEM type of every private key
)

// File is an operator's file with a certificate, part of its chain, or the private key.
type File struct {
	Name string
	Data []byte
}

// collector accumulates certificates and keys in the order in which they are read.
type collector struct {
	certs [][]byte // DER
	keys  []crypto.PrivateKey
}

// ReadFiles extracts a certificate chain and its key from files and returns both as PEM. It accepts PEM (however an editor saved it), DER,
// PKCS#7 and PKCS#12; password is for PKCS#12. Errors are worded for the operator and never include file contents.
func ReadFiles(files []File, password string) (chain, key string, err error) {
	var all collector
	for _, f := range files {
		if err := all.readFile(f, password); err != nil {
			return "", "", fmt.Errorf("%s %w", f.Name, err)
		}
	}
	names := make([]string, len(files))
	for i, f := range files {
		names[i] = f.Name
	}
	switch where := strings.Join(names, ", "); {
	case len(all.certs) == 0:
		return "", "", fmt.Errorf("there is no certificate in %s; give its file too, the CA has sent it", where)
	case len(all.keys) == 0:
		return "", "", fmt.Errorf("there is no private key in %s; give its file too, it was made together with the request to the CA",
			where)
	}
	for _, der := range all.certs {
		chain += string(pem.EncodeToMemory(&pem.Block{Type: blockCert, Bytes: der}))
	}
	der, err := x509.MarshalPKCS8PrivateKey(all.matchingKey())
	if err != nil {
		return "", "", fmt.Errorf("the private key is of a kind that browsers do not know: %w", err)
	}
	return chain, string(pem.EncodeToMemory(&pem.Block{Type: blockKey, Bytes: der})), nil
}

// matchingKey returns the key that matches one of the certificates, or else the first key.
func (c *collector) matchingKey() crypto.PrivateKey {
	for _, key := range c.keys {
		signer, ok := key.(crypto.Signer)
		if !ok {
			continue
		}
		public, ok := signer.Public().(interface{ Equal(crypto.PublicKey) bool })
		if ok && slices.ContainsFunc(c.certs, func(der []byte) bool {
			cert, err := x509.ParseCertificate(der)
			return err == nil && public.Equal(cert.PublicKey)
		}) {
			return key
		}
	}
	return c.keys[0]
}

var (
	pemBegin    = regexp.MustCompile(`-----BEGIN ([A-Z0-9 ]+)-----`)
	linePadding = regexp.MustCompile(`(?m)^[\t ]+|[\t ]+$`)
)

func (c *collector) readFile(f File, password string) error {
	text := plaintext.ToUTF8(f.Data)
	if !bytes.Contains(text, []byte("-----BEGIN ")) {
		if decoded, err := base64.StdEncoding.DecodeString(strings.Join(strings.Fields(string(text)), "")); err == nil && len(decoded) > 0 {
			return c.readBinary(decoded, f.Name, password)
		}
		return c.readBinary(f.Data, f.Name, password)
	}
	text = bytes.ReplaceAll(text, []byte(`\n`), []byte("\n")) // newlines escaped as in environment variables and JSON
	text = bytes.ReplaceAll(bytes.ReplaceAll(text, []byte("\r\n"), []byte("\n")), []byte("\r"), []byte("\n"))
	text = linePadding.ReplaceAll(text, nil)
	for matches := pemBegin.FindAllSubmatchIndex(text, -1); len(matches) > 0; matches = matches[1:] {
		kind, end := string(text[matches[0][2]:matches[0][3]]), len(text)
		if len(matches) > 1 {
			end = matches[1][0]
		}
		b, _ := pem.Decode(text[matches[0][0]:end])
		if b == nil {
			return fmt.Errorf("is damaged: what begins with -----BEGIN %s----- is cut off or changed; copy it again", kind)
		}
		if err := c.readPEMBlock(b, f.Name); err != nil {
			return err
		}
	}
	return nil
}

func (c *collector) readPEMBlock(b *pem.Block, name string) error {
	switch {
	case strings.Contains(b.Type, "ENCRYPTED") || b.Headers["DEK-Info"] != "":
		return fmt.Errorf("is protected by a passphrase; take it off, the cluster encrypts the key itself: "+
			"openssl pkey -in %s -out plain.key", name)
	case b.Type == "OPENSSH PRIVATE KEY":
		return errors.New("is a key for SSH, and not that of a certificate")
	case strings.HasSuffix(b.Type, blockKey):
		key, ok := parsePrivateKey(b.Bytes)
		if !ok {
			return errors.New("has a private key that cannot be read; copy it again")
		}
		c.keys = append(c.keys, key)
	case strings.HasSuffix(b.Type, blockCert): // also X509 CERTIFICATE, and TRUSTED CERTIFICATE, which has trailing data
		var cert asn1.RawValue
		if _, err := asn1.Unmarshal(b.Bytes, &cert); err != nil {
			return errors.New("has a certificate that cannot be read; copy it again")
		}
		return c.addCerts(cert.FullBytes)
	case b.Type == "PKCS7" || b.Type == "CMS":
		return c.readPKCS7(b.Bytes)
	}
	return nil // ignore parameters, signing requests and public keys
}

func (c *collector) addCerts(certs []byte) error {
	list, err := x509.ParseCertificates(certs)
	if err != nil {
		return errors.New("has a certificate that cannot be read; copy it again")
	}
	for _, cert := range list {
		if !slices.ContainsFunc(c.certs, func(der []byte) bool { return bytes.Equal(der, cert.Raw) }) {
			c.certs = append(c.certs, cert.Raw)
		}
	}
	return nil
}

func parsePrivateKey(der []byte) (crypto.PrivateKey, bool) {
	if key, err := x509.ParsePKCS8PrivateKey(der); err == nil {
		return key, true
	}
	if key, err := x509.ParsePKCS1PrivateKey(der); err == nil {
		return key, true
	}
	key, err := x509.ParseECPrivateKey(der)
	return key, err == nil
}

func (c *collector) readBinary(data []byte, name, password string) error {
	if (c.addCerts(data) == nil && len(data) > 0) || c.readPKCS7(data) == nil {
		return nil
	}
	if key, ok := parsePrivateKey(data); ok {
		c.keys = append(c.keys, key)
		return nil
	}
	key, leaf, chain, err := pkcs12.DecodeChain(data, password)
	switch {
	case err == nil:
		c.keys = append(c.keys, key)
		for _, cert := range append(chain, leaf) {
			c.certs = append(c.certs, cert.Raw)
		}
		return nil
	case errors.Is(err, pkcs12.ErrIncorrectPassword) && password == "":
		return errors.New("is protected by a password: give the file that holds it, -password-file FILE, or set MESHNODE_CERT_PASSWORD")
	case errors.Is(err, pkcs12.ErrIncorrectPassword):
		return errors.New("has another password")
	case strings.Contains(err.Error(), "private key missing"): // the library has no sentinel error for this
		return errors.New("holds no private key; export it again together with the key")
	case bytes.HasPrefix(data, []byte("\xfe\xed\xfe\xed")):
		return fmt.Errorf("is a keystore of Java; convert it: "+
			"keytool -importkeystore -srckeystore %s -destkeystore site.p12 -deststoretype PKCS12", name)
	case isPKCS12(data):
		return fmt.Errorf("cannot be read (%s); convert it: openssl pkcs12 -in %s -nodes -out site.pem",
			strings.TrimPrefix(err.Error(), "pkcs12: "), name)
	}
	return errors.New("is neither a certificate nor a key: want PEM (-----BEGIN ...), DER, .p7b or .pfx")
}

// isPKCS12 reports whether data starts like a PKCS#12 file, with version 3.
func isPKCS12(data []byte) bool {
	var pfx struct {
		Version int
		Rest    asn1.RawValue
	}
	_, err := asn1.Unmarshal(data, &pfx)
	return err == nil && pfx.Version == 3
}

// readPKCS7 reads the certificates of a PKCS#7 file (RFC 2315, 9.1), as produced by Windows and some CAs.
func (c *collector) readPKCS7(der []byte) error {
	var info struct {
		Type    asn1.ObjectIdentifier
		Content struct {
			Version    int
			Algorithms asn1.RawValue
			Content    asn1.RawValue
			Certs      asn1.RawValue `asn1:"tag:0,optional"`
			CRLs       asn1.RawValue `asn1:"tag:1,optional"`
			Signers    asn1.RawValue
		} `asn1:"explicit,tag:0"`
	}
	if _, err := asn1.Unmarshal(der, &info); err != nil || len(info.Content.Certs.Bytes) == 0 {
		return errors.New("is no bundle of certificates that can be read; convert it: openssl pkcs7 -print_certs")
	}
	return c.addCerts(info.Content.Certs.Bytes)
}
