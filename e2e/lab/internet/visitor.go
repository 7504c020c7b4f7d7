package internet

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"time"
)

// NewVisitor returns the least forgiving client that follows the TTL: it asks the resolver for each new connection, and tries only the
// first address. It takes any certificate.
func (r Resolver) NewVisitor(keepsConnections bool) *http.Client {
	dial := func(ctx context.Context, network, addr string) (net.Conn, error) {
		host, port, err := net.SplitHostPort(addr)
		if err != nil {
			return nil, err
		}
		addrs, err := r.Client().LookupHost(ctx, host+".")
		if err != nil {
			return nil, err
		}
		return r.lab.DialContext(ctx, network, net.JoinHostPort(addrs[0], port))
	}
	return &http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{DialContext: dial, DisableKeepAlives: !keepsConnections,
		TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}}
}
