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

	"meshnode/node/text/plaintext"
)

const (
	blockCert = "CERTIFICATE"
	blockKey  = "PRIVATE KEY" // ends the type of every key
)

// File is one in which an operator has a certificate, a part of its chain, or the key.
type File struct {
	Name string
	Data []byte
}

// found is what files hold, in the order in which it stands there.
type found struct {
	certs [][]byte // DER
	keys  []crypto.PrivateKey
}

// ReadFiles reads a certificate, its chain and its key from files in whatever form CAs and Windows make them: PEM as any editor saves it, DER, PKCS#7 and PKCS#12. It returns them as PEM. The
// password is for PKCS#12. The errors are for the operator, and hold nothing of the files.
func ReadFiles(files []File, password string) (chain, key string, err error) {
	var all found
	for _, f := range files {
		if err := all.read(f, password); err != nil {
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
		return "", "", fmt.Errorf("there is no private key in %s; give its file too, it was made together with the request to the CA", where)
	}
	for _, der := range all.certs {
		chain += string(pem.EncodeToMemory(&pem.Block{Type: blockCert, Bytes: der}))
	}
	der, err := x509.MarshalPKCS8PrivateKey(all.fitting())
	if err != nil {
		return "", "", fmt.Errorf("the private key is of a kind that browsers do not know: %w", err)
	}
	return chain, string(pem.EncodeToMemory(&pem.Block{Type: blockKey, Bytes: der})), nil
}

// fitting is the key that belongs to one of the certificates, else the first one.
func (a *found) fitting() crypto.PrivateKey {
	for _, key := range a.keys {
		signer, ok := key.(crypto.Signer)
		if !ok {
			continue
		}
		public, ok := signer.Public().(interface{ Equal(crypto.PublicKey) bool })
		if ok && slices.ContainsFunc(a.certs, func(der []byte) bool {
			cert, err := x509.ParseCertificate(der)
			return err == nil && public.Equal(cert.PublicKey)
		}) {
			return key
		}
	}
	return a.keys[0]
}

var (
	beginning = regexp.MustCompile(`-----BEGIN ([A-Z0-9 ]+)-----`)
	blanks    = regexp.MustCompile(`(?m)^[\t ]+|[\t ]+$`)
)

func (a *found) read(f File, password string) error {
	text := plaintext.Of(f.Data)
	if !bytes.Contains(text, []byte("-----BEGIN ")) {
		if bare, err := base64.StdEncoding.DecodeString(strings.Join(strings.Fields(string(text)), "")); err == nil && len(bare) > 0 {
			return a.binary(bare, f.Name, password)
		}
		return a.binary(f.Data, f.Name, password)
	}
	text = bytes.ReplaceAll(text, []byte(`\n`), []byte("\n")) // as variables and JSON have it
	text = bytes.ReplaceAll(bytes.ReplaceAll(text, []byte("\r\n"), []byte("\n")), []byte("\r"), []byte("\n"))
	text = blanks.ReplaceAll(text, nil)
	for begun := beginning.FindAllSubmatchIndex(text, -1); len(begun) > 0; begun = begun[1:] {
		kind, end := string(text[begun[0][2]:begun[0][3]]), len(text)
		if len(begun) > 1 {
			end = begun[1][0]
		}
		b, _ := pem.Decode(text[begun[0][0]:end])
		if b == nil {
			return fmt.Errorf("is damaged: what begins with -----BEGIN %s----- is cut off or changed; copy it again", kind)
		}
		if err := a.block(b, f.Name); err != nil {
			return err
		}
	}
	return nil
}

// block takes what is of use in a PEM block.
func (a *found) block(b *pem.Block, name string) error {
	switch {
	case strings.Contains(b.Type, "ENCRYPTED") || b.Headers["DEK-Info"] != "":
		return fmt.Errorf("is protected by a passphrase; take it off, the cluster encrypts the key itself: openssl pkey -in %s -out plain.key", name)
	case b.Type == "OPENSSH PRIVATE KEY":
		return errors.New("is a key for SSH, and not that of a certificate")
	case strings.HasSuffix(b.Type, blockKey):
		key, ok := readKey(b.Bytes)
		if !ok {
			return errors.New("has a private key that cannot be read; copy it again")
		}
		a.keys = append(a.keys, key)
	case strings.HasSuffix(b.Type, blockCert): // of X509 CERTIFICATE and TRUSTED CERTIFICATE too; behind the latter's there is more
		var cert asn1.RawValue
		if _, err := asn1.Unmarshal(b.Bytes, &cert); err != nil {
			return errors.New("has a certificate that cannot be read; copy it again")
		}
		return a.add(cert.FullBytes)
	case b.Type == "PKCS7" || b.Type == "CMS":
		return a.bundle(b.Bytes)
	}
	return nil // parameters, requests, public keys
}

func (a *found) add(certs []byte) error {
	list, err := x509.ParseCertificates(certs)
	if err != nil {
		return errors.New("has a certificate that cannot be read; copy it again")
	}
	for _, c := range list {
		if !slices.ContainsFunc(a.certs, func(der []byte) bool { return bytes.Equal(der, c.Raw) }) {
			a.certs = append(a.certs, c.Raw)
		}
	}
	return nil
}

// readKey reads a key in one of the forms that there are.
func readKey(der []byte) (crypto.PrivateKey, bool) {
	if key, err := x509.ParsePKCS8PrivateKey(der); err == nil {
		return key, true
	}
	if key, err := x509.ParsePKCS1PrivateKey(der); err == nil {
		return key, true
	}
	key, err := x509.ParseECPrivateKey(der)
	return key, err == nil
}

// binary reads what is no PEM.
func (a *found) binary(data []byte, name, password string) error {
	if a.add(data) == nil && len(data) > 0 || a.bundle(data) == nil {
		return nil
	}
	if key, ok := readKey(data); ok {
		a.keys = append(a.keys, key)
		return nil
	}
	key, cert, chain, err := pkcs12.DecodeChain(data, password)
	switch {
	case err == nil:
		a.keys = append(a.keys, key)
		for _, c := range append(chain, cert) {
			a.certs = append(a.certs, c.Raw)
		}
		return nil
	case errors.Is(err, pkcs12.ErrIncorrectPassword) && password == "":
		return errors.New("is protected by a password: give the file that holds it, -password-file FILE, or set MESHNODE_CERT_PASSWORD")
	case errors.Is(err, pkcs12.ErrIncorrectPassword):
		return errors.New("has another password")
	case strings.Contains(err.Error(), "private key missing"): // the library has no value for it
		return errors.New("holds no private key; export it again together with the key")
	case bytes.HasPrefix(data, []byte("\xfe\xed\xfe\xed")):
		return fmt.Errorf("is a keystore of Java; convert it: keytool -importkeystore -srckeystore %s -destkeystore site.p12 -deststoretype PKCS12", name)
	case isPKCS12(data):
		return fmt.Errorf("cannot be read (%s); convert it: openssl pkcs12 -in %s -nodes -out site.pem", strings.TrimPrefix(err.Error(), "pkcs12: "), name)
	}
	return errors.New("is neither a certificate nor a key: want PEM (-----BEGIN ...), DER, .p7b or .pfx")
}

// isPKCS12 reports whether data begins as such a file does: with its version, 3.
func isPKCS12(data []byte) bool {
	var pfx struct {
		Version int
		Rest    asn1.RawValue
	}
	_, err := asn1.Unmarshal(data, &pfx)
	return err == nil && pfx.Version == 3
}

// bundle reads the certificates of a PKCS#7 file (RFC 2315, 9.1), as Windows and some CAs make it.
func (a *found) bundle(der []byte) error {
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
	return a.add(info.Content.Certs.Bytes)
}
