package replicas

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/url"

	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

// FindBlockedPort returns the first port of a member that does not answer from here, or 0. It speaks each protocol, or they would log it.
func (c *Client) FindBlockedPort(ctx context.Context, m api.ReplicaMember) uint16 {
	for _, probe := range []struct {
		port uint16
		path string
	}{{spec.EtcdPeerPort, "/version"}, {spec.EtcdPort, "/version"}, {spec.PatroniPort, "/liveness"}} {
		err := c.call(ctx, http.MethodGet, c.formatURL(m, probe.port, probe.path), nil, nil)
		_, hasNoAnswer := errors.AsType[*url.Error](err)
		if hasNoAnswer {
			return probe.port
		}
	}
	dialer := net.Dialer{Timeout: queryTimeout}
	dialer.SetMultipathTCP(false)
	conn, err := dialer.DialContext(ctx, "tcp", m.Addr(spec.PostgresPort))
	if err != nil {
		return spec.PostgresPort
	}
	_ = conn.Close() // it has answered
	return 0
}
