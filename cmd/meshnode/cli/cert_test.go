package cli

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"math/big"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"meshnode/node/portable/api"
)

func TestCert(t *testing.T) {
	f := &fakeNode{}
	term := online(t, f)
	cert, key := selfSignedCert(t)
	for name, text := range map[string]string{"cert.pem": cert, "key.pem": key, "both.pem": key + cert, "empty.pem": "",
		"large.pem": strings.Repeat("x", maxCertFileBytes+1)} {
		if err := os.WriteFile(filepath.Join(term.dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	const served = "a.example.com, *.b.example.com: served by every server, until 2026-03-04 06:06:07 UTC\n"
	term.expect(t, "cert list", exitDone, "there is no certificate\n", "")
	term.expect(t, "cert import cert.pem key.pem", exitDone, served, "")
	term.expect(t, "cert import both.pem", exitDone, served, "")
	term.expect(t, "cert delete a.example.com", exitDone, "deleted the certificate of a.example.com\n", "")
	if code := term.run(t, "cert delete -json a.example.com"); code != exitDone || !strings.Contains(term.out.String(), `"hosts": []`) {
		t.Errorf("%d %s %s", code, term.out, term.errs)
	}
	if d := cmp.Diff([]string{"import " + cert + " " + key, "import " + cert + " " + key, "delete a.example.com", "delete a.example.com"}, f.asked); d != "" {
		t.Error(d)
	}
	term.expect(t, "cert import empty.pem", exitFailed, "", "meshnode: "+filepath.Join(term.dir, "empty.pem")+" is empty\n")
	term.expect(t, "cert import cert.pem large.pem", exitFailed, "", "meshnode: "+filepath.Join(term.dir, "large.pem")+" is too large for a certificate or a key\n")
	term.expect(t, "cert import cert.pem none.pem", exitFailed, "", "meshnode: open "+filepath.Join(term.dir, "none.pem")+": no such file or directory\n")
	for line, want := range map[string]string{
		"cert":                          "import, list or delete?",
		"cert imprt":                    "unknown subcommand \"imprt\"; did you mean import?",
		"cert renew":                    "unknown subcommand \"renew\"; use import, list or delete",
		"cert import":                   "which certificate? give its file, and those of its chain and key",
		"cert delete":                   "which certificate? give its host; see: meshnode cert list",
		"cert list x":                   "\"x\" is one argument too many",
		"cert import 1 2 3 4 5 6 7 8 9": "\"9\" is one argument too many",
	} {
		term.expect(t, line, exitFailed, "", "meshnode: "+want+"\nsee: meshnode help cert\n")
	}
	term = online(t, &fakeNode{fail: api.Errorf(api.CodeInvalid, "", "the chain is missing")})
	if err := os.WriteFile(filepath.Join(term.dir, "cert.pem"), []byte(cert+key), 0o600); err != nil {
		t.Fatal(err)
	}
	term.expect(t, "cert import cert.pem", exitRefused, "", "meshnode: the chain is missing\n")
}

// selfSignedCert returns a certificate and its key as PEM.
func selfSignedCert(t *testing.T) (cert, key string) {
	t.Helper()
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{SerialNumber: big.NewInt(1), DNSNames: []string{"a.example.com"}, NotAfter: time.Now().Add(time.Hour)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, private.Public(), private)
	if err != nil {
		t.Fatal(err)
	}
	keyDER, err := x509.MarshalPKCS8PrivateKey(private)
	if err != nil {
		t.Fatal(err)
	}
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})),
		string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER}))
}
