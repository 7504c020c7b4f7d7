package certfile

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"strings"
	"testing"

	"software.sslmate.com/src/go-pkcs12"
)

func TestReadFilesFindsThePair(t *testing.T) {
	block := func(kind string, der []byte) string {
		return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}))
	}
	key, err1 := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	other, err2 := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	der, err3 := x509.CreateCertificate(rand.Reader, &x509.Certificate{}, &x509.Certificate{}, key.Public(), key)
	leaf, err4 := x509.ParseCertificate(der)
	keyDER, err5 := x509.MarshalPKCS8PrivateKey(key)
	ecDER, err6 := x509.MarshalECPrivateKey(key)
	otherDER, err7 := x509.MarshalECPrivateKey(other)
	pfx, err8 := pkcs12.LegacyDES.Encode(key, leaf, nil, "pw")
	if err := errors.Join(err1, err2, err3, err4, err5, err6, err7, err8); err != nil {
		t.Fatal(err)
	}
	cert, private := block("CERTIFICATE", der), block("PRIVATE KEY", keyDER)
	for i, tt := range []struct{ first, second, password, problem string }{
		{cert + cert, block("EC PRIVATE KEY", otherDER) + block("EC PRIVATE KEY", ecDER), "", ""},
		{strings.ReplaceAll(cert, "\n", `\n`), strings.ReplaceAll(private, "\n", "\r  "), "", ""},
		{base64.StdEncoding.EncodeToString(der), string(ecDER), "", ""},
		{block("TRUSTED CERTIFICATE", []byte(string(der)+"more")), private, "", ""},
		{string(pfx), private, "pw", ""},
		{string(pfx), private, "", "a is protected by a password"},
		{string(pfx), private, "x", "a has another password"},
		{cert, cert, "", "no private key in a, b"},
		{private, private, "", "no certificate in a, b"},
		{cert[:80] + cert, private, "", "a is damaged"},
		{cert, block("ENCRYPTED PRIVATE KEY", keyDER), "", "b is protected by a passphrase"},
		{cert, block("OPENSSH PRIVATE KEY", keyDER), "", "b is a key for SSH"},
		{cert, "", "", "b is neither"},
	} {
		chain, got, err := ReadFiles([]File{{"a", []byte(tt.first)}, {"b", []byte(tt.second)}}, tt.password)
		if !strings.Contains(fmt.Sprint(err), tt.problem) ||
			(tt.problem == "" && (chain != cert || got != private)) {
			t.Errorf("case %d: got %q, %v, want the pair or %q", i, chain, err, tt.problem)
		}
	}
}
