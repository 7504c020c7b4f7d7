package certs

import (
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/caddyserver/certmagic"
	"github.com/mholt/acmez/v3"
	"github.com/mholt/acmez/v3/acme"
)

// shortLivedProfile is the ACME profile that Let's Encrypt requires for IP address certificates.
const shortLivedProfile = "shortlived"

// attempt is a single ACME order. acmez's own client would place one per challenge type, each counting against the CA's failure limit.
type attempt struct {
	*caClient
	host          string
	isAdded       bool              // no app lists the host
	knownIndex    uint64            // a certificate that was stored by this index, and is not current, is unreadable
	current       storedCert        // the certificate to renew; keyPair is nil if there is none
	challengeType string            // preferred type
	onValidation  func(passed bool) // called with false before the CA validates, and with true on success
}

// run obtains or renews the host's certificate under a cluster-wide lock. a.hook, if set, is the operator's program for DNS challenges.
func (a *attempt) run(ctx context.Context) error {
	timeout := orderTimeout
	if a.hook != nil {
		timeout += dnsTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	lock := "issue_cert_" + a.host
	if err := a.Lock(ctx, lock); err != nil {
		return err
	}
	defer func() { _ = a.Unlock(ctx, lock) }() // on failure the lock expires
	if a.allSecrets()[a.certSecret()].Modified > max(a.current.modified, a.knownIndex) {
		return nil // another server has ordered it
	}
	err := a.obtainCert(ctx)
	if p := (acme.Problem{}); errors.As(err, &p) && p.Type == acme.ProblemTypeAccountDoesNotExist { // the CA was reset; register again
		if err := a.Delete(ctx, a.accountDir()); err != nil {
			return err
		}
		err = a.obtainCert(ctx)
	}
	return err
}

func (a *attempt) certSecret() string {
	if a.isAdded {
		return addedCertSecret(a.issuer, a.host)
	}
	return acmePrefix + certmagic.StorageKeys.SiteCert(a.issuer, a.host)
}

func (a *attempt) obtainCert(ctx context.Context) error {
	account, err := a.ensureAccount(ctx)
	if err != nil {
		return err
	}
	order, err := a.createOrder(ctx, account)
	if err != nil {
		return fmt.Errorf("order: %w", err)
	}
	for _, url := range order.Authorizations {
		if err := a.solveChallenge(ctx, account, url); err != nil {
			return fmt.Errorf("validation: %w", err)
		}
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return err
	}
	csr, err := acmez.NewCSR(key, []string{a.host})
	if err != nil {
		return err
	}
	if order, err = a.FinalizeOrder(ctx, account, order, csr.Raw); err != nil {
		return fmt.Errorf("finalize: %w", err)
	}
	chains, err := a.GetCertificateChain(ctx, account, order.Certificate)
	if err != nil || len(chains) == 0 {
		return fmt.Errorf("download: %w", err)
	}
	return a.saveCert(ctx, key, chains[0])
}

func (a *attempt) createOrder(ctx context.Context, account acme.Account) (acme.Order, error) {
	order := acme.Order{Identifiers: []acme.Identifier{{Type: "dns", Value: a.host}}}
	if certmagic.SubjectIsIP(a.host) {
		order.Identifiers[0].Type = "ip"
		if dir, err := a.GetDirectory(ctx); err != nil {
			return order, err
		} else if dir.Meta != nil && dir.Meta.Profiles[shortLivedProfile] != "" {
			order.Profile = shortLivedProfile
		}
	}
	if a.current.keyPair != nil {
		order.Replaces, _ = acme.ARIUniqueIdentifier(a.current.cert.Leaf) // optional; some CAs' certificates have no such ID
	}
	created, err := a.NewOrder(ctx, account, order)
	if p := (acme.Problem{}); errors.As(err, &p) && order.Replaces != "" && p.Status < minServerError &&
		p.Type != acme.ProblemTypeRateLimited && p.Type != acme.ProblemTypeAccountDoesNotExist {
		order.Replaces = "" // the CA may not accept it as a replacement; retry as a new order
		return a.NewOrder(ctx, account, order)
	}
	return created, err
}

// solveChallenge proves control of the host, either with a response that any server can give or with a TXT record.
func (a *attempt) solveChallenge(ctx context.Context, account acme.Account, url string) error {
	authz, err := a.GetAuthorization(ctx, account, url)
	if err != nil || authz.Status == acme.StatusValid {
		return err
	}
	challenge, err := a.chooseChallenge(authz.Challenges)
	if err != nil {
		return err
	}
	if challenge.Type == acme.ChallengeTypeDNS01 {
		defer a.removeTXTRecord(ctx, a.host)
		err = a.addTXTRecord(ctx, challenge)
	} else {
		name := path.Join("acme", certmagic.StorageKeys.Safe(a.issuer), challengeDir, certmagic.StorageKeys.Safe(a.host)+".json")
		defer func() { _ = a.Delete(ctx, name) }() // a leftover is harmless and gets overwritten
		err = a.storeChallenge(ctx, name, challenge)
	}
	if err != nil {
		return err
	}
	a.onValidation(false)
	if _, err := a.InitiateChallenge(ctx, account, challenge); err != nil {
		return err
	}
	if _, err = a.PollAuthorization(ctx, account, authz); err == nil {
		a.onValidation(true)
	}
	return err
}

// chooseChallenge picks one of the offered challenges. For a wildcard, the CA offers only DNS-01.
func (a *attempt) chooseChallenge(offered []acme.Challenge) (acme.Challenge, error) {
	types := []string{a.challengeType, otherChallenge(a.challengeType)}
	if a.hook != nil {
		types = append(types, acme.ChallengeTypeDNS01)
	}
	for _, typ := range types {
		if i := slices.IndexFunc(offered, func(c acme.Challenge) bool { return c.Type == typ }); i >= 0 {
			return offered[i], nil
		}
	}
	return acme.Challenge{}, errors.New(reasonNeedsHook)
}

func (a *attempt) storeChallenge(ctx context.Context, name string, challenge acme.Challenge) error {
	data, err := json.Marshal(challenge)
	if err != nil {
		return err
	}
	return a.Store(ctx, name, data)
}

// saveCert stores a certificate in certmagic's layout, which all meshnode versions read, unless it is for an added host.
func (a *attempt) saveCert(ctx context.Context, key crypto.PrivateKey, chain acme.Certificate) error {
	keyPEM, err := certmagic.PEMEncodePrivateKey(key)
	if err != nil {
		return err
	}
	if a.isAdded {
		pair, err := parseKeyPair(string(chain.ChainPEM), string(keyPEM))
		if err != nil {
			return err
		}
		return a.saveAddedCert(ctx, a.certSecret(), pair.cert)
	}
	issuerData, err := json.Marshal(chain)
	if err != nil {
		return err
	}
	meta, err := json.Marshal(certmagic.CertificateResource{SANs: []string{a.host}, IssuerData: issuerData})
	if err != nil {
		return err
	}
	names := certmagic.StorageKeys
	for _, file := range []struct {
		name string
		data []byte
	}{{names.SitePrivateKey(a.issuer, a.host), keyPEM}, {names.SiteCert(a.issuer, a.host), chain.ChainPEM},
		{names.SiteMeta(a.issuer, a.host), meta}} {
		if err := a.Store(ctx, file.name, file.data); err != nil {
			return err
		}
	}
	return nil
}

func (c *caClient) accountDir() string {
	user := c.email
	if user == "" {
		user = "default"
	}
	if c.binding != nil {
		user += "-" + c.binding.KeyID
	}
	return path.Join("acme", certmagic.StorageKeys.Safe(c.issuer), "users", certmagic.StorageKeys.Safe(user))
}

func (c *caClient) ensureAccount(ctx context.Context) (acme.Account, error) {
	user, _, _ := strings.Cut(c.email, "@")
	if user == "" {
		user = "default"
	}
	file := path.Join(c.accountDir(), certmagic.StorageKeys.Safe(user))
	load := func() (account acme.Account, ok bool) {
		data, err := c.Load(ctx, file+".json")
		if err != nil || json.Unmarshal(data, &account) != nil {
			return account, false
		}
		if data, err = c.Load(ctx, file+".key"); err != nil {
			return account, false
		}
		account.PrivateKey, err = certmagic.PEMDecodePrivateKey(data)
		return account, err == nil
	}
	if account, ok := load(); ok {
		return account, nil
	}
	const lock = "register_acme_account"
	if err := c.Lock(ctx, lock); err != nil {
		return acme.Account{}, err
	}
	defer func() { _ = c.Unlock(ctx, lock) }()
	if account, ok := load(); ok { // a concurrent order has registered it
		return account, nil
	}
	account, err := c.registerAccount(ctx)
	if err != nil {
		return account, accountError{err}
	}
	data, err := json.Marshal(account)
	if err != nil {
		return account, err
	}
	key, err := certmagic.PEMEncodePrivateKey(account.PrivateKey)
	if err != nil {
		return account, err
	}
	return account, errors.Join(c.Store(ctx, file+".key", key), c.Store(ctx, file+".json", data))
}

// registerAccount creates an ACME account, tied to the operator's existing account at the CA (c.binding) if there is one.
func (c *caClient) registerAccount(ctx context.Context) (acme.Account, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return acme.Account{}, err
	}
	account := acme.Account{PrivateKey: key, TermsOfServiceAgreed: true}
	if c.email != "" {
		account.Contact = []string{"mailto:" + c.email}
	}
	if c.binding != nil {
		if c.binding.MACKey == "" {
			return account, errors.New("the MAC key of acme_eab is not known; set it again: meshnode set acme_eab=<key id>:<MAC key>")
		}
		if err := account.SetExternalAccountBinding(ctx, c.Client, *c.binding); err != nil {
			return account, err
		}
	}
	return c.NewAccount(ctx, account)
}

// accountError is a failure to register the ACME account, which affects all hosts.
type accountError struct{ error }

func (e accountError) Unwrap() error { return e.error }
