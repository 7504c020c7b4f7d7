package certs

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"path"
	"testing"
	"testing/synctest"

	"github.com/caddyserver/certmagic"
	"github.com/mholt/acmez/v3"
	"github.com/mholt/acmez/v3/acme"

	"meshnode/store/fsm"
	"meshnode/store/spec"
)

func TestHostsThatAskForClientCertificates(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		term, root := startNode(t), newRoot(t)
		for _, authority := range []string{"", pemOf(root.cert), ""} {
			app := spec.App{Name: "web", Command: []string{"x"}, Dir: "/"}
			app.Web.Hosts, app.Web.ClientCA = []string{"a.test", "*.b.test"}, authority
			if _, err := term.vault.cluster.Propose(t.Context(), fsm.Command{Put: &fsm.Put{App: app, PrevModified: fsm.Any}}); err != nil {
				t.Fatal(err)
			}
			for host, named := range map[string]bool{"A.test": true, "x.b.test": true, "b.test": false} {
				c, err := term.configForClient(&tls.ClientHelloInfo{ServerName: host})
				if want := named && authority != ""; err != nil || (c != nil) != want {
					t.Fatalf("%s: got %v, %v; want to ask: %v", host, c, err, want)
				}
				if c != nil &&
					(c.ClientAuth != tls.RequestClientCert || !c.SessionTicketsDisabled || !c.ClientCAs.Equal(root.pool())) {
					t.Errorf("%s: got %+v, want a request for a certificate of the app's CA, without resumption", host, c)
				}
			}
		}
	})
}

func TestClientProvesItsAuthority(t *testing.T) {
	root, other, term := newRoot(t), newRoot(t), New(Options{})
	intermediate := root.issuer("between")
	term.table.Store(newCertTable([]*keyPair{root.pair("a.test")}))
	term.config = term.newClientAuthConfig(nil)
	ln := newTestListener(t, term)
	for _, usage := range []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth, x509.ExtKeyUsageServerAuth} {
		leaf, key := intermediate.sign(&x509.Certificate{ExtKeyUsage: []x509.ExtKeyUsage{usage}})
		_, server, _, err := ln.connect(&tls.Config{ServerName: "a.test", RootCAs: root.pool(), MinVersion: tls.VersionTLS12,
			Certificates: []tls.Certificate{{Certificate: [][]byte{leaf.Raw, intermediate.cert.Raw}, PrivateKey: key}}})
		if err != nil {
			t.Fatal(err)
		}
		text, ok := VerifyClientCert(server.ClientCerts(), pemOf(root.cert))
		if want := usage == x509.ExtKeyUsageClientAuth; ok != want || (ok && text != ":"+base64.StdEncoding.EncodeToString(leaf.Raw)+":") {
			t.Errorf("usage %v: got %q, %v; want %v", usage, text, ok, want)
		}
		if _, ok := VerifyClientCert(server.ClientCerts(), pemOf(other.cert)); ok {
			t.Error("the certificate passes for one of another authority")
		}
	}
}

func TestChallengeIsAnsweredForItsHostAndToken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		term := startNode(t)
		text, err := json.Marshal(acme.Challenge{Type: acme.ChallengeTypeHTTP01, Token: "token", KeyAuthorization: "answer",
			Identifier: acme.Identifier{Type: "dns", Value: "a.test"}})
		if err != nil {
			t.Fatal(err)
		}
		issuer := certmagic.StorageKeys.Safe(issuerKey(term.vault.cluster.State()))
		name := acmePrefix + path.Join("acme", issuer, challengeDir, "a.test.json")
		if _, err := term.vault.putSecret(t.Context(), name, string(text), fsm.Any); err != nil {
			t.Fatal(err)
		}
		for _, tc := range [][3]string{{"a.test", "token", "answer"}, {"A.test:80", "token", "answer"},
			{"a.test", "x"}, {"b.test", "token"}} {
			if got, ok := term.Challenge(tc[0], "/.well-known/acme-challenge/"+tc[1]); got != tc[2] || ok != (tc[2] != "") {
				t.Errorf("%s %s: got %q, %v; want %q", tc[0], tc[1], got, ok, tc[2])
			}
		}
		for host, want := range map[string]bool{"a.test": true, "b.test": false} {
			c, err := term.configForClient(&tls.ClientHelloInfo{ServerName: host, SupportedProtos: []string{acmez.ACMETLS1Protocol}})
			if err != nil || (c != nil) != want {
				t.Errorf("%s by TLS: got %v, %v; want an answer: %v", host, c, err, want)
			}
		}
	})
}
