package certfile

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"net"
	"time"
)

// DialFunc opens a connection.
type DialFunc = func(ctx context.Context, network, addr string) (net.Conn, error)

// NewDialer returns a dialer for TLS that presents identity, and trusts only root. Both are PEM, and identity includes its key.
func NewDialer(identity, root string, timeout time.Duration) (DialFunc, error) {
	pair, err := tls.X509KeyPair([]byte(identity), []byte(identity))
	if err != nil {
		return nil, err
	}
	config := &tls.Config{Certificates: []tls.Certificate{pair}, RootCAs: x509.NewCertPool(), MinVersion: tls.VersionTLS12}
	config.RootCAs.AppendCertsFromPEM([]byte(root))
	dialer := tls.Dialer{NetDialer: &net.Dialer{Timeout: timeout}, Config: config}
	dialer.NetDialer.SetMultipathTCP(false)
	return dialer.DialContext, nil
}
