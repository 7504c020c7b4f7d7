package certs

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/asn1"
	"encoding/hex"
	"encoding/pem"
	"errors"
	"strings"

	"meshnode/store/fsm"
	"meshnode/store/spec"
)

// Every server holds the certificates of all added hosts in memory and in each copy of its configuration. So such a certificate is one
// small secret: the ID of its chain, then its key and its leaf in DER. All certificates of an issuer share one secret with the chain.
const (
	addedCertsPrefix = spec.HostSecretPrefix + "certificates/"
	chainsPrefix     = spec.HostSecretPrefix + "chains/"
	chainIDLength    = 32
)

var errNoChain = errors.New("its chain cannot be read")

func addedCertSecret(issuer, host string) string { return addedCertsPrefix + issuer + "/" + host }

func (sc storedCert) isCompact() bool { return strings.HasPrefix(sc.secretName, addedCertsPrefix) }

// saveAddedCert stores the certificate of an added host, and its chain if that is new.
func (v *vault) saveAddedCert(ctx context.Context, name string, cert tls.Certificate) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), commitTimeout) // the CA has issued it, so a lost term must not drop it
	defer cancel()
	chainID, chain, text, err := encodeAddedCert(cert)
	if err != nil {
		return err
	}
	_, err = v.decryptSecret(chainsPrefix+chainID, v.cluster.State().Secrets[chainsPrefix+chainID])
	if err != nil {
		_, err = v.putSecret(ctx, chainsPrefix+chainID, chain, fsm.Any)
		if err != nil {
			return err
		}
	}
	_, err = v.putSecret(ctx, name, text, fsm.Any)
	return err
}

func encodeAddedCert(cert tls.Certificate) (chainID, chain, text string, err error) {
	key, err := x509.MarshalPKCS8PrivateKey(cert.PrivateKey)
	if err != nil {
		return "", "", "", err
	}
	for _, der := range cert.Certificate[1:] {
		chain += string(pem.EncodeToMemory(&pem.Block{Type: pemTypeCert, Bytes: der}))
	}
	sum := sha256.Sum256([]byte(chain))
	chainID = hex.EncodeToString(sum[:])[:chainIDLength]
	return chainID, chain, chainID + string(key) + string(cert.Certificate[0]), nil
}

// addedCertReader reads the certificates of added hosts from one configuration. They share the memory of their chains.
type addedCertReader struct {
	vault  *vault
	config *spec.Cluster
	chains map[string][][]byte // by ID
}

// read verifies no signature, which would be most of a server's start. That was done when the certificate was stored.
func (r *addedCertReader) read(name string) (*keyPair, error) {
	text, err := r.vault.decryptSecret(name, r.config.Secrets[name])
	if err != nil {
		return nil, err
	}
	if len(text) < chainIDLength {
		return nil, errors.New("it is cut short")
	}
	chain, err := r.readChain(text[:chainIDLength])
	if err != nil {
		return nil, errNoChain
	}
	var keyDER asn1.RawValue
	leafDER, err := asn1.Unmarshal([]byte(text[chainIDLength:]), &keyDER)
	if err != nil {
		return nil, err
	}
	key, err := x509.ParsePKCS8PrivateKey(keyDER.FullBytes)
	if err != nil {
		return nil, err
	}
	leaf, err := x509.ParseCertificate(leafDER)
	if err != nil {
		return nil, err
	}
	cert := tls.Certificate{Certificate: append([][]byte{leafDER}, chain...), PrivateKey: key, Leaf: leaf}
	return &keyPair{cert: cert, names: certHosts(leaf)}, nil
}

func (r *addedCertReader) readChain(id string) ([][]byte, error) {
	chain, isKnown := r.chains[id]
	if isKnown {
		return chain, nil
	}
	text, err := r.vault.decryptSecret(chainsPrefix+id, r.config.Secrets[chainsPrefix+id])
	if err != nil {
		return nil, err
	}
	for _, block := range decodePEM(text) {
		chain = append(chain, block.Bytes)
	}
	r.chains[id] = chain
	return chain, nil
}
