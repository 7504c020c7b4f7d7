package connect

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"meshnode/mesh/peerport"
)

// Certificate describes an operator's client certificate.
type Certificate struct {
	Name    string // operator name
	Role    string // one of the roles defined in node/portable/api
	Expires time.Time
}

// ReadCertificate parses an operator's certificate and private key, together called a pass in package peerport. It does not check the
// expiry.
func ReadCertificate(certAndKey []byte) (Certificate, error) {
	cert, err := peerport.ParsePass(certAndKey)
	if err != nil {
		return Certificate{}, err
	}
	return Certificate{Name: cert.Name, Role: cert.Role, Expires: cert.Expires}, nil
}

// DialWithCertificate returns a Dialer for addr ("host:port"). It fails if the operator certificate is invalid or has expired.
func DialWithCertificate(certAndKey []byte, addr string) (Dialer, error) {
	cert, err := peerport.ParsePass(certAndKey)
	switch {
	case err != nil:
		return nil, err
	case time.Now().After(cert.Expires):
		return nil,
			fmt.Errorf("the certificate of %s has expired on %s; have another made on one of the servers: meshnode operator create %s",
				cert.Name, cert.Expires.UTC().Format(time.DateTime+" UTC"), cert.Name)
	}
	return func(ctx context.Context) (net.Conn, error) {
		c, err := cert.Dial(ctx, addr)
		if errors.Is(err, peerport.ErrWrongKey) {
			return nil, fmt.Errorf("the certificate of %s is from another cluster, or older than the cluster key; "+
				"have another made there: meshnode operator create %s", cert.Name, cert.Name)
		}
		return c, err
	}, nil
}
