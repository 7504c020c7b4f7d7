package certs

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"encoding/hex"
	"fmt"
	"net/http"
	"strings"

	"github.com/mholt/acmez/v3/acme"

	"meshnode/node/portable/api"
	"meshnode/store/fsm"
	"meshnode/store/spec"
)

// eabSecret names the secret with the MAC key for external account binding (RFC 8555, 7.3.4). The key ID is a cluster setting.
const eabSecret = acmePrefix + "eab"

type caClient struct {
	*acme.Client
	*storage
	issuer  string    // identifies the CA in storage paths
	email   string    // contact of the cluster's account
	binding *acme.EAB // the operator's external account; nil if not needed
	hook    *dnsHook  // the operator's program for DNS-01 challenges; nil if not configured
}

// newCAClient returns a client for the configured CA and a fingerprint that changes with the CA, the account or the DNS hook.
func (m *orderManager) newCAClient(c *spec.Cluster) (*caClient, string) {
	ca := &caClient{issuer: issuerKey(c), email: strings.ToLower(c.Setting(spec.SettingEmail)), storage: m.storage,
		Client: &acme.Client{Directory: c.Setting(spec.SettingCA), HTTPClient: m.client, UserAgent: "meshnode", PollTimeout: orderTimeout}}
	identity := ca.Directory + " " + ca.email
	if id, ok := strings.CutSuffix(c.Setting(spec.SettingEAB), ":"+spec.Masked); ok {
		key, _ := m.term.vault.decryptSecret(eabSecret, c.Secrets[eabSecret]) // registerAccount reports a missing key
		ca.binding = &acme.EAB{KeyID: id, MACKey: key}
		identity += " " + id + " " + key
	}
	if ca.hook = m.term.newDNSHook(c); ca.hook != nil {
		identity += " " + c.Setting(spec.SettingDNSHook)
	}
	sum := sha256.Sum256([]byte(identity))
	return ca, hex.EncodeToString(sum[:8])
}

func (t *Terminator) newHTTPClient() *http.Client {
	transport := http.DefaultTransport.(*http.Transport).Clone()
	transport.TLSClientConfig = &tls.Config{RootCAs: t.roots, MinVersion: tls.VersionTLS12}
	return &http.Client{Timeout: t.caTimeout, Transport: transport}
}

// MaskSetting stores the MAC key of a "keyID:MACkey" setting as a secret and returns the value with it masked. Other settings pass through.
func (t *Terminator) MaskSetting(ctx context.Context, key, value string) (string, error) {
	if key != spec.SettingEAB {
		return value, nil
	}
	value, err := spec.NormalSetting(key, value)
	if err != nil {
		return "", api.Errorf(api.CodeInvalid, "", "%s", err)
	}
	i := strings.LastIndexByte(value, ':')
	if i < 0 || value[i+1:] == spec.Masked {
		return value, nil
	}
	if err := t.vault.checkWritable(); err != nil {
		return "", err
	}
	if _, err := t.vault.putSecret(ctx, eabSecret, value[i+1:], fsm.Any); err != nil {
		return "", fmt.Errorf("save the MAC key: %w", err)
	}
	return value[:i+1] + spec.Masked, nil
}
