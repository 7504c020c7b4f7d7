package certs

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/mholt/acmez/v3"

	"meshnode/mesh/tlsconn"
	"meshnode/node/cluster"
	"meshnode/node/cluster/join"
)

// ALPN protocols offered to clients. The HTTP proxy recognizes HTTP/2 by its preface.
const (
	protocolHTTP2 = "h2"
	protocolHTTP  = "http/1.1"
)

// ErrNoCertificate means that there is no certificate for the name that the client requested.
var ErrNoCertificate = errors.New("there is no certificate for the name")

// Terminator terminates TLS for sites and manages their certificates.
type Terminator struct {
	config                     *tls.Config
	table                      atomic.Pointer[certTable]
	certs                      atomic.Pointer[map[string]storedCert] // by secret name, as of the last Load
	loaded                     loadState
	loadedIndex                atomic.Uint64 // of the configuration that table and certs are from
	clientCAs                  atomic.Pointer[clientCACache]
	vault                      vault // encrypted secrets in the cluster configuration
	log                        hclog.Logger
	roots                      *x509.CertPool // verifies the CA's HTTPS server; nil means the system roots
	hostBackoff, outageBackoff backoff        // retry delays after a refused order, and while the CA is down
	caTimeout                  time.Duration  // per HTTP request
	hookEnv                    []string
	findAddresses              func(context.Context, []string) map[string][]netip.Addr
}

// Options configures a Terminator.
type Options struct {
	Cluster *cluster.View
	Keys    *join.Keyring // Keys encrypts secrets. It is nil with -insecure, which disables certificates.
	Environ []string      // Environ is the environment of the DNS hook, the operator's program for DNS-01 challenges.
	Logger  hclog.Logger
	// FindAddresses looks hosts up in DNS. Added hosts need it. Without it, a change of other hosts' records goes unnoticed.
	FindAddresses func(ctx context.Context, hosts []string) map[string][]netip.Addr
}

// New returns a Terminator without certificates. Handshakes fail until Load or Run has found some.
func New(opts Options) *Terminator {
	t := &Terminator{vault: vault{opts.Cluster, opts.Keys}, log: opts.Logger, hookEnv: opts.Environ,
		hostBackoff: backoff{minRetryDelay, maxRetryDelay}, outageBackoff: backoff{minRetryDelay, maxOutageDelay},
		caTimeout: caRequestTimeout}
	t.findAddresses = opts.FindAddresses
	t.table.Store(&certTable{})
	t.certs.Store(&map[string]storedCert{})
	t.config = &tls.Config{MinVersion: tls.VersionTLS12, NextProtos: []string{protocolHTTP2, protocolHTTP},
		DynamicRecordSizingDisabled: true, GetCertificate: t.getCertificate, GetConfigForClient: t.configForClient}
	return t
}

// Handshake performs the server side of a TLS handshake, bounded by ctx. On any error, including ErrChallenge, the caller must close raw.
// Later configuration changes do not affect the connection.
func (t *Terminator) Handshake(ctx context.Context, raw *net.TCPConn) (*Conn, error) {
	var r refusal
	c := &Conn{tlsconn.Server(raw, nil, t.config)}
	if err := c.HandshakeContext(context.WithValue(ctx, refusalKey{}, &r)); err != nil {
		return nil, fmt.Errorf("handshake with a client: %w", cmp.Or(r.err, err))
	}
	if c.ConnectionState().NegotiatedProtocol == acmez.ACMETLS1Protocol {
		return nil, ErrChallenge
	}
	return c, nil
}

// refusal carries the cause of a failed handshake through the context, since the error from crypto/tls omits it.
type refusal struct{ err error }

type refusalKey struct{}

func (t *Terminator) getCertificate(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
	if p := t.table.Load().findCert(hello.ServerName, hello.Conn.LocalAddr()); p != nil {
		return &p.cert, nil
	}
	if r, ok := hello.Context().Value(refusalKey{}).(*refusal); ok {
		r.err = fmt.Errorf("%w %q", ErrNoCertificate, hello.ServerName)
	}
	return nil, nil // makes crypto/tls send unrecognized_name
}

// Conn is a client connection after the handshake. After Detach it only encrypts and decrypts, and does no I/O.
type Conn struct{ *tlsconn.Conn }

// ServerName returns the client's lowercase SNI name, or "" if it sent none.
func (c *Conn) ServerName() string { return normalizeHost(c.ConnectionState().ServerName) }
