package appfile

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"math/big"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"meshnode/store/spec"
)

// Reverse proxy settings are read from the app file. In PM2 files they apply only if the app has hosts.
func TestEdgeKeys(t *testing.T) {
	dir := place(t)
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	der, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{SerialNumber: big.NewInt(1)}, &x509.Certificate{SerialNumber: big.NewInt(1)}, &key.PublicKey, key)
	if err != nil {
		t.Fatal(err)
	}
	ca := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
	if err := os.WriteFile(filepath.Join(dir, "ca.pem"), []byte(ca), 0o644); err != nil {
		t.Fatal(err)
	}
	const edge = `"access_log": true, "rate_limit": "100 / min", "compress": "true", "maintenance_page": "down.html", "client_ca": "ca.pem", "trusted_proxies": "10.0.0.0/8"`
	apps, warnings, err := load(t, dir, "ecosystem.json", `{"apps": [{"script": "server.js", "hosts": "shop.example.com", `+edge+`}]}`)
	if err != nil || len(warnings) > 0 {
		t.Fatalf("%v %v", warnings, err)
	}
	want := spec.Edge{AccessLog: true, RateLimit: spec.Rate{Requests: 100, Seconds: 60}, Compress: true, MaintenancePage: filepath.Join(dir, "down.html"), ClientCA: ca}
	if d := cmp.Diff(want, apps[0].Web.Edge); d != "" || len(apps[0].Clients.TrustedProxies) != 1 {
		t.Error(d, apps[0].Clients)
	}
	apps, warnings, err = load(t, dir, "ecosystem.json", `{"apps": [{"script": "server.js", "compress": {"level": 3}, "rate_limit": "5/s", "access_log": "access.log"}]}`)
	if err != nil ||
		len(warnings) != 1 ||
		!strings.Contains(string(warnings[0]), "compress, access_log, rate_limit") ||
		!apps[0].Web.IsZero() {
		t.Errorf("%v %v %+v", warnings, err, apps)
	}
	for source, want := range map[string]string{
		`{"apps": [{"script": "serve", "env": {"PM2_SERVE_PATH": "dist", "PM2_SERVE_PORT": 81}}]}`:                                "static-page-server-81 [:81] meshnode serve -here",
		`{"apps": {"script": "serve", "name": "web"}}`:                                                                            "web [:8080] meshnode serve -here",
		`{"apps": [{"name": "web", "root": "dist", "spa": true, "hosts": "a.b"}]}`:                                                "web [] meshnode serve -here -spa " + dir + "/dist",
		`{"apps": [], "static": [{"path": "dist", "port": 82, "spa": true, "basic_auth": {"username": "ann", "password": "x"}}]}`: "static-page-server-82 [:82] meshnode serve -here",
	} {
		apps, warnings, err := load(t, dir, "ecosystem.json", source)
		if err != nil || len(warnings) > 0 || len(apps) != 1 {
			t.Errorf("%s: %v %v %v", source, apps, warnings, err)
			continue
		}
		if got := fmt.Sprint(apps[0].Name, " ", apps[0].Listen, " ", strings.Join(apps[0].Command, " ")); got != want {
			t.Errorf("%s: %q, want %q", source, got, want)
		}
	}
	for source, wantErr := range map[string]string{
		`"rate_limit": "100"`: "not a valid rate", `"rate_limit": "0/s"`: "not a valid rate",
		`"client_ca": "none.pem"`: "no such file", `"client_ca": "server.js"`: "holds no certificate",
		`"tls": "off", "client_ca": "ca.pem"`:    "need hosts that are served over TLS",
		`"tls": "passthrough", "compress": true`: "compress has no effect here: with tls passthrough",
	} {
		_, _, err := load(t, dir, "meshnode.json", `{"apps": [{"script": "server.js", "hosts": "shop.example.com", `+source+`}]}`)
		if err == nil || !strings.Contains(err.Error(), wantErr) {
			t.Errorf("%s: %v, want %q", source, err, wantErr)
		}
	}
}

// A user name without a password, or the reverse, is refused, because it would leave the files public.
func TestHalfPassword(t *testing.T) {
	dir := place(t)
	for _, source := range []string{
		`{"apps": [], "static": [{"path": "sub", "port": 82, "basic_auth": {"username": "ann"}}]}`,
		`{"apps": [{"script": "serve", "env": {"PM2_SERVE_BASIC_AUTH": true, "PM2_SERVE_BASIC_AUTH_PASSWORD": "x"}}]}`,
		`{"apps": [{"name": "a", "root": "sub", "hosts": "a.test", "env": {"PM2_SERVE_BASIC_AUTH": true}}]}`,
	} {
		if _, _, err := load(t, dir, "ecosystem.json", source); err == nil ||
			!strings.Contains(err.Error(), spec.ErrIncompleteAuth.Error()) {
			t.Errorf("%s: %v", source, err)
		}
	}
}
