package certs

import (
	"crypto/tls"
	"encoding/json"
	"errors"
	"net"
	"path"
	"slices"

	"github.com/caddyserver/certmagic"
	"github.com/mholt/acmez/v3"
	"github.com/mholt/acmez/v3/acme"

	"meshnode/store/spec"
)

const (
	challengeDir  = "/challenge_tokens/"           // certmagic's storage directory for challenges
	challengePath = "/.well-known/acme-challenge/" // URL prefix of HTTP-01 challenges (RFC 8555, 8.3)
)

// ErrChallenge means that the connection was a CA's TLS-ALPN-01 challenge. It has been handled and carries no further data.
var ErrChallenge = errors.New("the connection was an ACME challenge")

// Challenge returns the response to a pending HTTP-01 challenge, whichever server placed the order. Send it as text/plain with status 200.
// ok is false for any other request.
func (t *Terminator) Challenge(host, path string) (body string, ok bool) {
	if len(path) <= len(challengePath) || path[:len(challengePath)] != challengePath {
		return "", false
	}
	if bare, _, err := net.SplitHostPort(host); err == nil {
		host = bare
	}
	c, ok := t.loadChallenge(host)
	if !ok || c.Type != acme.ChallengeTypeHTTP01 || path != c.HTTP01ResourcePath() {
		return "", false
	}
	return c.KeyAuthorization, true
}

func (t *Terminator) loadChallenge(host string) (c acme.Challenge, ok bool) {
	state := t.vault.cluster.State()
	name := acmePrefix + path.Join("acme", certmagic.StorageKeys.Safe(issuerKey(state)), challengeDir,
		certmagic.StorageKeys.Safe(normalizeHost(host))+".json")
	s, ok := state.Secrets[name]
	if !ok {
		return c, false
	}
	text, err := t.vault.decryptSecret(name, s)
	return c, err == nil && json.Unmarshal([]byte(text), &c) == nil
}

// issuerKey returns certmagic's storage name for the configured CA.
func issuerKey(c *spec.Cluster) string {
	return (&certmagic.ACMEIssuer{CA: c.Setting(spec.SettingCA)}).IssuerKey()
}

// configForClient returns the config for a TLS-ALPN-01 challenge (RFC 8737) or a host that requests client certificates, else nil.
func (t *Terminator) configForClient(hello *tls.ClientHelloInfo) (*tls.Config, error) {
	if pool := t.findClientCAs(hello.ServerName); pool != nil && !slices.Contains(hello.SupportedProtos, acmez.ACMETLS1Protocol) {
		return t.newClientAuthConfig(pool), nil
	}
	if !slices.Equal(hello.SupportedProtos, []string{acmez.ACMETLS1Protocol}) || t.vault.cluster == nil {
		return nil, nil
	}
	c, ok := t.loadChallenge(hello.ServerName)
	if !ok {
		return nil, nil // crypto/tls then rejects the protocol
	}
	cert, err := acmez.TLSALPN01ChallengeCert(c)
	if err != nil {
		return nil, err
	}
	return &tls.Config{MinVersion: tls.VersionTLS12, NextProtos: []string{acmez.ACMETLS1Protocol}, Certificates: []tls.Certificate{*cert},
		SessionTicketsDisabled: true}, nil
}
