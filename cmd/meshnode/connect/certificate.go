package connect

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"meshnode/mesh/mux"
)

// Certificate describes an operator's client certificate.
type Certificate struct {
	Name    string // operator name
	Role    string // one of the roles defined in node/api
	Expires time.Time
}

// ReadCertificate parses an operator certificate without checking its expiry. certAndKey must include the private key.
func ReadCertificate(certAndKey []byte) (Certificate, error) {
	pass, err := mux.ParsePass(certAndKey)
	if err != nil {
		return Certificate{}, err
	}
	return Certificate{Name: pass.Name, Role: pass.Role, Expires: pass.Expires}, nil
}

// DialWithCertificate returns a Dialer for addr ("host:port"). It fails if the operator certificate is invalid or has expired.
func DialWithCertificate(certAndKey []byte, addr string) (Dialer, error) {
	pass, err := mux.ParsePass(certAndKey)
	switch {
	case err != nil:
		return nil, err
	case time.Now().After(pass.Expires):
		return nil,
			fmt.Errorf("the certificate of %s has expired on %s; have another made on one of the servers: meshnode operator create %s",
				pass.Name, pass.Expires.UTC().Format(time.DateTime+" UTC"), pass.Name)
	}
	return func(ctx context.Context) (net.Conn, error) {
		c, err := pass.Dial(ctx, addr)
		if errors.Is(err, mux.ErrWrongKey) {
			return nil, fmt.Errorf("the certificate of %s is of another cluster, or of before its key was replaced; "+
				"have another made there: meshnode operator create %s", pass.Name, pass.Name)
		}
		return c, err
	}, nil
}
