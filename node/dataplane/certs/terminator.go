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

// The protocols that clients are offered (ALPN). The request engine recognises HTTP/2 by its preface.
const (
	protocolHTTP2 = "h2"
	protocolHTTP  = "http/1.1"
)

// ErrNoName says that a client asked for a name that there is no certificate for.
var ErrNoName = errors.New("there is no certificate for the name")

// Terminator ends TLS of the clients of sites.
type Terminator struct {
	config          *tls.Config
	table           atomic.Pointer[table]
	known           atomic.Pointer[map[string]kept] // what Load has read last
	loaded          loaded
	asking          atomic.Pointer[asking]
	vault           vault
	log             hclog.Logger
	roots           *x509.CertPool // by which the CA's own server is known; nil for those of the system
	refused, outage pauses         // between orders that fail
	silence         time.Duration  // after which the CA is taken for silent
	environ         []string       // of the DNS hook
	findAddresses   func(context.Context, []string) map[string][]netip.Addr
}

// Options are what New needs.
type Options struct {
	Cluster *cluster.View
	Keys    *join.Keyring // Keys seal what is kept; nil with -insecure, and then there are no certificates.
	// Older names the living servers that are not known to read the newest form of the configuration.
	Older   func(ctx context.Context) []string
	Environ []string // Environ is the environment of the DNS hook.
	Logger  hclog.Logger
	// FindAddresses looks hosts up in DNS. Without it, a change of their records goes unnoticed.
	FindAddresses func(ctx context.Context, hosts []string) map[string][]netip.Addr
}

// New returns a terminator without a certificate: every handshake fails until Run has found some.
func New(o Options) *Terminator {
	t := &Terminator{vault: vault{o.Cluster, o.Keys, o.Older}, log: o.Logger, environ: o.Environ, refused: pauses{firstRetry, lastRetry}, outage: pauses{firstRetry, lastOutageTry}, silence: answerTime}
	t.findAddresses = o.FindAddresses
	t.table.Store(&table{})
	t.known.Store(&map[string]kept{})
	t.config = &tls.Config{MinVersion: tls.VersionTLS12, NextProtos: []string{protocolHTTP2, protocolHTTP}, DynamicRecordSizingDisabled: true, GetCertificate: t.choose, GetConfigForClient: t.answers}
	return t
}

// Handshake speaks TLS with a client until both can send, at most until ctx ends. On an error, which may be ErrChallenge, the caller closes raw. What is configured later does not touch the connection.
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

// refusal is why a handshake was refused, where the TLS library's own error would not say it.
type refusal struct{ err error }

type refusalKey struct{}

// choose finds the certificate for the name that a client asks for.
func (t *Terminator) choose(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
	if p := t.table.Load().find(hello.ServerName, hello.Conn.LocalAddr()); p != nil {
		return &p.cert, nil
	}
	if r, ok := hello.Context().Value(refusalKey{}).(*refusal); ok {
		r.err = fmt.Errorf("%w %q", ErrNoName, hello.ServerName)
	}
	return nil, nil // has the library answer unrecognized_name
}

// Conn is a client's connection after the handshake. Its socket can be taken away (Detach); then it turns bytes (Open, Seal, End) and does no input or output.
type Conn struct{ *tlsconn.Conn }

// ServerName is the name that the client asked for, in lower case; empty where it named none.
func (c *Conn) ServerName() string { return normal(c.ConnectionState().ServerName) }
