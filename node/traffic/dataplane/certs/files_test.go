package certs

import (
	"crypto/ecdsa"
	"crypto/x509"
	"encoding/asn1"
	"encoding/base64"
	"encoding/binary"
	"encoding/pem"
	"strings"
	"testing"
	"time"
	"unicode/utf16"

	"meshnode/node/portable/config/certfile"

	"software.sslmate.com/src/go-pkcs12"
)

// powerShellText encodes text as PowerShell saves it: UTF-16 with a byte order mark and CRLF.
func powerShellText(text string) string {
	out := []byte{0xff, 0xfe}
	for _, unit := range utf16.Encode([]rune(strings.ReplaceAll(text, "\n", "\r\n"))) {
		out = binary.LittleEndian.AppendUint16(out, unit)
	}
	return string(out)
}

// Certificates are read in the formats that CAs, browsers and Windows produce, and unusable files get a one-line error.
func TestCertificateFilesAsPeopleHaveThem(t *testing.T) {
	const password = "grüß dich"
	root := newRoot(t)
	middle := root.issuer("middle")
	leaf, key := middle.sign(&x509.Certificate{DNSNames: []string{"shop.test"}, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}, IssuingCertificateURL: []string{"http://ca.test/middle.crt"}})
	cert, chain := pemOf(leaf), pemOf(middle.cert)
	keyDER, err := x509.MarshalECPrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	parameters := "-----BEGIN EC PARAMETERS-----\nBggqhkjOPQMBBw==\n-----END EC PARAMETERS-----\n"
	private := parameters + string(pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: keyDER}))
	pfx := func(e *pkcs12.Encoder, key *ecdsa.PrivateKey, password string) string {
		data, err := e.Encode(key, leaf, []*x509.Certificate{middle.cert, root.cert}, password)
		if err != nil {
			t.Fatal(err)
		}
		return string(data)
	}
	bundle := func(certs ...*x509.Certificate) string {
		var all []byte
		for _, c := range certs {
			all = append(all, c.Raw...)
		}
		set := asn1.RawValue{Class: asn1.ClassUniversal, Tag: asn1.TagSet, IsCompound: true}
		data := struct {
			Version            int
			Algorithms         asn1.RawValue
			Content            struct{ Type asn1.ObjectIdentifier }
			Certs, Signatories asn1.RawValue
		}{Version: 1, Algorithms: set, Certs: asn1.RawValue{Class: asn1.ClassContextSpecific, IsCompound: true, Bytes: all}, Signatories: set}
		data.Content.Type = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 7, 1}
		der, err := asn1.Marshal(struct {
			Type asn1.ObjectIdentifier
			Data any `asn1:"explicit,tag:0"`
		}{asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 7, 2}, data})
		if err != nil {
			t.Fatal(err)
		}
		return string(der)
	}
	locked := "-----BEGIN ENCRYPTED PRIVATE KEY-----\nAAAA\n-----END ENCRYPTED PRIVATE KEY-----\n"
	_, other := root.issue(nil, "other.test")
	for name, c := range map[string]struct {
		files    []string
		password string
		want     string // part of the error; "" = accepted
	}{
		"as CAs send it":             {[]string{cert, chain, private}, "", ""},
		"in any order":               {[]string{private, chain, cert}, "", ""},
		"all in one":                 {[]string{chain + private + cert}, "", ""},
		"CRLF":                       {[]string{strings.ReplaceAll(cert+chain+private, "\n", "\r\n")}, "", ""},
		"byte order mark":            {[]string{"\ufeff" + cert + chain, "\ufeff" + private}, "", ""},
		"PowerShell":                 {[]string{powerShellText(cert + chain), powerShellText(private)}, "", ""},
		"indented, as in YAML":       {[]string{"  " + strings.ReplaceAll(cert+chain+private, "\n", "\n  ")}, "", ""},
		"in one line, as variables":  {[]string{strings.ReplaceAll(cert+chain+private, "\n", `\n`)}, "", ""},
		"text around the blocks":     {[]string{"Subject: shop\n" + cert + "Issuer: x\n" + chain, "Bag Attributes\n" + private}, "", ""},
		"DER":                        {[]string{string(leaf.Raw), string(middle.cert.Raw), string(keyDER)}, "", ""},
		"Base64 alone":               {[]string{base64.StdEncoding.EncodeToString(leaf.Raw) + "\n", chain, private}, "", ""},
		"PKCS#7":                     {[]string{bundle(root.cert, leaf, middle.cert), private}, "", ""},
		"PKCS#7 as PEM":              {[]string{string(pem.EncodeToMemory(&pem.Block{Type: "PKCS7", Bytes: []byte(bundle(leaf, middle.cert))})), private}, "", ""},
		"PFX":                        {[]string{pfx(pkcs12.Modern, key, password)}, password, ""},
		"PFX of old releases":        {[]string{pfx(pkcs12.LegacyRC2, key, password)}, password, ""},
		"PFX with an empty password": {[]string{pfx(pkcs12.LegacyDES, key, "")}, "", ""},
		"PFX without a password":     {[]string{pfx(pkcs12.Passwordless, key, "")}, "", ""},
		"PFX, no password given":     {[]string{pfx(pkcs12.Modern, key, password)}, "", "file-0 is protected by a password"},
		"PFX, another password":      {[]string{pfx(pkcs12.Modern, key, password)}, "x", "file-0 has another password"},
		"two keys":                   {[]string{other, cert, chain, private}, "", ""},
		"another key":                {[]string{other, cert, chain}, "", "does not belong to the certificate"},
		"encrypted key":              {[]string{cert, chain, locked}, "", "file-2 is protected by a passphrase"},
		"no chain":                   {[]string{cert, private}, "", "give that file too"},
		"no key":                     {[]string{cert, chain}, "", "there is no private key in file-0, file-1"},
		"no certificate":             {[]string{private}, "", "there is no certificate in file-0"},
		"cut off":                    {[]string{cert + chain[:200], private}, "", "file-0 is damaged"},
		"something else":             {[]string{"hello"}, "", "file-0 is neither"},
		"a keystore of Java":         {[]string{"\xfe\xed\xfe\xed\x00"}, "", "keytool"},
	} {
		var files []certfile.File
		for i, text := range c.files {
			files = append(files, certfile.File{Name: "file-" + string(rune('0'+i)), Data: []byte(text)})
		}
		certs, key, err := certfile.ReadFiles(files, c.password)
		var p *keyPair
		if err == nil {
			if p, err = parseKeyPair(certs, key); err == nil {
				err = p.checkUsable(time.Now())
			}
		}
		if (c.want == "" &&
			(err != nil || p.names[0] != "shop.test" || len(p.cert.Certificate) < 2)) ||
			(c.want != "" &&
				(err == nil || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "\n"))) {
			t.Errorf("%s: %v, want %q", name, err, c.want)
		}
	}
}
